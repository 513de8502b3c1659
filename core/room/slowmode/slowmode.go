// Package slowmode tracks how long each user must wait before the next message to a room in slow mode.
package slowmode

import (
	"fmt"
	"strings"

	"github.com/barrage-im/barrage/core/room/container"
	"github.com/barrage-im/barrage/core/room/keyspace"
	"github.com/barrage-im/barrage/core/room/txn"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/ops/shrink"
	"github.com/barrage-im/barrage/protocol/rpc"
)

const (
	// MaxCooldowns bounds the users of a shard who wait, to about 150 MB of memory. For a further one, the cooldown that
	// would end first is evicted.
	MaxCooldowns = 1 << 20
	// maxExpired bounds the cooldowns that one entry removes. That is more than an entry can begin.
	maxExpired = 4096
)

// A cooldown is the time after a user's message. It belongs to the room's name, because it may outlast an idle room.
type cooldown struct {
	container.Handle
	key          string // rpc.UserInRoom
	since, until int64  // the shard's time; since < until
}

func (c *cooldown) Before(other *cooldown) bool {
	return c.until < other.until || c.until == other.until && c.key < other.key
}

func (c *cooldown) storeKey() []byte { return append([]byte{keyspace.Cooldown}, c.key...) }

// A Table contains the cooldowns of a shard, by rpc.UserInRoom. Some may have ended, and wait to be removed.
type Table struct {
	Limit int // MaxCooldowns, except in tests

	tx    *txn.Tx
	byKey map[string]*cooldown
	peak  shrink.Peak // of byKey
	byEnd container.Heap[*cooldown]
}

// New returns an empty table.
func New(tx *txn.Tx) *Table { return &Table{Limit: MaxCooldowns, tx: tx} }

// Applies reports whether slow mode applies to a publish. Edges write to moderation feeds in the names of users, so
// those have no slow mode.
func (t *Table) Applies(p *rpc.PublishView) bool {
	return !p.Service && p.Rank < uint64(rpc.Rank_MODERATOR) && t.tx.Level >= rpc.LevelSlowMode && !protocol.IsFeed(string(p.Room))
}

// Wait returns how long a user must still wait, in ms. An interval that has become shorter applies at once, a longer one
// from the next message on.
func (t *Table) Wait(key string, interval int64) int64 {
	c := t.byKey[key]
	if c == nil {
		return 0
	}
	return max(min(c.until, c.since+interval)-t.tx.Time, 0)
}

// Begin starts a user's cooldown.
func (t *Table) Begin(key string, interval int64) {
	if previous := t.byKey[key]; previous != nil {
		t.remove(previous)
	} else if t.byEnd.Len() >= t.Limit {
		t.evictFirst()
	}

	c := &cooldown{key: key, since: t.tx.Time, until: t.tx.Time + interval}
	t.add(c)
	t.tx.Put(c.storeKey(), keyspace.Uvarints(uint64(c.since), uint64(c.until)))
}

// Expire removes cooldowns that have ended.
func (t *Table) Expire() {
	for n := 0; n < maxExpired && t.byEnd.Len() > 0 && t.byEnd.First().until <= t.tx.Time; n++ {
		t.evictFirst()
	}
}

// Due returns when Expire has work.
func (t *Table) Due() int64 {
	if t.byEnd.Len() == 0 {
		return txn.Never
	}
	return txn.NextSecond(t.byEnd.First().until)
}

// HasRoom reports whether there is a cooldown in a matching room.
func (t *Table) HasRoom(match func(string) bool) bool {
	for key := range t.byKey {
		if match(RoomOf(key)) {
			return true
		}
	}
	return false
}

// RoomOf returns the room in the key of a cooldown.
func RoomOf(key string) string {
	name, _, _ := strings.Cut(key, "\x00")
	return name
}

// Load loads a stored cooldown, and reports whether it is valid.
func (t *Table) Load(key, content []byte) bool {
	f := keyspace.Fields{Rest: content}
	t.add(&cooldown{key: string(key), since: int64(f.Uvarint()), until: int64(f.Uvarint())})
	return !f.Bad
}

// CheckInvariants is for tests. stored is the number of cooldowns in the store.
func (t *Table) CheckInvariants(stored int) error {
	if stored != len(t.byKey) || stored != t.byEnd.Len() || stored > t.Limit {
		return fmt.Errorf("%d cooldowns are stored, %d known, %d in the heap", stored, len(t.byKey), t.byEnd.Len())
	}
	return nil
}

func (t *Table) add(c *cooldown) {
	if t.byKey == nil {
		t.byKey = make(map[string]*cooldown)
	}
	t.byKey[c.key] = c
	t.byEnd.Set(c)
}

func (t *Table) remove(c *cooldown) {
	shrink.Delete(&t.byKey, &t.peak, c.key)
	t.byEnd.Remove(c)
}

func (t *Table) evictFirst() {
	c := t.byEnd.First()
	t.remove(c)
	t.tx.Batch.Delete(c.storeKey())
}
