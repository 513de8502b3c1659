package settings

import (
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/wire"
)

// A Change is what a configure command would do.
type Change struct {
	Fields     []string          // that change; empty: none, and Next is nil
	Next       *rpc.RoomSettings // without the slow mode, which is stored with the sanctions
	SlowModeMS uint32
	Refusal    string // with Forbidden: the cause, if it is a lock
}

// String returns the new values for the audit log.
func (c Change) String() string { return describe(c.Next.Whole(c.SlowModeMS), c.Fields) }

// Plan checks a configure command against the current settings and slow mode. If the command pins a message, created is
// the creation time of that message's room.
func (s *Store) Plan(m *rpc.Moderate, old *rpc.RoomSettings, slowModeMS uint32, created int64) (Change, protocol.Code) {
	configure := m.Configure
	before := old.Whole(slowModeMS)
	next := &rpc.RoomSettings{PinnedIn: old.PinnedIn}
	next.Settings = patched(before, configure)
	if pin := configure.GetSet().GetPinned(); pin != nil {
		if len(m.Message.Text)+len(m.Message.Data) > protocol.MaxPinned {
			return Change{}, protocol.TooLarge
		}
		next.Settings.Pinned = m.Message
		next.PinnedIn = created
	}

	if m.Rank == uint32(rpc.Rank_OPERATOR) && s.tx.Level >= rpc.LevelModeration {
		applyLocks(m, next.Settings)
	}
	changed := Diff(before, next.Settings)
	if refusal := checkLocks(m, before, next.Settings, changed); refusal != "" {
		return Change{Refusal: refusal}, protocol.Forbidden
	}

	nextSlowModeMS := next.Settings.SlowModeMs
	switch {
	case len(changed) == 0:
		return Change{}, protocol.OK // before the version is compared, so that the command may be repeated
	case configure.IfVersion != nil && configure.GetIfVersion() != before.Version:
		return Change{}, protocol.SettingsConflict
	case slices.Contains(changed, "moderators") && m.Rank < uint32(rpc.Rank_OWNER):
		return Change{}, protocol.Forbidden
	case next.Settings.Writers == protocol.WritersTags && len(next.Settings.Tags) == 0:
		return Change{}, protocol.BadArgument
	}

	// The slow mode is stored with the sanctions, so it does not count for the limit on names.
	next.Settings.SlowModeMs = 0
	if old.Empty() && !next.Empty() && s.nameCount >= s.Limit {
		return Change{}, protocol.Overloaded
	}
	return Change{Fields: changed, Next: next, SlowModeMS: nextSlowModeMS}, protocol.OK
}

func settingField(name string) protoreflect.FieldDescriptor {
	return (*wire.Settings)(nil).ProtoReflect().Descriptor().Fields().ByName(protoreflect.Name(name))
}

// patched returns a copy of the settings with the changes of a command.
func patched(before *wire.Settings, c *wire.Configure) *wire.Settings {
	after := proto.CloneOf(before)
	for _, name := range protocol.ChangedSettings(c) {
		after.ProtoReflect().Clear(settingField(name))
	}
	proto.Merge(after, c.GetSet())
	if after.Writers == protocol.WritersEverybody {
		after.Writers = ""
	}
	return after
}

// Diff returns the names of the settings that differ.
func Diff(a, b *wire.Settings) []string {
	return slices.DeleteFunc(append(protocol.SettingNames(), lockedField), func(name string) bool {
		return a.ProtoReflect().Get(settingField(name)).Equal(b.ProtoReflect().Get(settingField(name)))
	})
}

// describe returns the new values for the audit log. It leaves out users' text, which the log could not erase.
func describe(settings *wire.Settings, changed []string) string {
	var parts []string
	for _, name := range changed {
		field := settingField(name)
		value := settings.ProtoReflect().Get(field)
		switch {
		case !settings.ProtoReflect().Has(field):
			name += " cleared"
		case name == "pinned":
			name += fmt.Sprintf(" message %d", settings.Pinned.Seq)
		case name == "tags":
			name += " " + strings.Join(settings.Tags, " ")
		case name == "moderators":
			name += " " + strings.Join(settings.Moderators, " ")
		case name == lockedField:
			name += " " + strings.Join(settings.Locked, " ")
		case name == "raid":
			name += " on"
		case field.IsList() || name == "data":
			name += " changed"
		default:
			name += " " + value.String()
		}
		parts = append(parts, name)
	}
	return strings.Join(parts, "; ")
}
