package room

import (
	"encoding/binary"

	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/core/machine"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/ops/shrink"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/wire"
)

// room is one room: its log, its keys and its members.
type room struct {
	name  string
	epoch uint64
	path  string // room key; name is its end

	created, active int64 // created <= active <= the shard's time

	// The log. The history has the messages first … head. The keys of keys.first … head are remembered. The stored
	// blocks begin at the older of the two, or earlier. Those before keys.first are cold: see cold.go.
	//
	//	1 <= first <= head+1, 1 <= keys.first <= head+1
	//	head <= protocol.MaxSeq
	//	first and keys.first never decrease
	first, head uint64
	trimmedDay  int64  // time of day of message first-1; 0: unknown, or there is none
	deleted     uint64 // seq of the latest notice that the room was deleted, <= first; 0: none
	extent
	backlog     backlog
	keys        keys             // keys of records keys.first … head
	sizes       queue[uint32]    // sizes of the same records
	blocks      queue[blockInfo] // their blocks
	ahead       *readAhead       // nil: nothing was read
	unretracted uint64           // no stored message before this seq has a tombstone; saves reads

	// Publish rate: tokens is how many thousandths of a publish were left at the time tokensAt.
	// 0 <= tokens <= 1000*publish_burst
	tokens, tokensAt int64
	allowanceUsed    int64 // in the same unit, at the same time

	// Members.
	edges      map[uint64]uint32 // number of sessions, > 0, by edge incarnation
	users      map[string]*user  // nil while countsOnly
	members    uint64            // sum of edges
	named      uint64            // sum of users' sessions
	countsOnly bool              // whether the roster limit was exceeded
	peak       shrink.Peak       // of users

	configured   bool  // whether its name has settings
	reviewed     bool  // whether its name has a review queue
	kept         bool  // whether retention is off: see rpc.KeepsForever
	indexed      bool  // whether it has ever had a comment with a position
	storesExtent bool  // whether the record has the extent
	deferred     int32 // position in deferred.rooms; 0: everything is written

	mod     *moderation // of the room's name; nil: no sanctions and no slow mode
	events  *roomEvents // for webhooks; nil: none
	erasure *erasing    // nil: no text has to be removed from its blocks
	digest  uint64      // of its name's settings

	reactions []*rpc.ReactionCount // totals; replaced, never changed

	policy      *effective // nil until the room is touched
	version     uint64     // version of the table from which policy was resolved
	fingerprint uint64     // of policy

	due   int64 // when the room must be checked next
	timer int   // index in timers; -1: none

	entry roomEntry
}

// roomEntry holds the changes of a room by the entry that is being applied.
type roomEntry struct {
	moderation  *rpc.ModerationState // nil unless it changed
	reactions   []*rpc.ReactionCount // nil unless they changed
	settings    *rpc.RoomSettings    // the same
	review      *wire.ReviewState    // the same
	members     uint64               // before the entry
	was         map[string]uint64    // sessions before the entry, of the users that the entry has set
	block       *blockBuilder        // nil if nothing was appended
	retractions *retractions         // nil if there was none
	touched     bool
	policy      bool // whether the policy has changed
	renamed     bool // whether a user's display name has changed, or all names were dropped

	// For webhooks. The small fields are grouped to save memory, because every room has this struct.
	unnamed bool              // whether all names were dropped
	count   uint32            // of the messages in the stored block
	bytes   uint32            // of these messages
	names   map[string]string // display names of users who have left
}

// idle reports whether the room has no members, no blocks and no unreported departures. If so, it also returns until
// when the room is kept.
func (r *room) idle() (until int64, ok bool) {
	if r.members > 0 || r.oldest != 0 || r.isAway() {
		return 0, false
	}
	return r.active + int64(r.policy.IdleMs), true
}

// needed returns the first seq whose block is needed: for the history, for keys, or for events that webhooks have not
// received yet.
func (r *room) needed() uint64 {
	from := min(r.first, r.keys.first)
	if r.events != nil && r.events.refs > 0 {
		from = min(from, r.events.from)
	}
	return from
}

// nextDue returns when the room must be checked next, even if nobody uses it: the first full second after the
// earliest reason.
func (r *room) nextDue(now int64) int64 {
	if r.mustTrim() {
		return now + trimPauseMS
	}
	at := never
	if r.first <= r.head && r.expires() {
		at = min(at, r.frontTime+int64(r.policy.RetainAgeMs))
	}
	if r.keys.first <= r.head {
		at = min(at, r.timeOf(r.keys.first, now)+keyWindowMS)
	}
	if r.hasUnneeded() || r.isAway() {
		at = now // partly swept, or somebody is away
	}
	if until, ok := r.idle(); ok {
		at = min(at, until)
	}
	if r.erasure != nil {
		at = min(at, r.erasure.due())
	}
	if at == never {
		return never
	}
	if at < now {
		at = now // partly swept; continue soon, but not at once
	}
	return (at/1000 + 1) * 1000
}

// MaxRooms bounds the rooms of a shard. As idle rooms, they need less than 1 GB of memory. A further one is refused
// (overloaded).
const MaxRooms = 1 << 20

// makeRoom creates a room, or returns nil if the shard has MaxRooms.
func (s *Shard) makeRoom(name string) *room {
	if len(s.rooms) >= s.limits.rooms {
		return nil
	}
	r := &room{
		epoch: s.index, created: s.time, active: s.time, first: 1, keys: keys{first: 1}, timer: -1, due: never,
		mod: s.moderated[name], unretracted: protocol.MaxSeq + 1,
	}
	r.setName(name)
	r.digest, r.configured = s.digestOf(name)
	r.reviewed = s.countsOf(name).version != 0
	r.adopt(s.table)
	r.tokens, r.tokensAt = 1000*int64(r.policy.PublishBurst), s.time
	s.rooms[r.name] = r
	s.order.insert(r)
	return r
}

// setName sets the name and the room key, which share their memory. The epoch must already be set.
func (r *room) setName(name string) {
	r.path = string(roomPath(r.epoch, name))
	r.name = r.path[len(r.path)-len(name):]
}

// adopt resolves the room's policy from a table, and reports whether it has changed.
func (r *room) adopt(t *table) bool {
	if r.policy != nil && r.version == t.version {
		return false
	}
	before := r.fingerprint
	r.policy = t.match(r.name)
	r.version, r.fingerprint = t.version, r.policy.fingerprint
	return before != r.fingerprint
}

// touch prepares a room for changes by the entry that is being applied.
func (s *Shard) touch(r *room) {
	if e := &r.entry; !e.touched {
		*e = roomEntry{touched: true, members: r.members}
		s.touched = append(s.touched, r)
	}
	if r.adopt(s.table) {
		r.entry.policy = true
	}
	s.decideKeeping(r)
}

// storeRoom writes the part of the room's state that has no keys of its own.
func (s *Shard) storeRoom(b machine.Batch, r *room) {
	k := append(append(s.key[:0], keyRoom), r.name...)
	v := machine.BeginValue(s.value)
	for _, n := range []uint64{
		r.epoch, uint64(r.created), uint64(r.active), r.first, r.head, r.keys.first,
		r.packTokens(), uint64(r.tokensAt), r.version, uint64(r.due),
	} {
		v = binary.AppendUvarint(v, n)
	}
	v = binary.LittleEndian.AppendUint64(v, r.fingerprint)
	v = r.erasure.encode(append(v, r.flags()))
	if r.deleted != 0 {
		v = binary.AppendUvarint(v, r.deleted)
	}
	if r.trimmedDay != 0 || r.storesExtent {
		v = binary.AppendUvarint(v, uint64(r.trimmedDay))
	}
	if r.storesExtent {
		v = r.backlog.encode(r.encode(v))
	}
	b.Set(k, machine.EndValue(k, v))
	s.key, s.value = k, v
}

// The flags in a room's record. All but the first need level 3.
const (
	flagCountsOnly = 1 << iota
	flagKept
	flagIndexed
	flagErasure // an erasing follows the flags
	flagDeleted // then the seq of a deletion follows; from level 4 on
)

func (r *room) flags() (flags byte) {
	for i, set := range [...]bool{r.countsOnly, r.kept, r.indexed, r.erasure != nil, r.deleted != 0} {
		if set {
			flags |= 1 << i
		}
	}
	return flags
}

func (s *Shard) info(r *room) Info {
	var policy *rpc.Policy
	if r.policy != nil && r.version == s.table.version {
		policy = r.policy.Policy
	} else {
		policy = s.table.match(r.name).Policy
	}
	if policy.Keep == "" && rpc.KeepsForever(policy, r.name, r.kept) {
		policy = proto.CloneOf(policy)
		policy.Keep = rpc.KeepForever
	}
	return Info{
		Room: r.name, Epoch: r.epoch, First: max(r.first, r.backlog.first), Head: r.head, Members: r.members, CountsOnly: r.countsOnly, Bytes: r.bytes,
		CreatedMS: s.day.Of(r.created), ActiveMS: s.day.Of(r.active), TrimmedMS: r.trimmedDay,
		Policy: policyOf(policy, r.mod), Moderation: r.mod.current(), Reactions: r.reactions, backlog: r.backlog,
		Configured: r.configured, Reviewed: r.reviewed,
	}
}

// drop removes an idle room. It has no members, no blocks and no keys.
func (s *Shard) drop(r *room) {
	shrink.Delete(&s.rooms, &s.peaks.rooms, r.name)
	s.order.remove(r)
	s.timers.remove(r)
	s.deferred.drop(r)
	if r.reactions != nil {
		s.batch.Delete(r.reactionsKey())
	}
	s.batch.Delete(append([]byte{keyRoom}, r.name...))
	s.effects.Gone = append(s.effects.Gone, Gone{Room: r.name, Epoch: r.epoch})
}
