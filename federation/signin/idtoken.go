package signin

import (
	"context"
	"encoding/json"
	"slices"
	"strings"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"github.com/barrage-im/barrage/protocol/token"
	"github.com/barrage-im/barrage/protocol/token/keys"
	"github.com/barrage-im/barrage/protocol/token/verify"
)

// leeway is how far the provider's clock may differ from ours.
const leeway = time.Minute

// A keySet has the provider's keys for one sign-in.
type keySet []keys.Key

func (c *client) fetchKeys(ctx context.Context, p *endpoints) (keySet, error) {
	text, err := c.fetch(ctx, p.Keys, "", nil)
	if err != nil {
		return nil, err
	}
	known, _, err := keys.ParseSet(text, false) // false rejects shared secrets, because anyone can fetch this set
	if err != nil {
		return nil, unavailable("the identity provider's key set at %s cannot be used: %v", p.Keys, err)
	}
	return known, nil
}

// parse returns the claims of a JWT that the provider has signed.
func (s keySet) parse(raw string, rules ...jwt.ParserOption) (claims, error) {
	rules = append(rules, jwt.WithValidMethods([]string{token.RS256, token.ES256, token.EdDSA}), jwt.WithLeeway(leeway))
	found := jwt.MapClaims{}
	_, err := jwt.ParseWithClaims(raw, found, func(t *jwt.Token) (any, error) {
		name, err := verify.KeyOf(t)
		return jwt.VerificationKeySet{Keys: keys.Match(s, name.Algorithm, name.ID)}, err
	}, rules...)
	return claims(found), err
}

// checkIDToken follows OpenID Connect Core 1.0, sections 2 and 3.1.3.7.
func (c *client) checkIDToken(known keySet, raw, nonce string) (claims, error) {
	identity, err := known.parse(raw, jwt.WithIssuer(c.cfg.Issuer), jwt.WithAudience(c.cfg.ClientID), jwt.WithExpirationRequired(), jwt.WithIssuedAt())
	untrusted := slices.DeleteFunc(identity.texts("aud"), func(aud string) bool {
		return aud == c.cfg.ClientID || slices.Contains(c.cfg.TrustedAudiences, aud)
	})
	switch {
	case err != nil:
		return nil, refused("the ID token is not valid: %v", err)
	case identity.text("nonce") != nonce:
		return nil, refused("the ID token belongs to another sign-in (nonce)")
	case identity["azp"] != nil && identity["azp"] != "" && identity["azp"] != c.cfg.ClientID:
		return nil, refused("the ID token was issued to another client (azp)")
	case len(untrusted) > 0:
		return nil, refused("the ID token is also for other audiences: %s; remove them at the provider, or list them in oidc.trusted_audiences", listed(untrusted))
	case identity["iat"] == nil:
		return nil, refused("the ID token has no issue time (iat), which OpenID Connect requires")
	case identity.text("sub") == "":
		return nil, refused("the ID token names no user (sub)")
	}
	return identity, nil
}

// checkUserInfo reads the userinfo of a user, as JSON or as a signed JWT (section 5.3.2).
func (c *client) checkUserInfo(known keySet, body []byte, sub string) (info claims, err error) {
	if json.Unmarshal(body, &info) != nil {
		if info, err = known.parse(strings.TrimSpace(string(body))); err != nil {
			return nil, refused("the identity provider's userinfo is neither a JSON object nor a valid signed JWT: %v", err)
		}

		otherIssuer := info["iss"] != nil && info["iss"] != c.cfg.Issuer
		otherClient := info["aud"] != nil && !slices.Contains(info.texts("aud"), c.cfg.ClientID)
		if otherIssuer || otherClient {
			return nil, refused("the identity provider's userinfo names another issuer or client")
		}
	}

	if info.text("sub") != sub {
		return nil, refused("the identity provider's userinfo is about another user than its ID token")
	}
	return info, nil
}
