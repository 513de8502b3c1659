package room

import (
	"math"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/core/machine"
	"github.com/barrage-im/barrage/core/room/keyspace"
	"github.com/barrage-im/barrage/core/room/lanes"
	"github.com/barrage-im/barrage/core/room/txn"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// A splitter decides splits. A split (rpc.Cut) takes room names away from the shard. The shard does not know the
// routes. It only refuses commands whose authors have not heard of its last split. If the split creates a shard, the
// replica then divides the store: see split.go.
type splitter struct {
	tx     *txn.Tx
	lanes  *lanes.Table
	owners []roomOwner

	lastID  uint64        // id of the last split that was carried out
	decided *rpc.CutShard // the newest decision; nil: there was none

	// Of the current entry.
	requests   []splitRequest
	carriedOut *rpc.CutShard
}

// A roomOwner is a component that keeps state by room name. A reassignment can move only names that have no state.
type roomOwner interface {
	HasRoom(match func(name string) bool) bool
}

type splitRequest struct {
	body []byte
	res  *rpc.Result
}

// request queues an encoded rpc.CutShard command for the end of its entry, when the state is complete.
func (sp *splitter) request(body []byte, res *rpc.Result) {
	sp.requests = append(sp.requests, splitRequest{body, res})
}

// endEntry decides the requests, and returns the one that it has carried out, or nil.
func (sp *splitter) endEntry() *rpc.CutShard {
	sp.carriedOut = nil
	for _, req := range sp.requests {
		req.res.Code = uint32(sp.decide(req.body, req.res))
	}
	sp.requests = nil
	return sp.carriedOut
}

func (sp *splitter) decide(body []byte, res *rpc.Result) protocol.Code {
	in := &rpc.CutShard{}
	if sp.tx.Level < rpc.LevelPlacements || proto.Unmarshal(body, in) != nil || in.GetCut().GetId() == 0 || in.Cut.From != sp.tx.Shard {
		return protocol.BadCommand
	}

	split := in.Cut
	switch {
	case split.Id <= sp.decided.GetCut().GetId():
		// It is a repetition, or outdated. The stored decision stands.
		res.Cut = sp.decided
		return protocol.OK
	case sp.carriedOut != nil:
		return protocol.Overloaded // an entry carries out at most one
	case in.Cancel:
		// Only the decision is stored.
	case split.To == sp.tx.Shard, split.Split && !sp.validChild(in):
		return protocol.BadCommand
	case !split.Split && sp.movesState(split):
		// Names with state can move only to a new shard, so nothing is decided.
		return protocol.OK
	default:
		sp.lastID = split.Id
		sp.carriedOut = in
		sp.lanes.EndGenerations()
	}

	sp.decided = in
	res.Cut = in
	storeSplit(sp.tx.Batch, sp.lastID, body)
	return protocol.OK
}

// validChild reports whether a command describes a new shard that can run. Its epochs must be above the inherited ones.
func (sp *splitter) validChild(in *rpc.CutShard) bool {
	validID := in.Cut.To != 0 && in.Cut.To < math.MaxUint16
	hasVoter := slices.ContainsFunc(in.Members, (*rpc.ShardMember).GetVoter)
	return validID && hasVoter && in.FirstIndex > sp.tx.Index
}

// movesState reports whether the shard has anything for a name that a split moves. The empty name stands for what
// belongs to no room.
func (sp *splitter) movesState(split *rpc.Cut) bool {
	moves := func(name string) bool { return name != "" && split.Moves(name) }
	return slices.ContainsFunc(sp.owners, func(o roomOwner) bool { return o.HasRoom(moves) })
}

func storeSplit(b machine.Batch, last uint64, decided []byte) {
	keyspace.Put(b, []byte{keyspace.Split}, append(keyspace.Uvarints(last), decided...))
}

func (sp *splitter) load(_, v []byte) bool {
	f := keyspace.Fields{Rest: v}
	sp.lastID = f.Uvarint()
	sp.decided = &rpc.CutShard{}
	return !f.Bad && proto.Unmarshal(f.Rest, sp.decided) == nil
}
