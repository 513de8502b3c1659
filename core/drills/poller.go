package drills

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/barrage-im/barrage/core/peers"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// A poller keeps asking the other core nodes for their state. Each has its own goroutine, so a silent node delays no other.
type poller struct {
	dial    func(address string) (*grpc.ClientConn, error)
	stops   map[string]context.CancelFunc // by address; owned by the caller of follow and close
	running sync.WaitGroup

	mu     sync.Mutex                 // guards the field below
	states map[string]*rpc.DrillState // by address; only of nodes whose last check has succeeded
}

func newPoller(dial func(address string) (*grpc.ClientConn, error)) *poller {
	return &poller{dial: dial, stops: map[string]context.CancelFunc{}, states: map[string]*rpc.DrillState{}}
}

// follow starts to ask the members that it does not ask yet, except self.
func (p *poller) follow(ctx context.Context, control *rpc.ControlState, self string) {
	for _, node := range control.GetNodes() {
		address := node.GetAddress()
		if node.GetRemoved() || node.GetId() == self || p.stops[address] != nil {
			continue
		}

		conn, err := p.dial(address)
		if err != nil {
			continue // the node counts as silent
		}
		pollCtx, stop := context.WithCancel(ctx)
		p.stops[address] = stop
		p.running.Go(func() {
			defer func() { _ = conn.Close() }()
			p.poll(pollCtx, conn, address, control)
		})
	}
}

func (p *poller) poll(ctx context.Context, conn *grpc.ClientConn, address string, control *rpc.ControlState) {
	tick := time.NewTicker(checkEvery)
	defer tick.Stop()
	for {
		state, err := check(ctx, conn, control)

		p.mu.Lock()
		delete(p.states, address)
		if err == nil {
			p.states[address] = state
		}
		p.mu.Unlock()

		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
	}
}

// check asks one node for its state. The request fills a packet, as entries do.
func check(ctx context.Context, conn *grpc.ClientConn, control *rpc.ControlState) (*rpc.DrillState, error) {
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	state, err := rpc.NewDrillsClient(conn).Check(ctx, &rpc.StatusRequest{Padding: make([]byte, peers.PaddingBytes)})
	if status.Code(err) != codes.Unimplemented {
		return state, err
	}

	// A node of 0.5.0 does not say whom it reaches, so its links count as working.
	state = &rpc.DrillState{}
	for _, node := range control.GetNodes() {
		state.Reaches = append(state.Reaches, node.GetId())
	}
	state.Status, err = rpc.NewPeerClient(conn).Status(ctx, &rpc.StatusRequest{})
	return state, err
}

// latest returns the states of the nodes that respond.
func (p *poller) latest() []*rpc.DrillState {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.Collect(maps.Values(p.states))
}

// close stops asking, and waits for the goroutines.
func (p *poller) close() {
	for _, stop := range p.stops {
		stop()
	}
	p.running.Wait()
}
