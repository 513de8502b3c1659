package token

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/wire"
)

// Profile is what other users see of the token's user, beside the name. protocol.CheckProfile has its limits.
type Profile struct {
	Badges []string `json:"badges,omitempty"`
	Color  string   `json:"color,omitempty"`  // #rrggbb
	Avatar string   `json:"avatar,omitempty"` // an https URL, or a path that begins with /
}

// Wire returns the profile as messages carry it, or nil if it is nil or empty.
func (p *Profile) Wire() *wire.Profile {
	if p == nil || len(p.Badges) == 0 && p.Color == "" && p.Avatar == "" {
		return nil
	}
	return &wire.Profile{Badges: p.Badges, Color: p.Color, Avatar: p.Avatar}
}

func (p *Profile) check() error { return withoutCode(protocol.CheckProfile(p.Wire())) }

func checkTags(tags []string) error {
	if len(tags) > protocol.MaxTags {
		return fmt.Errorf("a token has at most %d tags", protocol.MaxTags)
	}
	for _, tag := range tags {
		if err := protocol.CheckTag(tag); err != nil {
			return withoutCode(err)
		}
	}
	return nil
}

func withoutCode(err error) error {
	if e, ok := errors.AsType[*protocol.Error](err); ok {
		return errors.New(e.Message)
	}
	return err
}

// readProfile returns the usable parts of the claim profile, and why others are left out.
func readProfile(text json.RawMessage) (_ *Profile, leftOut error) {
	var members map[string]any
	if len(text) > 0 && json.Unmarshal(text, &members) != nil {
		return nil, errors.New("it must be an object with badges, color or avatar; the URL of OpenID Connect is not used")
	}

	var p Profile
	for _, name := range slices.Sorted(maps.Keys(members)) {
		value := members[name]
		candidate := p
		var err error
		switch word, isString := value.(string); {
		case value == nil:
		case name == "badges":
			p.Badges, err = readList(name, value, protocol.MaxBadges, func(badge string) error { return (&Profile{Badges: []string{badge}}).check() })
		case name != "color" && name != "avatar":
			err = errors.New("it has fields other than badges, color and avatar")
		case !isString:
			err = fmt.Errorf("%s is %s; it must be a string", name, kind(value))
		default:
			// Try the value on a copy, so that an invalid one leaves the rest of the profile usable.
			if name == "color" {
				candidate.Color = word
			} else {
				candidate.Avatar = word
			}
			err = candidate.check()
			if err == nil {
				p = candidate
			}
		}

		if leftOut == nil {
			leftOut = err
		}
	}

	if p.Wire() == nil {
		return nil, leftOut
	}
	return &p, leftOut
}

// readTags returns the usable parts of the claim tags, and why others are left out.
func readTags(text json.RawMessage) (tags []string, leftOut error) {
	var value any
	if len(text) > 0 && json.Unmarshal(text, &value) != nil {
		return nil, errors.New("tags must be a list of strings")
	}
	return readList("tags", value, protocol.MaxTags, func(tag string) error { return checkTags([]string{tag}) })
}

// readList returns the first strings of a JSON list that pass a check.
func readList(name string, value any, maximum int, check func(string) error) (usable []string, leftOut error) {
	list, ok := value.([]any)
	if !ok && value != nil {
		return nil, fmt.Errorf("%s is %s; it must be a list of strings", name, kind(value))
	}
	for _, v := range list {
		if s, ok := v.(string); !ok {
			leftOut = fmt.Errorf("%s must be a list of strings", name)
		} else if err := check(s); err != nil {
			leftOut = err
		} else if len(usable) == maximum {
			return usable, fmt.Errorf("only the first %d %s are used", maximum, name)
		} else {
			usable = append(usable, s)
		}
	}
	return usable, leftOut
}
