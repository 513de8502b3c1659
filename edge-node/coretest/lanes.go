package coretest

import (
	"context"
	"io"
	"slices"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// Beat sets the interval of heartbeats for edges that attach later. An edge leaves a core
// that misses three, so the default is long enough for a machine that stalls.
func (c *Core) Beat(every time.Duration) { c.change(func() { c.beat = every }) }

// SendShare sends a share to all edges.
func (c *Core) SendShare(share *rpc.Share) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, a := range c.attachments {
		a.send(&rpc.AttachResponse{Frame: &rpc.AttachResponse_Share{Share: share}})
	}
}

// SetDrainQuota sets the quota of the following heartbeats, and sends one to all edges.
func (c *Core) SetDrainQuota(quota *rpc.DrainQuota) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.quota = quota
	for _, a := range c.attachments {
		a.send(&rpc.AttachResponse{DrainQuota: quota})
	}
}

type attachment struct {
	edge   uint64
	out    chan *rpc.AttachResponse
	fenced context.CancelFunc // ends this attachment when the same edge attaches again

	generations map[uint32]uint64 // of the last proposal, by shard; guarded by Core.mu
}

func (a *attachment) send(m *rpc.AttachResponse) {
	select {
	case a.out <- m:
	default:
		panic("coretest: an edge does not read core's answers")
	}
}

func (a *attachment) reset(shard uint32, generation uint64, code protocol.Code) {
	reset := &rpc.LaneReset{Shard: shard, Generation: generation, Code: uint32(code), RetryAfterMs: retryAfterMS}
	a.send(&rpc.AttachResponse{Frame: &rpc.AttachResponse_Reset_{Reset_: reset}})
}

// Attach implements rpc.CoreServer.
func (c *Core) Attach(stream grpc.BidiStreamingServer[rpc.AttachRequest, rpc.AttachResponse]) error {
	first, err := stream.Recv()
	if err != nil {
		return err
	}

	ctx, cancel := context.WithCancel(stream.Context())
	defer cancel()
	a := &attachment{edge: first.GetHello().GetIncarnation(), out: make(chan *rpc.AttachResponse, 1<<16), fenced: cancel, generations: map[uint32]uint64{}}

	c.mu.Lock()
	if first.MostProblems != nil && len(c.health.GetProblems()) > int(first.GetMostProblems()) {
		stream.SetTrailer(metadata.Pairs(rpc.UnhealthyKey, c.node))
		c.mu.Unlock()
		return status.Error(codes.Unavailable, "this node has too many problems")
	}

	for _, older := range c.attachments {
		if older.edge == a.edge {
			older.fenced()
		}
	}
	beat := c.beat
	c.edges[a.edge] = first.GetHello()
	c.attachments = append(c.attachments, a)
	a.send(&rpc.AttachResponse{Frame: &rpc.AttachResponse_Welcome{Welcome: &rpc.Welcome{Node: c.node, Health: c.health, Region: c.region(), State: c.state, Survive: "zone", BeatMs: uint32(beat.Milliseconds())}}})
	a.send(&rpc.AttachResponse{Frame: &rpc.AttachResponse_Disconnects{Disconnects: &rpc.Disconnects{TimeMs: time.Now().UnixMilli(), Disconnects: c.disconnects}}})
	c.mu.Unlock()

	c.PutEdge(first.GetHello())
	defer func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.attachments = slices.DeleteFunc(c.attachments, func(other *attachment) bool { return other == a })
	}()

	ended := make(chan error, 1)
	go func() { ended <- c.read(a, stream.Recv) }()
	beats := time.NewTicker(beat)
	defer beats.Stop()

	for {
		m := &rpc.AttachResponse{}
		select {
		case m = <-a.out:
		case <-beats.C:
			c.mu.Lock()
			m.DrainQuota = c.quota
			c.mu.Unlock()
		case err := <-ended:
			return err
		case <-ctx.Done():
			return nil // the edge has attached again
		}

		c.mu.Lock()
		gone := c.gone
		c.mu.Unlock()
		if gone {
			continue
		}
		if err := stream.Send(m); err != nil {
			return err
		}
	}
}

func (c *Core) read(a *attachment, recv func() (*rpc.AttachRequest, error)) error {
	for {
		m, err := recv()
		if err == io.EOF { //nolint:errorlint // Recv returns it bare
			c.mu.Lock()
			delete(c.edges, a.edge) // the edge has stopped
			c.mu.Unlock()
			return nil
		}
		if err != nil {
			return err
		}

		if hello := m.GetHello(); hello != nil {
			c.mu.Lock()
			c.edges[a.edge] = hello
			c.mu.Unlock()
			c.PutEdge(hello)
			continue
		}
		if m.GetHandOver() != nil {
			return nil
		}
		c.change(func() { c.propose(a, m.GetProposal()) })
	}
}
