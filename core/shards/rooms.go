package shards

import (
	"context"
	"errors"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/barrage-im/barrage/core/call"
	"github.com/barrage-im/barrage/core/machine"
	"github.com/barrage-im/barrage/core/replica"
	"github.com/barrage-im/barrage/core/room"
	"github.com/barrage-im/barrage/core/room/msglog"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// ViewRooms calls f with the state machine of a room shard: see replica.Shard.View.
func ViewRooms(shard *replica.Shard, f func(*room.Shard)) {
	shard.View(func(m machine.Machine, _ machine.Reader) { f(m.(*room.Shard)) })
}

// ReadHistory reads a page from a snapshot of the store. It waits for one of slots.
func ReadHistory(ctx context.Context, slots call.Slots, shard *replica.Shard, info room.Info, from uint64, limit, maxBytes int, reverse bool) (page msglog.Page, refusal *protocol.Error, err error) {
	err = Read(ctx, slots, shard, func(r machine.Reader) { page, refusal = msglog.History(r, info.View, from, limit, maxBytes, reverse) })
	return page, refusal, err
}

// Read calls f with a snapshot of the store. It waits for one of slots.
func Read(ctx context.Context, slots call.Slots, shard *replica.Shard, f func(machine.Reader)) error {
	if err := slots.Acquire(ctx); err != nil {
		return err
	}
	defer slots.Release()

	reader, closer := shard.Reader()
	f(reader)
	if err := closer.Close(); err != nil {
		return status.Error(codes.Internal, err.Error())
	}
	return nil
}

// SubmitHere submits a command of the shard's leader on this node, and waits until it is applied. After an error, the
// outcome is unknown.
func SubmitHere(ctx context.Context, shard *replica.Shard, cmd *rpc.Command) (*rpc.Result, error) {
	type outcome struct {
		res *rpc.Result
		err error
	}
	done := make(chan outcome, 1)

	shard.Submit(LeaderBatch(cmd), func(i int, effects any, err error) {
		switch {
		case errors.Is(err, replica.ErrNotLeader):
			done <- outcome{res: &rpc.Result{Code: uint32(protocol.NotLeader)}}
		case errors.Is(err, replica.ErrDiskFull):
			done <- outcome{res: &rpc.Result{Code: uint32(protocol.DiskFull)}}
		case errors.Is(err, replica.ErrOverloaded):
			done <- outcome{res: &rpc.Result{Code: uint32(protocol.Overloaded)}}
		case err != nil:
			done <- outcome{err: status.Error(codes.Aborted, err.Error())}
		default:
			done <- outcome{res: effects.(*room.Effects).EdgeBatches[i].Results[0]}
		}
	})

	select {
	case o := <-done:
		return o.res, o.err
	case <-ctx.Done():
		return nil, status.FromContextError(ctx.Err()).Err()
	}
}

// LastSplit returns the id of the last split that a replica has carried out. Call it after a read: if the id is
// newer than the routes that the reader used, the room may have moved to another shard, and the read must be repeated.
func LastSplit(shard *replica.Shard) (id uint64) {
	ViewRooms(shard, func(rooms *room.Shard) { id = rooms.LastSplit() })
	return id
}

// Closed reports whether a replica has been deleted, so that what was read from it may be incomplete.
func Closed(shard *replica.Shard) bool {
	select {
	case <-shard.Done():
		return true
	default:
		return false
	}
}
