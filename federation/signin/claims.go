package signin

import (
	"cmp"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/httpapi/rest"
)

// maxListed is how many groups or claims a refusal lists.
const maxListed = 30

// claims are what the provider says about a user.
type claims map[string]any

// find returns a claim, or nil. A dot leads into an object, unless it is part of a name, as in
// https://example.com/groups. An e-mail address that the provider calls unverified does not count,
// because the user may have typed somebody else's.
func (c claims) find(path string) any {
	if path == "email" && c.saysVerified(false) {
		return nil
	}
	if value, ok := c[path]; ok {
		return value
	}

	for i, r := range path {
		if inner, ok := c[path[:i]].(map[string]any); ok && r == '.' {
			return claims(inner).find(path[i+1:])
		}
	}
	return nil
}

func (c claims) text(path string) string {
	text, _ := c.find(path).(string)
	return text
}

// texts reads a list, a single text, or the names in an object. Providers give groups in all three forms.
func (c claims) texts(path string) (all []string) {
	switch value := c.find(path).(type) {
	case string:
		return []string{value}
	case map[string]any:
		return slices.Sorted(maps.Keys(value))
	case []any:
		for _, item := range value {
			if text, ok := item.(string); ok {
				all = append(all, text)
			}
		}
	}
	return all
}

// groups returns the values that decide a user's role. An e-mail address counts only if the provider says that it
// has verified it. Microsoft Entra ID says that with xms_edov.
func (c claims) groups(claim string) []string {
	if claim == "email" && !c.saysVerified(true) {
		return nil
	}
	return c.texts(claim)
}

var emailProofs = []string{"email_verified", "xms_edov"}

// saysVerified reports whether one of emailProofs has the given value. Some providers send it as a string.
func (c claims) saysVerified(value bool) bool {
	return slices.ContainsFunc(emailProofs, func(name string) bool { return c[name] == value || c[name] == strconv.FormatBool(value) })
}

// merge combines the claims of an ID token with userinfo. Where both have a claim, the token's wins. It changes both maps.
func (c claims) merge(info claims, groupsClaim string) claims {
	// A verification is valid only for the address that came with it. So if the two addresses differ,
	// drop the one that will not be used, together with its verification.
	tokenEmail, _ := c["email"].(string)
	if infoEmail, _ := info["email"].(string); tokenEmail != infoEmail {
		unused := info
		if tokenEmail == "" {
			unused = c
		}
		for _, name := range append([]string{"email"}, emailProofs...) {
			delete(unused, name)
		}
	}

	// As an exception, the groups in userinfo win if the token's claim is missing or empty.
	if groups := info.find(groupsClaim); groups != nil && len(c.texts(groupsClaim)) == 0 {
		c[groupsClaim] = groups
	}
	maps.Copy(info, c)
	return info
}

// complete reports whether there is no need to fetch userinfo.
func (c claims) complete(cfg Config) bool {
	return len(c.groups(cfg.GroupsClaim)) > 0 && c.text(cmp.Or(cfg.UserClaim, "email")) != ""
}

// sufficient reports whether a sign-in can do without userinfo, which would only give a better name.
func (c claims) sufficient(cfg Config) bool {
	_, err := c.user(cfg.UserClaim)
	return err == nil && len(c.groups(cfg.GroupsClaim)) > 0
}

// user returns the person's name for the audit log, which must be a valid user id.
func (c claims) user(claim string) (string, error) {
	tried := []string{"email", "preferred_username", "sub"}
	if claim != "" {
		tried = []string{claim}
	}
	for _, name := range tried {
		if user := protocol.Canonical(c.text(name)); protocol.CheckUser(user) == nil {
			return user, nil
		}
	}
	return "", &rest.Problem{
		Status: http.StatusForbidden, Code: "no_user",
		Message: fmt.Sprintf("the identity provider gave no usable user id in %s; it sent the claims %s", strings.Join(tried, ", "), c.names()),
		Hint:    "an operator can set oidc.user_claim to a claim without spaces, or add a scope to oidc.scopes",
	}
}

// noRole explains why a user has no role, with all that an operator needs to correct the settings.
func (c claims) noRole(user, claim string) error {
	p := &rest.Problem{Status: http.StatusForbidden, Code: "no_role"}
	switch groups := c.groups(claim); {
	case len(groups) > 0:
		p.Message = fmt.Sprintf("you are signed in as %s, but none of your groups has a role here: %s", user, listed(groups))
		p.Hint = "ask an operator to add one of them to oidc.roles"
	case claim == "email" && c[claim] != nil:
		p.Message = fmt.Sprintf("you are signed in as %s, but the identity provider does not say that your e-mail address is verified", user)
		p.Hint = "verify the address there; an operator can have it send email_verified, or set oidc.groups_claim to sub"
	case c.find("_claim_names."+claim) != nil:
		// _claim_names lists the claims that must be fetched from elsewhere (OpenID Connect Core 1.0, section 5.6.2).
		p.Message = fmt.Sprintf("you are signed in as %s, but the identity provider left your groups out, as some do if there are many", user)
		p.Hint = "an operator can have it send only the groups that are assigned to this application"
	default:
		p.Message = fmt.Sprintf("you are signed in as %s, but the claim %q has no groups; the identity provider sent the claims %s", user, claim, c.names())
		p.Hint = "ask an operator to add you to a group, or to check oidc.groups_claim and oidc.scopes"
	}
	return p
}

func (c claims) names() string { return listed(slices.Sorted(maps.Keys(c))) }

func listed(all []string) string {
	if len(all) > maxListed {
		return fmt.Sprintf("%s and %d more", strings.Join(all[:maxListed], ", "), len(all)-maxListed)
	}
	return strings.Join(all, ", ")
}
