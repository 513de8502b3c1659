// Package settings keeps what owners and moderators have configured for a room. Settings belong to the room's name, and
// outlast the room. They are only in the store, so their number costs no memory.
//
// Edges enforce them. The shard only refuses a message that an edge has checked against outdated settings: see
// docs/adr/0060-edges-enforce-settings.md.
package settings

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"math"

	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/core/machine"
	"github.com/barrage-im/barrage/core/room/keyspace"
	"github.com/barrage-im/barrage/core/room/txn"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/wire"
)

// MaxNames bounds the room names of a shard that have settings. A further one is refused (overloaded).
const MaxNames = 1 << 20

// An Observer is told about every change of a Store.
type Observer interface {
	SettingsChanged(room string, next *rpc.RoomSettings, actor string, fields []string)
}

// A Store contains the settings of a shard.
type Store struct {
	Limit int // MaxNames, except in tests

	tx        *txn.Tx
	observer  Observer
	nameCount int // the number of room names that have settings
	// version is the newest settings version in the shard. All rooms share this counter, so a room never repeats a version,
	// even after its settings were removed. It is stored as the digest of the empty name.
	version uint64
}

// New returns an empty store.
func New(tx *txn.Tx, observer Observer) *Store {
	return &Store{Limit: MaxNames, tx: tx, observer: observer}
}

// Read returns the settings of a room's name, or nil.
func Read(r machine.Reader, name string) (*rpc.RoomSettings, error) {
	content, err := keyspace.Read(r, settingsKey(name))
	if content == nil {
		return nil, err
	}
	settings := &rpc.RoomSettings{}
	return settings, keyspace.Decode(settingsKey(name), content, settings)
}

// Get returns a copy of the settings of a name. Without any, it has only the shard's newest version.
func (s *Store) Get(name string) *rpc.RoomSettings {
	settings := &rpc.RoomSettings{}
	if s.nameCount == 0 || !s.tx.ReadMessage(settingsKey(name), settings) {
		settings.Settings = &wire.Settings{Version: s.version}
	}
	return settings
}

// Digest returns the digest of a name's settings, and whether it has any.
func (s *Store) Digest(name string) (digest uint64, configured bool) {
	if s.nameCount == 0 {
		return 0, false
	}
	content := s.tx.Read(digestKey(name))
	digest, _ = binary.Uvarint(content)
	return digest, content != nil
}

// digest hashes the settings against which edges check messages. A new pin or new data does not change it.
func digest(settings *wire.Settings) uint64 {
	enforced := keyspace.Encode(&wire.Settings{
		Writers:    settings.Writers,
		Tags:       settings.Tags,
		Raid:       settings.Raid,
		Moderators: settings.Moderators,
		Words:      settings.Words,
		Spam:       settings.Spam,
		DurationMs: settings.DurationMs,
	})
	if len(enforced) == 0 {
		return 0
	}
	sum := sha256.Sum256(enforced)
	return cmp.Or(binary.LittleEndian.Uint64(sum[:]), 1) // 0 means that there is nothing to enforce
}

// Set replaces the settings of a name. It fills in the version and the digest of next.
func (s *Store) Set(name string, old, next *rpc.RoomSettings, actor string, changed []string) {
	// Versions follow the shard's time, so a version also says when the settings were changed.
	s.version = max(s.version+1, uint64(s.tx.Time))
	s.tx.Write(digestKey(""), keyspace.Uvarints(s.version))
	next.Settings.Version = s.version
	next.Digest = digest(next.Settings)

	// Pins are indexed by their author, so that an erasure finds them.
	if pin := old.Settings.Pinned; pin != nil {
		s.tx.Remove(pinKey(pin.Sender, name))
	}
	if pin := next.Settings.Pinned; pin != nil {
		s.tx.Write(pinKey(pin.Sender, name), []byte{})
	} else {
		next.PinnedIn = 0
	}

	if !old.Empty() {
		s.nameCount--
	}
	if next.Empty() {
		s.tx.Remove(settingsKey(name))
		s.tx.Remove(digestKey(name))
	} else {
		s.nameCount++
		s.tx.WriteMessage(settingsKey(name), next)
		s.tx.Write(digestKey(name), keyspace.Uvarints(next.Digest))
	}

	s.observer.SettingsChanged(name, next, actor, changed)
}

// Unpin removes the pinned message of a name, if there is one and it matches.
func (s *Store) Unpin(name string, match func(pin *wire.Message, createdIn int64) bool) {
	old := s.Get(name)
	if pin := old.Settings.Pinned; pin != nil && match(pin, old.PinnedIn) {
		next := proto.CloneOf(old)
		next.Settings.Pinned = nil
		s.Set(name, old, next, "", []string{"pinned"})
	}
}

// UnpinUnlessLocked removes the pinned message of a name, unless an operator has locked it. It reports whether it has.
func (s *Store) UnpinUnlessLocked(name string) (removed bool) {
	s.Unpin(name, func(*wire.Message, int64) bool {
		removed = !isLocked(s.Get(name).Settings, "pinned")
		return removed
	})
	return removed
}

// DetachPin makes the pinned message of a name a mere copy, like one that has outlasted its room. Nobody sees a change.
func (s *Store) DetachPin(name string) {
	stored := s.Get(name)
	stored.PinnedIn = 0
	s.tx.WriteMessage(settingsKey(name), stored)
}

// UnpinAll removes an erased user's pinned messages from the names that match a pattern.
func (s *Store) UnpinAll(user, pattern string) {
	for _, name := range s.PinsOf(user) {
		if protocol.MatchPattern(pattern, string(name)) {
			s.Unpin(string(name), func(pin *wire.Message, _ int64) bool { return s.tx.Erases(pin.TimeMs) })
		}
	}
}

func settingsKey(name string) []byte { return append([]byte{keyspace.Settings}, name...) }
func digestKey(name string) []byte   { return append([]byte{keyspace.Digest}, name...) }
func pinKey(author, name string) []byte {
	return append(keyspace.NameKey(keyspace.Pin, author), name...)
}

// PinsOf returns the names whose pinned message a user has written.
func (s *Store) PinsOf(user string) [][]byte {
	return s.tx.KeysAfter(keyspace.NameKey(keyspace.Pin, user), math.MaxInt)
}

// HasRoom reports whether a matching name has settings.
func (s *Store) HasRoom(match func(string) bool) bool { return s.tx.HasKey(keyspace.Digest, match) }

// Load loads and returns the stored digest of a name. The empty name has the newest version instead.
func (s *Store) Load(name, content []byte) (digest uint64, ok bool) {
	f := keyspace.Fields{Rest: content}
	n := f.Uvarint()
	if len(name) == 0 {
		s.version = n
	} else {
		s.nameCount++
	}
	return n, !f.Bad
}
