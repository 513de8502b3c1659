package token

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// A Payload reads Claims as issuers write them. The names of claims are case-sensitive
// (RFC 7519, 7.3). Optional claims with a wrong type must
// not lock users out: a name, a token id or an admin role that is not a string is
// ignored, such as the "admin": true of many services. So is a service that is not true or
// false. Of profile and tags, which other standards use too, it keeps the usable parts.
type Payload struct {
	Claims
	// ClientID is the claim client_id: the OAuth client that the token was issued to.
	ClientID string `json:"-"`
	// BadProfile and BadTags say why a part of these claims was left out, without its value.
	BadProfile, BadTags error `json:"-"`
	// Misnamed describes a claim that seems meant for Barrage, but is ignored because of its name.
	Misnamed error `json:"-"`
}

// An object keeps the names of a JSON object's members as they are. For the fields of a struct,
// encoding/json ignores case.
type object map[string]json.RawMessage

// UnmarshalJSON implements json.Unmarshaler.
func (p *Payload) UnmarshalJSON(text []byte) error {
	var claims object
	if err := json.Unmarshal(text, &claims); err != nil {
		return err
	}

	var grants []object
	var profile, tags json.RawMessage
	fields := [...]struct {
		name    string
		into    any
		lenient bool
	}{
		{"sub", &p.Subject, false},
		{"iss", &p.Issuer, false},
		{"aud", &p.Audience, false},
		{"exp", &p.ExpiresAt, false},
		{"nbf", &p.NotBefore, false},
		{"iat", &p.IssuedAt, false},
		{"rooms", &grants, false},
		{"jti", &p.ID, true},
		{"client_id", &p.ClientID, true},
		{"name", &p.Name, true},
		{"admin", &p.Admin, true},
		{"service", &p.Service, true},
		{"profile", &profile, true},
		{"tags", &tags, true},
	}

	for _, f := range fields {
		if err := decode(claims[f.name], f.into); err != nil && !f.lenient {
			return fmt.Errorf("%s: %w", f.name, err)
		}
		delete(claims, f.name)
	}

	p.Profile, p.BadProfile = readProfile(profile)
	p.Tags, p.BadTags = readTags(tags)

	// The remaining claims are unknown. Look for one that seems meant for Barrage.
	p.Misnamed = nil
	for name, value := range claims {
		if grants == nil && bytes.Contains(value, []byte(`"pattern"`)) {
			p.Misnamed = fmt.Errorf("%+.64q seems to contain grants, which are read only from the top-level claim rooms", name)
		}
		for _, f := range fields {
			if strings.EqualFold(name, f.name) {
				p.Misnamed = fmt.Errorf("%+q is not read, because the names of claims are case-sensitive; write %s", name, f.name)
			}
		}
	}

	var err error
	p.Rooms, err = readGrants(grants)
	return err
}

// readGrants prefers the exact name of a member, but accepts another case. Some languages write
// "Role" by default, and ignoring it would lift a restriction such as muted.
func readGrants(objects []object) (grants []Grant, _ error) {
	for _, o := range objects {
		var g Grant
		err := errors.Join(decode(o.anyCase("pattern"), &g.Pattern), decode(o.anyCase("verbs"), &g.Verbs), decode(o.anyCase("role"), &g.Role))
		if err != nil {
			return nil, fmt.Errorf("rooms: %w", err)
		}
		grants = append(grants, g)
	}
	return grants, nil
}

func (o object) anyCase(name string) json.RawMessage {
	if value, ok := o[name]; ok {
		return value
	}
	for _, other := range slices.Sorted(maps.Keys(o)) {
		if strings.EqualFold(other, name) {
			return o[other]
		}
	}
	return nil
}

// decode reads a member of an object, if it is present.
func decode(value json.RawMessage, into any) error {
	if value == nil {
		return nil
	}
	return json.Unmarshal(value, into)
}
