package room

import (
	"cmp"
	"encoding/binary"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/core/machine"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// The events of members contain display names. Apply reads no stored events, so an erasure is a rule, as a purge is:
// readers leave the name out. The rule is deleted with the last event that it may cover.

const (
	// MaxErasures bounds the rules of a shard. Each is kept for about a day at most.
	MaxErasures = 100_000
	// eraseAheadMS is how long after an erasure new events have no name either. A user who is banned just before it is
	// reported as gone some seconds later.
	eraseAheadMS = 60_000
)

// erasure is the in-memory part of a stored rule.
type erasure struct {
	until int64 // it covers the events up to this time; the shard's time
	key   string
}

func erasurePrefix(user string) []byte { return appendText([]byte{keyErasure}, user) }

// eraseName stores a rule. It also removes the copies of the user's messages that outlast a room: pins and the texts
// in review queues.
func (s *Shard) eraseName(body []byte, res *rpc.Result) {
	in := &rpc.EraseName{}
	if s.Level() < rpc.LevelEraseName || proto.Unmarshal(body, in) != nil || !validName(in.User, protocol.MaxUser) || len(in.Rooms) > rpc.MaxPattern {
		res.Code = uint32(protocol.BadCommand)
		return
	}
	if in.Cut < s.cuts.last {
		res.Code = uint32(protocol.Fenced)
		return
	}
	s.eraseCopies(in.User, in.Rooms)
	o := s.outbox
	if o == nil {
		return
	}
	if o.erasures.len() >= MaxErasures {
		res.Code = uint32(protocol.Overloaded)
		return
	}
	s.effects.Erased = true
	rule := erasure{until: s.time + eraseAheadMS}
	rule.key = string(append(binary.AppendUvarint(erasurePrefix(in.User), uint64(rule.until)), in.Rooms...))
	for i := o.erasures.len() - 1; i >= 0 && o.erasures.at(i).until == rule.until; i-- {
		if *o.erasures.at(i) == rule {
			return
		}
	}
	o.erasures.push(rule)
	s.put([]byte(rule.key), nil)
}

// trimErasures deletes the rules that are older than all events.
func (s *Shard) trimErasures() {
	o := s.outbox
	if o.erasures.len() == 0 {
		return
	}
	oldest := s.time
	for q := range o.queues {
		if refs := &o.queues[q].refs; refs.len() > 0 {
			oldest = min(oldest, refs.at(0).time)
		}
	}
	for o.erasures.len() > 0 && o.erasures.at(0).until < oldest {
		s.batch.Delete([]byte(o.erasures.at(0).key))
		o.erasures.pop(1)
	}
}

func (s *Shard) loadErasure(k, _ []byte) bool {
	f := fields{b: k}
	f.text()
	until := int64(f.uvarint())
	if f.bad || s.outbox == nil {
		return false
	}
	s.outbox.erasures.push(erasure{until, string(keyErasure) + string(k)})
	return true
}

// sortErasures orders the loaded rules, which the store has by user.
func (o *outbox) sortErasures() {
	if o != nil {
		slices.SortFunc(o.erasures.items, func(a, b erasure) int { return cmp.Compare(a.until, b.until) })
	}
}

// eraseNames applies the rules to the events that were found in a reference.
func (e *eventReader) eraseNames(h *happening) *protocol.Error {
	for _, x := range e.found {
		if x.Name == "" && len(x.Profile) == 0 || x.Type != rpc.EventMemberJoined && x.Type != rpc.EventMemberLeft {
			continue
		}
		prefix := erasurePrefix(x.User)
		err := e.store.Scan(prefix, machine.PrefixEnd(prefix), false, func(k, _ []byte) bool {
			f := fields{b: k[len(prefix):]}
			if until := int64(f.uvarint()); h.time <= until && protocol.MatchPattern(string(f.b), x.Room) {
				x.Name, x.Profile = "", nil
				return false
			}
			return true
		})
		if err != nil {
			return protocol.Errorf(protocol.Unavailable, "read events: %v", err)
		}
	}
	return nil
}
