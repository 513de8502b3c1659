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

// A resharder decides reshards. A reshard (rpc.Cut) takes room names away from the shard. The shard does not know the
// routes. It only refuses commands whose authors have not heard of its last reshard. If the reshard is a split, the
// replica then divides the store: see split.go.
type resharder struct {
	tx     *txn.Tx
	lanes  *lanes.Table
	owners []roomOwner

	lastID  uint64        // id of the last reshard that was carried out
	decided *rpc.CutShard // the newest decision; nil: there was none

	// Of the current entry.
	requests   []reshardRequest
	carriedOut *rpc.CutShard
}

// A roomOwner is a component that keeps state by room name. Without a split, only names that have no state can move.
type roomOwner interface {
	HasRoom(match func(name string) bool) bool
}

type reshardRequest struct {
	body []byte
	res  *rpc.Result
}

// request queues an encoded rpc.CutShard command for the end of its entry, when the state is complete.
func (rs *resharder) request(body []byte, res *rpc.Result) {
	rs.requests = append(rs.requests, reshardRequest{body, res})
}

// endEntry decides the requests, and returns the one that it has carried out, or nil.
func (rs *resharder) endEntry() *rpc.CutShard {
	rs.carriedOut = nil
	for _, req := range rs.requests {
		req.res.Code = uint32(rs.decide(req.body, req.res))
	}
	rs.requests = nil
	return rs.carriedOut
}

func (rs *resharder) decide(body []byte, res *rpc.Result) protocol.Code {
	in := &rpc.CutShard{}
	if rs.tx.Level < rpc.LevelPlacements || proto.Unmarshal(body, in) != nil || in.GetCut().GetId() == 0 || in.Cut.From != rs.tx.Shard {
		return protocol.BadCommand
	}

	reshard := in.Cut
	switch {
	case reshard.Id <= rs.decided.GetCut().GetId():
		// It is a repetition, or outdated. The stored decision stands.
		res.Cut = rs.decided
		return protocol.OK
	case rs.carriedOut != nil:
		return protocol.Overloaded // an entry carries out at most one
	case in.Cancel:
		// Only the decision is stored.
	case reshard.To == rs.tx.Shard, reshard.Split && !rs.validChild(in):
		return protocol.BadCommand
	case !reshard.Split && rs.movesState(reshard):
		// Names with state can move only in a split, so nothing is decided.
		return protocol.OK
	default:
		rs.lastID = reshard.Id
		rs.carriedOut = in
		rs.lanes.EndGenerations()
	}

	rs.decided = in
	res.Cut = in
	storeReshard(rs.tx.Batch, rs.lastID, body)
	return protocol.OK
}

// validChild reports whether a command describes a new shard that can run. Its epochs must be above the inherited ones.
func (rs *resharder) validChild(in *rpc.CutShard) bool {
	validID := in.Cut.To != 0 && in.Cut.To < math.MaxUint16
	hasVoter := slices.ContainsFunc(in.Members, (*rpc.ShardMember).GetVoter)
	return validID && hasVoter && in.FirstIndex > rs.tx.Index
}

// movesState reports whether the shard has anything for a name that a reshard moves. The empty name stands for what
// belongs to no room.
func (rs *resharder) movesState(reshard *rpc.Cut) bool {
	moves := func(name string) bool { return name != "" && reshard.Moves(name) }
	return slices.ContainsFunc(rs.owners, func(o roomOwner) bool { return o.HasRoom(moves) })
}

func storeReshard(b machine.Batch, last uint64, decided []byte) {
	keyspace.Put(b, []byte{keyspace.Reshard}, append(keyspace.Uvarints(last), decided...))
}

func (rs *resharder) load(_, v []byte) bool {
	f := keyspace.Fields{Rest: v}
	rs.lastID = f.Uvarint()
	rs.decided = &rpc.CutShard{}
	return !f.Bad && proto.Unmarshal(f.Rest, rs.decided) == nil
}
