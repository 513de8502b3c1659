package protocol

import (
	"slices"
	"strings"
	"unicode"

	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/barrage-im/barrage/protocol/wire"
)

// Who may publish in a room: Settings.writers of the schema.
const (
	WritersEverybody  = "everybody"
	WritersTags       = "tags"
	WritersModerators = "moderators"
)

// Limits of a room's settings. Every edge with a member of the room keeps them.
const (
	MaxSettingsData   = 4 << 10 // bytes
	MaxPinned         = 4 << 10 // bytes of text and data
	MaxWriterTags     = 16
	MaxRoomModerators = 100
	MaxRoomWords      = 100
	MaxRoomWord       = 64 // bytes
)

// Limits of the pages of a review queue and of sanctions.
const (
	MaxReviewPage    = 100
	MaxSanctionsPage = 200
)

// SettingNames lists the fields of Settings that can be set and cleared.
func SettingNames() []string {
	return []string{"writers", "tags", "slow_mode_ms", "pinned", "data", "raid", "moderators", "words", "spam", "duration_ms"}
}

// ChangedSettings returns the names of the fields that a command sets or clears, in the order of
// SettingNames. A command without any only reads.
func ChangedSettings(c *wire.Configure) []string {
	return slices.DeleteFunc(SettingNames(), func(name string) bool { return !hasSetting(c.GetSet(), name) && !slices.Contains(c.GetClear(), name) })
}

func hasSetting(s *wire.Settings, name string) bool {
	m := s.ProtoReflect()
	return m.Has(m.Descriptor().Fields().ByName(protoreflect.Name(name)))
}

// CheckConfigure checks a change of settings, except its room. An error is BadArgument.
func CheckConfigure(c *wire.Configure) error {
	s := c.GetSet()
	for _, name := range c.GetClear() {
		if !slices.Contains(SettingNames(), name) {
			return Errorf(BadArgument, "clear: there is no setting %.40q; use some of %s", name, strings.Join(SettingNames(), ", "))
		}
		if hasSetting(s, name) {
			return Errorf(BadArgument, "%s is both set and cleared; leave one out", name)
		}
	}

	switch {
	case s.GetVersion() != 0:
		return Errorf(BadArgument, "the version cannot be set; to change the settings only if they are still the same, give it as if_version")
	case len(s.GetLocked()) > 0:
		return Errorf(BadArgument, "locked cannot be set here; only operators lock settings")
	case s != nil && len(ChangedSettings(c)) == 0:
		return Errorf(BadArgument, "set has no value; to switch a setting off or to empty it, name it in clear")
	case !slices.Contains([]string{"", WritersEverybody, WritersTags, WritersModerators}, s.GetWriters()):
		return Errorf(BadArgument, "writers %.40q: use everybody, tags or moderators", s.GetWriters())
	case int64(s.GetSlowModeMs()) > MaxSlowMode.Milliseconds():
		return Errorf(BadArgument, "slow_mode_ms must be at most %d (a day)", MaxSlowMode.Milliseconds())
	case int64(s.GetDurationMs()) > MaxPosition.Milliseconds():
		return Errorf(BadArgument, "duration_ms must be at most %d (%.0f hours)", MaxPosition.Milliseconds(), MaxPosition.Hours())
	case s.GetPinned() != nil && (s.GetPinned().GetSeq() == 0 || s.GetPinned().GetSeq() > MaxSeq):
		return Errorf(BadArgument, "pinned needs the seq of a message")
	case len(s.GetData()) > MaxSettingsData:
		return Errorf(BadArgument, "data has %d bytes; the limit is %d", len(s.GetData()), MaxSettingsData)
	}

	if _, err := ParseEpochOf(s.GetPinned().GetSeq(), s.GetPinned().GetEpoch()); err != nil {
		return err
	}

	for _, list := range []struct {
		name    string
		values  []string
		maximum int
		check   func(string) error
	}{
		{"tags", s.GetTags(), MaxWriterTags, CheckTag},
		{"moderators", s.GetModerators(), MaxRoomModerators, CheckUser},
		{"words", s.GetWords(), MaxRoomWords, checkWord},
	} {
		if err := checkList(list.name, list.values, list.maximum, list.check); err != nil {
			return err
		}
	}
	return CheckSpamRules("spam", s.GetSpam())
}

func checkList(name string, values []string, maximum int, check func(string) error) error {
	if len(values) > maximum {
		return Errorf(BadArgument, "%s has %d entries; the limit is %d", name, len(values), maximum)
	}
	for i, v := range values {
		if err := check(v); err != nil {
			_, why, _ := strings.Cut(err.Error(), ": ") // without the code
			return Errorf(BadArgument, "%s: %.80q: %s", name, v, why)
		}
		if slices.Contains(values[:i], v) {
			return Errorf(BadArgument, "%s: %q is listed twice", name, v)
		}
	}
	return nil
}

func checkWord(word string) error {
	if len(word) > MaxRoomWord || !strings.ContainsFunc(word, isVisibleInWord) || strings.ContainsFunc(word, unicode.IsControl) {
		return Errorf(BadArgument, "a word has at most %d bytes on one line, with a letter, a digit or an emoji", MaxRoomWord)
	}
	return nil
}

// PublicSettings returns the part of the settings that every member sees. It shares their values.
func PublicSettings(s *wire.Settings) *wire.Settings {
	if s == nil {
		return nil
	}
	return &wire.Settings{
		Version:    s.GetVersion(),
		Writers:    s.GetWriters(),
		Tags:       s.GetTags(),
		SlowModeMs: s.GetSlowModeMs(),
		Pinned:     s.GetPinned(),
		Data:       s.GetData(),
		Raid:       s.GetRaid(),
	}
}
