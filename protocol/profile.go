package protocol

import (
	"net/url"
	"slices"
	"strings"

	"github.com/barrage-im/barrage/protocol/wire"
)

// Limits of what a token says about its user. A profile is stored with each of the user's messages.
const (
	MaxBadges = 8
	MaxBadge  = 32  // bytes
	MaxAvatar = 256 // bytes
	MaxTags   = 64  // of a token
	MaxTag    = 64  // bytes

	// MaxProfile bounds an encoded profile, in bytes.
	// Each field adds 2 bytes for its tag and length, and the avatar 3, because its length may need two.
	MaxProfile = MaxBadges*(2+MaxBadge) + 2 + len("#rrggbb") + 3 + MaxAvatar
)

// CheckProfile checks a profile, which may be nil. Its texts need no escaping in an attribute or a
// style sheet. An error is BadArgument.
func CheckProfile(p *wire.Profile) error {
	color, avatar := p.GetColor(), p.GetAvatar()
	switch {
	case len(p.GetBadges()) > MaxBadges:
		return Errorf(BadArgument, "a profile has at most %d badges", MaxBadges)
	case slices.ContainsFunc(p.GetBadges(), func(b string) bool { return b == "" || len(b) > MaxBadge || CheckKind(b) != nil }):
		return Errorf(BadArgument, `a badge has 1 to %d ASCII letters, digits and "-_.:/"`, MaxBadge)
	case color != "" && !isColor(color):
		return Errorf(BadArgument, "color must have the form #rrggbb")
	case avatar != "" && !validAvatar(avatar):
		return Errorf(BadArgument, "avatar must be an https URL or a path that begins with /, of at most %d bytes; encode spaces, quotes and brackets with %%", MaxAvatar)
	}
	return nil
}

func validAvatar(avatar string) bool {
	unsafe := func(r rune) bool { return r <= ' ' || r > '~' || strings.ContainsRune("\"'`<>()\\", r) }
	u, err := url.Parse(avatar)
	if err != nil || len(avatar) > MaxAvatar || strings.ContainsFunc(avatar, unsafe) {
		return false
	}
	return u.Scheme == "https" && u.Host != "" || strings.HasPrefix(avatar, "/") && !strings.HasPrefix(avatar, "//")
}

// CheckTag checks a tag of a token or of a room's settings. It has the characters of a user id.
// An error is BadArgument.
func CheckTag(tag string) error {
	if fault := checkName(tag, MaxTag, userPunctuation, userBegins); fault != "" {
		return Errorf(BadArgument, "a tag %s", fault)
	}
	return nil
}
