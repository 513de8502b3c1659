package api

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"

	"google.golang.org/grpc"

	"github.com/barrage-im/barrage/core/backup"
	"github.com/barrage-im/barrage/core/control"
	"github.com/barrage-im/barrage/core/machine"
	"github.com/barrage-im/barrage/core/replica"
	"github.com/barrage-im/barrage/core/room"
	"github.com/barrage-im/barrage/core/shards"
	"github.com/barrage-im/barrage/protocol/rpc"
)

var errNotMember = errors.New("this node is not a member of a cluster yet; ask another one")

// A backupPart is the frozen state of one shard, on this node or another one.
type backupPart struct {
	backup.Shard
	level uint32
	each  func(visit func(key, value []byte) error) error
	close func() // nil: nothing is frozen yet
}

func closeParts(parts []backupPart) {
	for _, part := range parts {
		if part.close != nil {
			part.close()
		}
	}
}

// freezeAll takes a snapshot of every shard, and returns them with control first. If a split happens meanwhile, it
// starts again, so that the rooms are where the routes in control's snapshot say they are.
func (s *Server) freezeAll(ctx context.Context, req *rpc.BackupRequest) (parts []backupPart, _ error) {
	if s.shards.State().GetCluster() == "" {
		return nil, errNotMember
	}

	currentState := func() (state *rpc.ControlState) { // shards.State may be a moment behind the replica
		s.shards.ViewControl(func(c *control.Control) { state = c.State() })
		return state
	}

	err := s.reroute(ctx, func(*rpc.ControlState) error {
		state := currentState()
		ids := rpc.RoomShards(state)
		parts = make([]backupPart, 1+len(ids)) // parts[0] is for the control shard
		errs := make([]error, len(parts))

		var freezing sync.WaitGroup
		for i, id := range ids {
			q := &rpc.ShardQuery{Shard: id, Cut: rpc.NewestReshard(state), Query: &rpc.ShardQuery_Backup{Backup: req}}
			freezing.Go(func() {
				errs[1+i] = s.atReplica(ctx, state, id,
					func(shard *replica.Shard) error { return s.freeze(ctx, shard, req, &parts[1+i]) },
					func(opening context.Context, conn *grpc.ClientConn) error {
						return freezeThere(ctx, opening, conn, q, &parts[1+i])
					})
			})
		}
		freezing.Wait()

		err := cmp.Or(errs...)
		// Freeze control last, so that it has everything that the room shards refer to.
		if err == nil {
			err = s.freeze(ctx, s.shards.Control(), req, &parts[0])
		}
		if err == nil && rpc.NewestReshard(currentState()) != rpc.NewestReshard(state) {
			err = errReroute
		}
		if err != nil {
			closeParts(parts)
		}
		return err
	})
	return parts, err
}

// freeze waits until a backup of a replica would be complete and right, and then sets part.
func (s *Server) freeze(ctx context.Context, shard *replica.Shard, req *rpc.BackupRequest, part *backupPart) error {
	if err := shard.Problem(); errors.Is(err, replica.ErrDiffers) {
		return fmt.Errorf("shard %d: %w", shard.ID(), err)
	}
	if err := s.catchUp(ctx, []*replica.Shard{shard}); err != nil {
		return err
	}

	state := shard.Freeze(ctx)
	part.Shard = backup.Shard{ID: shard.ID(), Index: state.Index, Term: state.Term}
	part.level = shard.Level()
	part.close = func() { _ = state.Close() }
	part.each = func(visit func(key, value []byte) error) error {
		if req.GetSettingsOnly() && shard.ID() != shards.ControlID {
			return room.EachSetting(state, visit)
		}
		if err := state.Verify(); err != nil {
			return err
		}
		return machine.All(state, visit)
	}
	return nil
}

// freezeThere asks another node to freeze a shard, and sets part. The context opening limits only the wait for the
// snapshot, whereas ctx limits the whole copy.
func freezeThere(ctx, opening context.Context, conn *grpc.ClientConn, q *rpc.ShardQuery, part *backupPart) error {
	ctx, cancel := context.WithCancel(ctx)
	part.close = cancel
	// The end of opening cancels the stream only until this function returns: the deferred call stops the AfterFunc.
	defer context.AfterFunc(opening, cancel)()

	stream, err := rpc.NewPeerClient(conn).CopyShard(ctx, q)
	if err != nil {
		return err
	}
	r, err := backup.NewReader(&chunkReader{stream: stream})
	if err != nil {
		return err
	}

	part.Shard = r.Header.Shards[1] // the first is an empty control shard
	part.level = r.Header.Level
	part.each = func(visit func(key, value []byte) error) error { return r.Each(q.GetShard(), visit) }
	return nil
}

// A chunkReader turns the stream of CopyShard into an io.Reader.
type chunkReader struct {
	stream rpc.Peer_CopyShardClient
	rest   []byte
}

func (r *chunkReader) Read(p []byte) (int, error) {
	for len(r.rest) == 0 {
		chunk, err := r.stream.Recv()
		if err != nil {
			return 0, err
		}
		r.rest = chunk.GetData()
	}
	n := copy(p, r.rest)
	r.rest = r.rest[n:]
	return n, nil
}
