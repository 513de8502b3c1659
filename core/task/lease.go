package task

import (
	"cmp"
	"context"
	"log/slog"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/core/call"
	"github.com/barrage-im/barrage/core/control"
	"github.com/barrage-im/barrage/core/peers"
	"github.com/barrage-im/barrage/protocol/rpc"
)

const (
	// minTTL and maxTTL bound an edge's lease. defaultTTL is for edges that request none.
	minTTL     = 3 * time.Second
	maxTTL     = time.Minute
	defaultTTL = 15 * time.Second
)

// A Lease keeps one attached edge in the control state. It is renewed whenever the edge's hello changes, and after
// every third of its time to live.
type Lease struct {
	control   *peers.Control
	log       *slog.Logger
	actor     string
	hello     *rpc.Edge
	newHellos chan *rpc.Edge
	cancel    context.CancelFunc
	done      chan struct{}
}

// StartLease renews an edge's lease until ctx ends, or Stop or Leave is called.
func StartLease(ctx context.Context, proposer *peers.Control, log *slog.Logger, hello *rpc.Edge, actor string) *Lease {
	ctx, cancel := context.WithCancel(ctx)
	l := &Lease{control: proposer, log: log, actor: actor, hello: clamp(hello), newHellos: make(chan *rpc.Edge, 1), cancel: cancel, done: make(chan struct{})}
	go func() {
		defer close(l.done)
		l.keepAlive(ctx)
	}()
	return l
}

func clamp(h *rpc.Edge) *rpc.Edge {
	h = proto.CloneOf(h)
	ttl := cmp.Or(time.Duration(h.GetTtlMs())*time.Millisecond, defaultTTL)
	h.TtlMs = uint32(min(max(ttl, minTTL), maxTTL).Milliseconds())
	h.Filters = control.BoundReports(h.Filters)
	return h
}

func (l *Lease) keepAlive(ctx context.Context) {
	hello := l.hello
	for {
		ttl := time.Duration(hello.GetTtlMs()) * time.Millisecond
		wait := ttl / 3
		if err := l.put(ctx, hello, ttl/3); err != nil && ctx.Err() == nil {
			l.log.Warn("could not renew the edge's lease", "edge", hello.GetName(), "error", err)
			wait = call.RetryBackoff
		}
		select {
		case <-ctx.Done():
			return
		case hello = <-l.newHellos:
		case <-time.After(wait):
		}
	}
}

func (l *Lease) put(ctx context.Context, hello *rpc.Edge, timeout time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	_, err := l.control.Propose(ctx, &rpc.ControlCommand{Actor: l.actor, Op: &rpc.ControlCommand_PutEdge{PutEdge: &rpc.PutEdge{Edge: hello}}})
	return err
}

// Renew stores the edge's newest hello in the control state.
func (l *Lease) Renew(hello *rpc.Edge) {
	hello = clamp(hello)

	// Discard a hello that has not been stored yet, so that the send below does not block.
	select {
	case <-l.newHellos:
	default:
	}
	l.newHellos <- hello
}

// Stop ends the renewals and waits for the goroutine. The lease then expires.
func (l *Lease) Stop() {
	l.cancel()
	<-l.done
}

// Leave removes the edge, which has detached cleanly.
func (l *Lease) Leave(ctx context.Context) {
	l.Stop()
	ctx, cancel := context.WithTimeout(ctx, call.StatusTimeout)
	defer cancel()
	_, err := l.control.Propose(ctx, &rpc.ControlCommand{Actor: l.actor, Op: &rpc.ControlCommand_RemoveEdge{
		RemoveEdge: &rpc.RemoveEdge{Incarnation: l.hello.GetIncarnation()},
	}})
	if err != nil {
		l.log.Warn("could not remove the edge; its lease will expire", "edge", l.hello.GetName(), "error", err)
	}
}
