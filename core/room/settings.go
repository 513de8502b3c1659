package room

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"math"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/barrage-im/barrage/core/machine"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/wire"
)

// Settings belong to a room's name, and outlast the room. Edges enforce them. The shard only refuses a message that an
// edge has judged by other settings than the current ones: see docs/adr/0060-edges-enforce-settings.md.

// MaxSettings bounds the room names of a shard that have settings. A further one is refused (overloaded).
const MaxSettings = 1 << 20

// settingsTotals is what memory has of all settings.
type settingsTotals struct {
	names   int
	version uint64 // the newest of all names, so that one whose settings were removed does not repeat a version
}

func settingsKey(name string) []byte { return append([]byte{keySettings}, name...) }
func digestKey(name string) []byte   { return append([]byte{keyDigest}, name...) }
func pinKey(author, name string) []byte {
	return append(nameKey(keyPin, author), name...)
}

// ReadSettings returns the settings of a room's name, or nil.
func ReadSettings(r machine.Reader, name string) (*rpc.RoomSettings, error) {
	content, err := readContent(r, settingsKey(name))
	if content == nil {
		return nil, err
	}
	x := &rpc.RoomSettings{}
	return x, decode(settingsKey(name), content, x)
}

// settingsOf returns a copy of the settings of a name. Without any, it has only the shard's newest version.
func (s *Shard) settingsOf(name string) *rpc.RoomSettings {
	x := &rpc.RoomSettings{}
	if r := s.rooms[name]; s.settings.names == 0 || r != nil && !r.configured || !s.readMessage(settingsKey(name), x) {
		x.Settings = &wire.Settings{Version: s.settings.version}
	}
	return x
}

// digestOf returns the digest of a name's settings, and whether it has any.
func (s *Shard) digestOf(name string) (digest uint64, configured bool) {
	if s.settings.names == 0 {
		return 0, false
	}
	content := s.read(digestKey(name))
	digest, _ = binary.Uvarint(content)
	return digest, content != nil
}

// digest sums up the settings by which edges judge messages. A new pin or new data does not change it.
func digest(x *wire.Settings) uint64 {
	judged := encode(&wire.Settings{Writers: x.Writers, Tags: x.Tags, Raid: x.Raid, Moderators: x.Moderators, Words: x.Words, Spam: x.Spam})
	if len(judged) == 0 {
		return 0
	}
	sum := sha256.Sum256(judged)
	return cmp.Or(binary.LittleEndian.Uint64(sum[:]), 1)
}

// configure changes the settings of a name: all that the command names, or none.
func (s *Shard) configure(m *rpc.Moderate, res *rpc.Result) protocol.Code {
	c := m.Configure
	if c == nil || protocol.CheckConfigure(c) != nil || protocol.IsFeed(m.Room) {
		return protocol.BadArgument
	}
	was := s.settingsOf(m.Room)
	res.Settings, res.SlowModeMs = was, s.moderated[m.Room].slow()
	before, next := was.Whole(res.SlowModeMs), &rpc.RoomSettings{PinnedIn: was.PinnedIn}
	next.Settings = patched(before, c)
	if pin := c.GetSet().GetPinned(); pin != nil {
		if code := s.checkCopy(m); code != protocol.OK {
			return code
		}
		if len(m.Message.Text)+len(m.Message.Data) > protocol.MaxPinned {
			return protocol.TooLarge
		}
		next.Settings.Pinned, next.PinnedIn = m.Message, s.rooms[m.Room].created
	}
	changed := differences(before, next.Settings)
	slow := next.Settings.SlowModeMs
	switch {
	case len(changed) == 0:
		return protocol.OK // before the version is compared, so that the command may be repeated
	case c.IfVersion != nil && c.GetIfVersion() != before.Version:
		return protocol.SettingsConflict
	case slices.Contains(changed, "moderators") && m.Rank < uint32(rpc.Rank_OWNER):
		return protocol.Forbidden
	case next.Settings.Writers == protocol.WritersTags && len(next.Settings.Tags) == 0:
		return protocol.BadArgument
	}
	next.Settings.SlowModeMs = 0
	if was.Empty() && !next.Empty() && s.settings.names >= s.limits.settings || !s.setSlow(m.Room, slow) {
		return protocol.Overloaded
	}
	s.storeSettings(m.Room, was, next, m.Actor, changed)
	res.Settings, res.SlowModeMs = next, slow
	s.recordAction(m.Actor, m.Action, fmt.Sprintf("room %s, %s, as %s", m.Room, describe(next.Whole(slow), changed), rankName(m.Rank)))
	return protocol.OK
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

func differences(a, b *wire.Settings) []string {
	return slices.DeleteFunc(protocol.SettingNames(), func(name string) bool {
		return a.ProtoReflect().Get(settingField(name)).Equal(b.ProtoReflect().Get(settingField(name)))
	})
}

// describe returns the new values for the audit log. It leaves out users' text, which the log could not erase.
func describe(x *wire.Settings, changed []string) string {
	var parts []string
	for _, name := range changed {
		f := settingField(name)
		value := x.ProtoReflect().Get(f)
		switch {
		case !x.ProtoReflect().Has(f):
			name += " cleared"
		case name == "pinned":
			name += fmt.Sprintf(" message %d", x.Pinned.Seq)
		case name == "tags":
			name += " " + strings.Join(x.Tags, " ")
		case name == "moderators":
			name += " " + strings.Join(x.Moderators, " ")
		case name == "raid":
			name += " on"
		case f.IsList() || name == "data":
			name += " changed"
		default:
			name += " " + value.String()
		}
		parts = append(parts, name)
	}
	return strings.Join(parts, "; ")
}

// checkCopy returns OK if the message that the leader has read for a command is still in the room, and visible to all.
func (s *Shard) checkCopy(m *rpc.Moderate) protocol.Code {
	r, copied := s.rooms[m.Room], m.Message
	switch {
	case r == nil || copied == nil || r.epoch != m.Epoch || copied.Seq < r.deleted:
		return protocol.NotFound
	case copied.Gone != "" || copied.Shadow || copied.Retracts != 0 || s.retractedBy(r, copied.Seq) != 0 || s.purgedBy(r, copied.Sender) > copied.Seq:
		return protocol.NotFound
	}
	return protocol.OK
}

// storeSettings replaces the settings of a name, and reports that to its room and to webhooks. It completes next.
func (s *Shard) storeSettings(name string, was, next *rpc.RoomSettings, actor string, changed []string) {
	s.settings.version = max(s.settings.version+1, uint64(s.time))
	s.write(digestKey(""), uvarint(s.settings.version))
	next.Settings.Version, next.Digest = s.settings.version, digest(next.Settings)
	if pin := was.Settings.Pinned; pin != nil {
		s.remove(pinKey(pin.Sender, name))
	}
	if pin := next.Settings.Pinned; pin != nil {
		s.write(pinKey(pin.Sender, name), present)
	} else {
		next.PinnedIn = 0
	}
	if !was.Empty() {
		s.settings.names--
	}
	if next.Empty() {
		s.remove(settingsKey(name))
		s.remove(digestKey(name))
	} else {
		s.settings.names++
		s.writeMessage(settingsKey(name), next)
		s.write(digestKey(name), uvarint(next.Digest))
	}
	if r := s.rooms[name]; r != nil {
		s.touch(r)
		r.configured, r.digest, r.entry.settings = !next.Empty(), next.Digest, next
	}
	s.noteDecision(name, decision{event: rpc.EventRoomConfigured, actor: actor, number: next.Whole(0).Version, detail: strings.Join(changed, " ")})
}

// unpin removes the pinned message of a name, if there is one and gone says so.
func (s *Shard) unpin(name string, gone func(pin *wire.Message, createdIn int64) bool) {
	was := s.settingsOf(name)
	if pin := was.Settings.Pinned; pin != nil && gone(pin, was.PinnedIn) {
		next := proto.CloneOf(was)
		next.Settings.Pinned = nil
		s.storeSettings(name, was, next, "", []string{"pinned"})
	}
}

// unpinAll removes a user's pinned messages from the names that match a pattern.
func (s *Shard) unpinAll(user, pattern string) {
	for _, name := range s.keysAfter(nameKey(keyPin, user), math.MaxInt) {
		if protocol.MatchPattern(pattern, string(name)) {
			s.unpin(string(name), func(*wire.Message, int64) bool { return true })
		}
	}
}

// loadDigest counts a name with settings. The empty name has the newest version.
func (s *Shard) loadDigest(k, v []byte) bool {
	f := fields{b: v}
	n := f.uvarint()
	if len(k) == 0 {
		s.settings.version = n
		return !f.bad
	}
	s.settings.names++
	if r := s.rooms[string(k)]; r != nil {
		r.configured, r.digest = true, n
	}
	return !f.bad
}
