package room

import (
	"encoding/binary"
	"fmt"

	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/core/machine"
	"github.com/barrage-im/barrage/protocol/rpc"
)

var _ machine.Splitting = (*Shard)(nil)

// A splitRule says where a split puts the pairs of one kind of key.
type splitRule struct {
	// name finds the room's name in a key without its first byte. The pair goes where that name goes, and to both
	// shards if the name is empty.
	name func(key []byte) string
	// Without name:
	stays   bool // only the parent has it
	blanked bool // the value has the name, and the other shard gets a blank reference
}

var (
	toBoth     = splitRule{name: func([]byte) string { return "" }}
	toParent   = splitRule{stays: true}
	byRest     = splitRule{name: func(k []byte) string { return string(k) }}
	byText     = splitRule{name: func(k []byte) string { return (&fields{b: k}).text() }}
	byRoomPath = splitRule{name: func(k []byte) string { _, name, _, _ := cutRoomKey(k); return string(name) }}
)

// splitRules has every kind of key: see store.go.
var splitRules = [256]splitRule{
	keyClock: toBoth, keyPolicies: toBoth, keyPatterns: toBoth, keyLane: toBoth, keyReacted: toBoth, keyCut: toBoth,
	keyWebhooks: toBoth, keyCursors: toBoth, keyNumbers: toBoth, keyErasure: toBoth,
	keyShifts: toBoth, keyEpochShift: toBoth, keyOrigins: toBoth,

	keyAudit: toParent, keyHold: toParent,
	keyEvent: {blanked: true},

	keyRoom: byRest, keySlow: byRest, keyReactions: byRest, keySettings: byRest, keyDigest: byRest, keyQueue: byRest,
	keyBlock: byRoomPath, keyEdge: byRoomPath, keyUser: byRoomPath, keyTombstone: byRoomPath, keyPurge: byRoomPath, keyAway: byRoomPath,
	keyComment: byRoomPath,
	keyItem:    byText, keyShare: byText, keyWaiting: byText, keyDecided: byText, keyIdentity: byText,

	keySanction:  {name: func(k []byte) string { return string(k[1 : 1+int(k[0])]) }},
	keyPause:     {name: func(k []byte) string { return roomOfPause(string(k)) }},
	keyTextUntil: {name: func(k []byte) string { return string(k[16:]) }},
	keyPin:       {name: func(k []byte) string { f := fields{b: k}; f.text(); return string(f.b) }},
	keyTextOf:    {name: func(k []byte) string { f := fields{b: k}; f.text(); return f.text() }},
}

// Divide implements machine.Splitting.
func (*Shard) Divide(cut *rpc.Cut, key, value []byte) (parent, child []byte, err error) {
	content, err := machine.OpenValue(key, value) // this checks the key too
	if err != nil {
		return nil, nil, err
	}
	switch rule := splitRules[key[0]]; {
	case cut.GetRecovery(): // the parent ends
		return nil, value, nil
	case rule.stays:
		return value, nil, nil
	case rule.blanked:
		return divideReference(cut, key, value, content)
	case rule.name == nil:
		return nil, nil, fmt.Errorf("stored key %q of an unknown kind: %w", key, ErrCorrupt)
	default:
		name := rule.name(key[1:])
		if name == "" {
			return value, value, nil
		}
		if cut.Moves(name) {
			return nil, value, nil
		}
		return value, nil, nil
	}
}

// divideReference gives one shard a reference without events, because the numbers of a queue must have no holes. Events
// that are about no room stay with the parent.
func divideReference(cut *rpc.Cut, key, value, content []byte) (parent, child []byte, err error) {
	h, ok := decodeHappening(content)
	if !ok {
		return nil, nil, fmt.Errorf("stored event %x: %w", key, ErrCorrupt)
	}
	blank := machine.EndValue(key, (&happening{time: h.time, day: h.day, bytes: referenceBytes}).append(machine.BeginValue(nil)))
	if moves(cut, h.room) {
		return blank, value, nil
	}
	return value, blank, nil
}

// FinishSplit implements machine.Splitting.
func (s *Shard) FinishSplit(divided machine.Reader, parent, child machine.Batch) error {
	if s.reviews.number != 0 {
		kept, err := s.reviewBytesIn(divided)
		if err != nil {
			return err
		}
		// If the next text is due later on one side, that side finds out when it looks.
		put(parent, countsKey(""), uvarints(s.reviews.number, kept, uint64(s.reviews.due)))
		put(child, countsKey(""), uvarints(s.reviews.number, s.reviews.bytes-kept, uint64(s.reviews.due)))
	}
	if s.outbox == nil {
		return nil
	}
	earlier, err := readOrigins(divided)
	if err == nil {
		put(child, []byte{keyOrigins}, earlier.after(s.id, s.outbox).encode())
	}
	return err
}

// LoadDivided implements machine.Splitting. The rooms are passed on in memory, because reading them would be nearly all
// of a busy shard's pause.
func (s *Shard) LoadDivided(parent machine.Reader, child machine.Machine, ofChild machine.Reader) error {
	var kept, moved []*room
	s.order.after("", func(r *room) bool {
		if s.cuts.decided.GetCut().Moves(r.name) {
			moved = append(moved, r)
		} else {
			kept = append(kept, r)
		}
		return true
	})
	if c, ok := child.(*Shard); ok {
		if err := c.load(ofChild, func() error { return c.takeRooms(moved) }); err != nil {
			return err
		}
	}
	return s.load(parent, func() error { return s.takeRooms(kept) })
}

// takeRooms is loadRooms for rooms that are in memory. It clears what load reads from other kinds of keys.
func (s *Shard) takeRooms(rooms []*room) error {
	s.rooms = make(map[string]*room, len(rooms))
	for _, r := range rooms {
		r.policy, r.timer, r.ahead = nil, -1, nil
		r.mod, r.events, r.reactions = nil, nil, nil
		r.configured, r.digest, r.reviewed = false, 0, false
		s.addLoaded(r)
		for edge := range r.edges {
			l := s.lanes[edge]
			if l == nil {
				return fmt.Errorf("room %q has members on an edge that is not stored: %w", r.name, ErrCorrupt)
			}
			l.rooms[r] = struct{}{}
		}
		for i := range r.blocks.len() {
			s.window += r.blocks.at(i).memory()
		}
	}
	return nil
}

// reviewBytesIn returns how much of reviewTotals.bytes is in a part of this shard's store.
func (s *Shard) reviewBytesIn(part machine.Reader) (sum uint64, err error) {
	if s.reviews.bytes == 0 {
		return 0, nil
	}
	err = scanKind(part, keyItem, func(key, value []byte) error {
		content, err := machine.OpenValue(key, value)
		if err != nil {
			return err
		}
		x := &rpc.StoredReview{}
		if err = decode(key, content, x); x.TextUntil != 0 {
			sum += uint64(proto.Size(x))
		}
		return err
	})
	return sum, err
}

// The id of an event contains the shard that has stored its reference. An inherited event must keep its id, or
// receivers would handle it twice.

// origins has one element for each ancestor whose references may still be stored, the oldest first.
type origins []origin

// An origin says that the references below next were stored by a shard, or by an older one.
type origin struct {
	shard uint32
	next  [rpc.EventQueues]uint64
}

// shardOf returns the shard that has stored a reference of the shard own.
func (all origins) shardOf(own uint32, queue int, number uint64) uint32 {
	for _, o := range all {
		if number < o.next[queue] {
			return o.shard
		}
	}
	return own
}

// after returns the origins of a shard that is split from parent.
func (all origins) after(parent uint32, o *outbox) (needed origins) {
	newest := origin{shard: parent}
	for q := range o.queues {
		newest.next[q] = o.queues[q].next()
	}
	for _, x := range append(all, newest) {
		for q, next := range x.next {
			if next > o.queues[q].first {
				needed = append(needed, x)
				break
			}
		}
	}
	return needed
}

func (all origins) encode() (content []byte) {
	for _, o := range all {
		content = append(binary.AppendUvarint(content, uint64(o.shard)), uvarints(o.next[:]...)...)
	}
	return content
}

func decodeOrigins(content []byte) (all origins, _ error) {
	f := fields{b: content}
	for len(f.b) > 0 {
		o := origin{shard: uint32(f.uvarint())}
		for q := range o.next {
			o.next[q] = f.uvarint()
		}
		all = append(all, o)
	}
	if f.bad {
		return nil, fmt.Errorf("stored origins of events: %w", ErrCorrupt)
	}
	return all, nil
}

func readOrigins(r machine.Reader) (origins, error) {
	content, err := readContent(r, []byte{keyOrigins})
	if err != nil {
		return nil, err
	}
	return decodeOrigins(content)
}
