package cluster

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/barrage-im/barrage/federation/region"
	"github.com/barrage-im/barrage/protocol/cluster/problem"
	"github.com/barrage-im/barrage/protocol/rpc"
)

const (
	// activityTimeout is how long a node may take to send its figures: two round trips across the world.
	activityTimeout = 800 * time.Millisecond
	// activityShared is how long callers get the same figures, so that many consoles cost no more than one.
	activityShared = 500 * time.Millisecond
	// statusStale is the age from which a status says nothing about health. It allows for a reading
	// that times out on one node and then waits for a second one.
	statusStale = pollInterval + 2*readTimeout
)

// lastActivity is the newest response of Watcher.Activity.
type lastActivity struct {
	mu      sync.Mutex // guards the fields below, and is held while the nodes are queried
	figures *region.Activity
	at      time.Time
}

// Activity returns the live figures of the cluster, or nil if no status is known yet. It queries
// every node itself, so one that is partitioned hides no other. The result is shared and read only.
func (w *Watcher) Activity(ctx context.Context) *region.Activity {
	last := &w.activity
	last.mu.Lock()
	defer last.mu.Unlock()

	s := w.Latest()
	began := time.Now()
	if s.View == nil || began.Sub(last.at) < activityShared {
		return last.figures
	}

	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), activityTimeout) // other callers get the response too
	defer cancel()
	nodes := w.nodes.activity(ctx, s.State.GetNodes())

	responded := false
	for _, r := range nodes {
		responded = responded || r.Figures != nil || r.Old
	}
	statusErr := s.Err
	if statusErr == nil && (!responded || began.Sub(s.At) > statusStale) {
		statusErr = errors.New("no core node answers in time")
	}

	last.figures = s.View.Activity(s.State, nodes, statusErr)
	last.at = time.Now()
	if statusErr == nil {
		last.figures.AddProblems(problem.List(s.Response, began))
	}
	last.figures.TimeMS = began.UnixMilli()
	return last.figures
}

// ReportProblems passes the problems of a process to the core nodes.
func (w *Watcher) ReportProblems(ctx context.Context, report *rpc.ProblemReport) error {
	return w.sendToAll(ctx, func(ctx context.Context, c rpc.ActivityClient) (*rpc.ActivityKept, error) {
		return c.ReportProblems(ctx, report)
	})
}

// activity fetches the figures of all members at the same time.
func (n *Nodes) activity(ctx context.Context, members []*rpc.Node) map[string]region.Reading {
	readings := map[string]region.Reading{}
	for _, r := range callMembers(n, members, func(c rpc.ActivityClient) (*rpc.NodeActivity, error) { return c.Read(ctx, &rpc.ActivityRequest{}) }) {
		readings[r.node] = region.Reading{Figures: r.value, Old: status.Code(r.err) == codes.Unimplemented}
	}
	return readings
}

type memberResponse[T any] struct {
	node  string
	value T
	err   error
}

// callMembers calls all members at the same time.
func callMembers[T any](n *Nodes, members []*rpc.Node, call func(rpc.ActivityClient) (T, error)) (responses []*memberResponse[T]) {
	conns := *n.conns.Load()
	var wg sync.WaitGroup
	for _, m := range members {
		i := slices.IndexFunc(conns, func(c *grpc.ClientConn) bool { return c.Target() == scheme+n.address(m) })
		if i < 0 || m.GetRemoved() {
			continue
		}
		r := &memberResponse[T]{node: m.GetId()}
		responses = append(responses, r)
		wg.Go(func() { r.value, r.err = call(rpc.NewActivityClient(conns[i])) })
	}
	wg.Wait()
	return responses
}
