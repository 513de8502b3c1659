package lane

import (
	"context"

	"github.com/barrage-im/barrage/protocol/rpc"
)

// An Edge is the lanes of one attached edge. One goroutine may call Propose, and another one Flush.
type Edge struct {
	incarnation uint64 // set by Attach
	identity    string
	lanes       *lanes
	fenced      chan struct{}
	batch       []response // owned by Flush
}

// NewEdge returns an edge that is not attached yet. identity is from its certificate.
func (r *Router) NewEdge(identity string) *Edge {
	const forward = true // relay proposals if another node leads their shard
	return &Edge{identity: identity, lanes: newLanes(r, forward, maxEdgeBytes), fenced: make(chan struct{})}
}

// Propose passes a proposal on to its shard's leader. It blocks while too many commands are unanswered. After an error
// the edge's stream must end.
func (e *Edge) Propose(ctx context.Context, incarnation uint64, p *rpc.Proposal) error {
	return e.lanes.propose(ctx, incarnation, p)
}

// Responded returns a channel that receives a value when Flush has something to send.
func (e *Edge) Responded() <-chan struct{} { return e.lanes.out.wake }

// Fenced returns a channel that is closed when a newer edge of the same incarnation is attached.
func (e *Edge) Fenced() <-chan struct{} { return e.fenced }

// Flush sends the queued responses and releases their memory budget.
func (e *Edge) Flush(stream rpc.Core_AttachServer) error {
	e.batch = e.lanes.out.take(e.batch)
	cost := 0
	for _, queued := range e.batch {
		m := &rpc.AttachResponse{}
		if queued.results != nil {
			m.Frame = &rpc.AttachResponse_Results{Results: queued.results}
		} else {
			m.Frame = &rpc.AttachResponse_Reset_{Reset_: queued.reset}
		}
		if err := stream.Send(m); err != nil {
			return err
		}
		cost += queued.cost
	}
	e.lanes.release(cost)
	return nil
}
