// Package token defines what token issuers and edges must agree on: the claims of a
// Barrage token, their limits and the permissions in them. It also makes keys and signs
// tokens, for the barrage command and for tests. Package verify checks the signatures.
package token

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"github.com/barrage-im/barrage/protocol"
)

// Algorithms that tokens may be signed with. A key is pinned to exactly one.
const (
	EdDSA = "EdDSA"
	ES256 = "ES256"
	RS256 = "RS256"
	HS256 = "HS256"
)

// Algorithms lists the algorithms, the recommended one first.
func Algorithms() []string { return []string{EdDSA, ES256, RS256, HS256} }

// Verbs that a grant may contain.
const (
	Join    = "join"    // receive the room's messages
	Publish = "publish" // publish messages
	History = "history" // read earlier messages
	Members = "members" // list the members
	// Moderate allows retracting messages and sanctioning members, with the rank of a
	// moderator.
	Moderate = "moderate"
	// Trace lets users have their messages traced, as part of their own traces. No role
	// implies it, because every trace costs the operator something.
	Trace = "trace"
	// Speak lets an application's server publish as any user. No role implies Speak or
	// Manage.
	Speak = "speak"
	// Manage lets an application's server remove users from rooms and disconnect them,
	// and puts it above all roles of a room.
	Manage = "manage"
	// DeleteRoom lets an application's server delete rooms. A grant must name it: no role
	// implies it, and neither Verbs nor ServerVerbs lists it.
	DeleteRoom = "delete_room"
)

// Verbs lists the verbs for clients.
func Verbs() []string { return []string{Join, Publish, History, Members, Moderate, Trace} }

// ServerVerbs lists the verbs that are only for applications' servers, except DeleteRoom.
func ServerVerbs() []string { return []string{Speak, Manage} }

// ForServers reports whether one of the grants has a verb of ServerVerbs, or DeleteRoom.
// Edges refuse such a token on client connections, which limits the damage if it leaks
// into a web page.
func ForServers(grants []Grant) bool {
	return slices.ContainsFunc(grants, func(g Grant) bool {
		return slices.Contains(g.Verbs, Speak) || slices.Contains(g.Verbs, Manage) || slices.Contains(g.Verbs, DeleteRoom)
	})
}

// implied has the verbs of each role. It is read at every publish, so the slices are made
// only once.
var implied = map[string][]string{
	protocol.RoleOwner:     {Join, Publish, History, Members, Moderate},
	protocol.RoleModerator: {Join, Publish, History, Members, Moderate},
	protocol.RoleMember:    {Join, Publish, History, Members},
	protocol.RoleMuted:     {Join, History, Members},
}

// Implied returns the verbs that a role implies, or nil for a role that this version does
// not know. Do not change the result.
func Implied(role string) []string { return implied[role] }

// MaxGrants bounds the grants of one token. They are kept for each session and searched
// at every join.
const MaxGrants = 64

// maxRole bounds a role, in bytes. Later versions may have longer names.
const maxRole = 32

// Grant allows verbs in every room whose name matches Pattern, in which '*' stands for
// any run of characters. It may also give a role there (protocol.Roles), which implies
// verbs. Verbs that this version does not know are ignored. A role that it does not know
// makes the whole grant void, because the role may be meant to restrict the user.
type Grant struct {
	Pattern string   `json:"pattern"`
	Verbs   []string `json:"verbs,omitempty"`
	Role    string   `json:"role,omitempty"`
}

// Allows reports whether the grant allows the verb in the rooms that match its pattern.
func (g *Grant) Allows(verb string) bool {
	implied := Implied(g.Role)
	if g.Role != "" && implied == nil {
		return false
	}
	return slices.Contains(g.Verbs, verb) || slices.Contains(implied, verb)
}

// AdminRoles are the values of Claims.Admin, the weakest first. Each role includes the
// rights of those before it.
func AdminRoles() []string { return []string{"viewer", "moderator", "operator", "admin"} }

// Claims is a token's payload: the registered claims of RFC 7519, in which sub is the
// user, and Barrage's own.
type Claims struct {
	jwt.RegisteredClaims
	Name  string  `json:"name,omitempty"`  // display name
	Rooms []Grant `json:"rooms,omitempty"` // rights in addition to those from the rooms' policies
	Admin string  `json:"admin,omitempty"` // role in the admin API; edges ignore it
	// Profile travels with the user's messages. Tags are not shown to other users: rooms and
	// the external checks decide by them.
	Profile *Profile `json:"profile,omitempty"`
	Tags    []string `json:"tags,omitempty"`
	// Service marks the token of an application's server. It has a service's rate limit
	// instead of a user's, and cannot open a connection. ForServers implies it.
	Service bool `json:"service,omitempty"`
}

// Check checks the sizes and names in the claims. Display names are not checked: readers
// of a token pass them through protocol.CleanName.
func (c *Claims) Check() error {
	if c.Subject == "" {
		return errors.New("sub (the user) is missing")
	}
	if err := protocol.CheckUser(c.Subject); err != nil {
		return fmt.Errorf("sub: %w", err)
	}
	if len(c.Rooms) > MaxGrants {
		return fmt.Errorf("rooms has %d grants; at most %d", len(c.Rooms), MaxGrants)
	}
	if len(c.Admin) > maxRole {
		return fmt.Errorf("admin: a role has at most %d bytes", maxRole)
	}
	if err := c.Profile.check(); err != nil {
		return fmt.Errorf("profile: %w", err)
	}
	if err := checkTags(c.Tags); err != nil {
		return fmt.Errorf("tags: %w", err)
	}

	for _, g := range c.Rooms {
		if g.Pattern == "" || len(g.Pattern) > protocol.MaxRoomName {
			return fmt.Errorf("rooms: a pattern has 1 to %d bytes, not %d", protocol.MaxRoomName, len(g.Pattern))
		}
		if len(g.Role) > maxRole {
			return fmt.Errorf("rooms: a role has at most %d bytes", maxRole)
		}
		if len(g.Verbs) > 2*len(Verbs()) {
			return fmt.Errorf("rooms: a grant has at most %d verbs", 2*len(Verbs()))
		}
	}

	for name, date := range map[string]*jwt.NumericDate{"exp": c.ExpiresAt, "nbf": c.NotBefore} {
		if date != nil && (date.Before(time.Unix(0, 0)) || date.After(latest)) {
			return fmt.Errorf("%s is not a date between 1970 and 9999 in seconds", name)
		}
	}
	return nil
}

var latest = time.Date(9999, 12, 31, 23, 59, 59, 0, time.UTC)

// May reports whether one of the grants allows the verb in the room.
func May(grants []Grant, verb, room string) bool {
	for i := range grants {
		if grants[i].Allows(verb) && protocol.MatchPattern(grants[i].Pattern, room) {
			return true
		}
	}
	return false
}

// Role returns the role that the grants give the user in the room: the first of owner,
// moderator and muted that occurs in a matching grant, or "". It does not check whether
// the user may join.
func Role(grants []Grant, room string) string {
	muted := ""
	owner, moderator := false, false
	for i := range grants {
		if g := &grants[i]; protocol.MatchPattern(g.Pattern, room) {
			owner = owner || g.Role == protocol.RoleOwner
			moderator = moderator || g.Allows(Moderate)
			if g.Role == protocol.RoleMuted {
				muted = protocol.RoleMuted
			}
		}
	}

	switch {
	case owner:
		return protocol.RoleOwner
	case moderator:
		return protocol.RoleModerator
	}
	return muted
}

// Sign makes a token. The display name is cleaned as edges will show it. A non-empty id
// becomes the kid in the header.
func Sign(c Claims, algorithm string, key any, id string) (string, error) {
	c.Name = protocol.CleanName(c.Name)
	if err := c.Check(); err != nil {
		return "", err
	}

	method := jwt.GetSigningMethod(algorithm)
	if method == nil || !slices.Contains(Algorithms(), Canonical(algorithm)) {
		return "", fmt.Errorf("algorithm %q: use one of %v", algorithm, Algorithms())
	}

	t := jwt.NewWithClaims(method, &c)
	if id != "" {
		t.Header["kid"] = id
	}
	signed, err := t.SignedString(key)
	if err != nil {
		return "", fmt.Errorf("sign with %s: %w", algorithm, err)
	}
	if len(signed) > protocol.MaxToken {
		return "", fmt.Errorf("the token has %d bytes; edges take at most %d: grant fewer rooms", len(signed), protocol.MaxToken)
	}
	return signed, nil
}
