package layout

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/barrage-im/barrage/core/call"
	"github.com/barrage-im/barrage/core/machine"
	"github.com/barrage-im/barrage/core/peers"
	"github.com/barrage-im/barrage/core/replica"
	"github.com/barrage-im/barrage/protocol/ops/human"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// sizeTTL is how long the size of a shard is reused. Measuring it reads the whole shard.
const sizeTTL = time.Minute

// A spaceCheck finds out whether a node has space for a copy of a shard.
type spaceCheck struct {
	pool *peers.Pool

	mu    sync.Mutex // guards the field below; held while a shard is measured
	sizes map[uint32]measuredSize
}

type measuredSize struct {
	bytes uint64
	at    time.Time
}

func newSpaceCheck(pool *peers.Pool) *spaceCheck {
	return &spaceCheck{pool: pool, sizes: map[uint32]measuredSize{}}
}

// objection returns why a shard cannot be copied to a node now, or nil.
func (c *spaceCheck) objection(ctx context.Context, shard *replica.Shard, to replica.Peer) *rpc.StepResult {
	// Only an unreachable voter is an objection. A learner that is down must not delay the move, and checks its own disk
	// when it receives the copy.
	var unreachable *rpc.StepResult
	if to.Voter {
		unreachable = notResponding(to)
	}

	conn, err := c.pool.Conn(to.Address)
	if err != nil {
		return unreachable
	}
	ctx, cancel := context.WithTimeout(ctx, call.StatusTimeout)
	defer cancel()
	st, err := rpc.NewPeerClient(conn).Status(ctx, &rpc.StatusRequest{})
	if err != nil || st.GetNode().GetId() != to.ID {
		return unreachable
	}

	size, err := c.size(shard)
	if err != nil {
		return &rpc.StepResult{Waiting: err.Error(), Blocked: true}
	}
	spare := st.GetDiskSpareBytes()
	if st.DiskSpareBytes == nil { // release 0.3.0 does not report it
		spare = st.GetDiskFreeBytes()
	}
	// The copy needs its space twice: as the received file, and in the store that it is loaded into.
	if need := 2 * size; need > spare {
		return &rpc.StepResult{Blocked: true, Waiting: fmt.Sprintf("%s needs %s of disk space for the copy, and can spare %s: enlarge its disk, or change the placement",
			to.ID, human.Size(int64(need)), human.Size(int64(spare)))}
	}
	return nil
}

func (c *spaceCheck) size(shard *replica.Shard) (uint64, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if known := c.sizes[shard.ID()]; time.Since(known.at) < sizeTTL {
		return known.bytes, nil
	}

	state, closer := shard.Reader()
	defer func() { _ = closer.Close() }()
	var bytes uint64
	if err := machine.All(state, func(key, value []byte) error { bytes += uint64(len(key) + len(value)); return nil }); err != nil {
		return 0, fmt.Errorf("measure the shard: %w", err)
	}

	c.sizes[shard.ID()] = measuredSize{bytes, time.Now()}
	return bytes, nil
}
