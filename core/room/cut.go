package room

import (
	"math"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/core/machine"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// A cut takes names away from a shard. The shard does not know the routes. It only refuses commands whose authors have
// not heard of its last cut. For a split, the replica then divides the store: see split.go.

// cutTTL is the least lease of a lane whose generation a cut has ended, in ms. Its edge cannot reach the new shard
// until control has published the route, and control may have to elect a leader first.
const cutTTL = 30_000

// cuts is what a shard knows about its cuts.
type cuts struct {
	last    uint64        // id of the last one that was carried out
	decided *rpc.CutShard // the newest decision; nil: there was none

	// Of the last entry.
	asked      []askedCut
	carriedOut *rpc.CutShard
}

// An askedCut waits for the end of its entry, because only then the state is complete.
type askedCut struct {
	body []byte
	res  *rpc.Result
}

// LastCut returns the id of the last cut that the shard has carried out, or 0. A new shard begins with the id of the
// split that made it.
func (s *Shard) LastCut() uint64 { return s.cuts.last }

// CutSince reports whether the shard has carried out a newer cut than a reader's routes have. Then a room that it lacks
// may have moved.
func (s *Shard) CutSince(cut uint64) bool { return s.cuts.last > cut && !plantDropped }

// Decision returns the command that has decided the newest cut, or nil. It is shared and never changed.
func (s *Shard) Decision() *rpc.CutShard { return s.cuts.decided }

// decideCuts applies the entry's CutShard commands.
func (s *Shard) decideCuts() {
	s.cuts.carriedOut = nil
	for _, asked := range s.cuts.asked {
		asked.res.Code = uint32(s.decideCut(asked.body, asked.res))
	}
	s.cuts.asked, s.effects.Cut = nil, s.cuts.carriedOut
}

func (s *Shard) decideCut(body []byte, res *rpc.Result) protocol.Code {
	in := &rpc.CutShard{}
	if s.Level() < rpc.LevelPlacements || proto.Unmarshal(body, in) != nil || in.GetCut().GetId() == 0 || in.Cut.From != s.id {
		return protocol.BadCommand
	}
	switch cut := in.Cut; {
	case cut.Id <= s.cuts.decided.GetCut().GetId():
		res.Cut = s.cuts.decided
		return protocol.OK
	case s.cuts.carriedOut != nil:
		return protocol.Overloaded // one in each entry
	case in.Cancel:
	case cut.To == s.id, cut.Split && !s.canBeBorn(in):
		return protocol.BadCommand
	case !cut.Split && s.holdsAny(cut):
		return protocol.OK
	default:
		s.cuts.last, s.cuts.carriedOut = cut.Id, in
		s.endGenerations()
	}
	s.cuts.decided, res.Cut = in, in
	s.put([]byte{keyCut}, append(uvarint(s.cuts.last), body...))
	return protocol.OK
}

// canBeBorn reports whether a command describes a new shard that can run. Its epochs must be above the inherited ones.
func (s *Shard) canBeBorn(in *rpc.CutShard) bool {
	return in.Cut.To != 0 && in.Cut.To < math.MaxUint16 && in.FirstIndex > s.index && slices.ContainsFunc(in.Members, (*rpc.ShardMember).GetVoter)
}

// endGenerations makes every edge begin again with a Lease. The members stay.
func (s *Shard) endGenerations() {
	for _, l := range s.lanesInOrder() {
		l.next = ended
		s.clearHolds(l)
		s.extend(l)
	}
}

// holdsAny reports whether the shard has anything for a name that a cut moves.
func (s *Shard) holdsAny(cut *rpc.Cut) bool {
	for name := range s.rooms {
		if moves(cut, name) {
			return true
		}
	}
	for name := range s.moderated {
		if moves(cut, name) {
			return true
		}
	}
	for key := range s.pauses.byKey {
		if moves(cut, roomOfPause(key)) {
			return true
		}
	}
	for q := 0; s.outbox != nil && q < rpc.EventQueues; q++ {
		refs := &s.outbox.queues[q].refs
		for i := range refs.len() {
			if moves(cut, refs.at(i).name) {
				return true
			}
		}
	}
	return s.storesAny(keyDigest, cut) || s.storesAny(keyQueue, cut)
}

// storesAny reports whether a name that a cut moves has a key of a kind that is written through the ledger.
func (s *Shard) storesAny(kind byte, cut *rpc.Cut) (found bool) {
	for key, content := range s.written {
		if key[0] == kind && content != nil && moves(cut, key[1:]) {
			return true
		}
	}
	s.fail(s.store.Scan([]byte{kind}, machine.PrefixEnd([]byte{kind}), false, func(key, _ []byte) bool {
		_, changed := s.written[string(key)]
		found = !changed && moves(cut, string(key[1:]))
		return !found
	}))
	return found
}

// moves is Cut.Moves, except for the empty name, under which the shard stores what belongs to no room.
func moves(cut *rpc.Cut, name string) bool { return name != "" && cut.Moves(name) }

func (s *Shard) loadCut(_, v []byte) bool {
	f := fields{b: v}
	s.cuts.last, s.cuts.decided = f.uvarint(), &rpc.CutShard{}
	return !f.bad && proto.Unmarshal(f.b, s.cuts.decided) == nil
}
