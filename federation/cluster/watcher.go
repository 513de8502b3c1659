package cluster

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/barrage-im/barrage/federation/region"
	"github.com/barrage-im/barrage/federation/service"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/rpc/operator"
)

const (
	// pollInterval is the time between two readings of the status. Each of them queries
	// every core node once.
	pollInterval = 2 * time.Second
	// pollTimeout limits one reading. It is long enough to try several nodes.
	pollTimeout = 15 * time.Second
	// changeTimeout limits a change that this process makes by itself.
	changeTimeout = 10 * time.Second
)

// Status is what is known of the cluster.
type Status struct {
	View  *region.View // nil: nothing is known yet
	State *rpc.ControlState
	At    time.Time // when core reported it
	Err   error     // why there is no newer status; nil if this is the newest

	Response *rpc.ClusterStatusResponse // all that core reported; nil if Err is set

	began time.Time // when the reading of this status began
}

// Watcher keeps the newest status of the cluster. It marks a draining region as
// drained when no clients and leaders are left in it.
type Watcher struct {
	// Set by NewWatcher, never changed.
	nodes *Nodes
	core  rpc.OperatorClient
	log   *slog.Logger
	ready func(error) // called after every reading
	polls *prometheus.CounterVec

	lock   chan struct{} // cap 1: only one reading at a time, so that an older status never replaces a newer one
	latest atomic.Pointer[Status]

	activity lastActivity
}

// errNotAskedYet is the state before the first reading.
var errNotAskedYet = errors.New("no core node has been asked yet")

// NewWatcher makes a watcher; Run starts it.
func NewWatcher(nodes *Nodes, ready func(error), log *slog.Logger, registry prometheus.Registerer) *Watcher {
	w := &Watcher{
		nodes: nodes, core: rpc.NewOperatorClient(nodes), log: log, ready: ready, lock: make(chan struct{}, 1),
		polls: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "barrage_federation_looks_total", Help: "Requests to core for the cluster's status, by outcome: ok or failed.",
		}, []string{"outcome"}),
	}
	// Create both series at zero, because Prometheus does not count a series' first value as an increase.
	for _, outcome := range []string{"ok", "failed"} {
		w.polls.WithLabelValues(outcome)
	}
	registry.MustRegister(w.polls)
	w.latest.Store(&Status{Err: errNotAskedYet})
	ready(errNotAskedYet)
	return w
}

// Latest returns the last known status. Its Err is set if a newer one could not be
// read.
func (w *Watcher) Latest() Status { return *w.latest.Load() }

// Run reads the status every two seconds until ctx ends.
func (w *Watcher) Run(ctx context.Context) error {
	tick := time.NewTicker(pollInterval)
	defer tick.Stop()
	for {
		if s := w.Refresh(ctx); s.Err == nil {
			w.markDrained(ctx, s)
		}
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
		}
	}
}

// Refresh reads the status from core now. Callers that wait for the lock at the
// same time share the next reading.
func (w *Watcher) Refresh(ctx context.Context) Status {
	requested := time.Now()
	select {
	case w.lock <- struct{}{}:
		defer func() { <-w.lock }()
	case <-ctx.Done():
		s := w.Latest()
		s.Err = errors.New("core did not answer in time")
		return s
	}

	// A reading that began while this call waited is new enough.
	previous := w.Latest()
	if previous.began.After(requested) {
		return previous
	}

	next := Status{began: time.Now()}
	ctx, cancel := context.WithTimeout(ctx, pollTimeout)
	defer cancel()
	response, err := w.core.ClusterStatus(ctx, &rpc.StatusRequest{})
	response = w.nodes.preferSource(ctx, response)
	if state := response.GetState(); state.GetCluster() != "" {
		// Check the cluster's id here, because core nodes of older releases also answer calls meant for another cluster.
		if err = w.nodes.pin.Accept(state.GetCluster(), state.GetRenewedFrom()); err != nil {
			w.nodes.Skip()
		}
	}

	switch {
	case errors.Is(ctx.Err(), context.Canceled): // the caller has gone away, which says nothing about core
		return previous
	case err != nil:
		next.View = previous.View
		next.State = previous.State
		next.At = previous.At
		next.Err = fmt.Errorf("no core node answers: %s", rpc.Detail(err))
		w.polls.WithLabelValues("failed").Inc()
		if previous.Err == nil || errors.Is(previous.Err, errNotAskedYet) {
			w.log.Warn("core cannot be reached; still using the last known cluster state", "error", next.Err)
		}
	default:
		next.View = region.NewView(response.GetState(), response.GetNodes())
		next.State = response.GetState()
		next.At = time.Now().UTC()
		next.Response = response
		w.polls.WithLabelValues("ok").Inc()

		if members := response.GetState().GetNodes(); len(members) > 0 {
			w.nodes.follow(members)
		}
		if previous.Err != nil {
			w.log.Info("core can be reached again", "cluster", response.GetState().GetCluster())
		}
		if len(response.GetUnreachable()) >= len(response.GetNodes()) || missesRemoval(response) || w.missesLeader(ctx, response) {
			w.nodes.Skip() // this node may be the one that is partitioned, removed or stopped
		}
	}
	w.latest.Store(&next)

	// With an old status the process stays ready. It can still return endpoints, and clients
	// need them most while core cannot be reached.
	if next.View != nil {
		w.ready(nil)
	} else {
		w.ready(next.Err)
	}
	return next
}

// missesRemoval reports whether the state has a member that another node knows as removed. A
// removed node receives no more changes, but keeps responding until it is stopped.
func missesRemoval(st *rpc.ClusterStatusResponse) bool {
	return slices.ContainsFunc(st.GetState().GetNodes(), func(n *rpc.Node) bool {
		return !n.GetRemoved() && slices.ContainsFunc(st.GetNodes(), func(other *rpc.NodeStatus) bool { return slices.Contains(other.GetRemoved(), n.GetId()) })
	})
}

// missesLeader reports whether the node in use knows no leader of control, although another one does.
func (w *Watcher) missesLeader(ctx context.Context, st *rpc.ClusterStatusResponse) bool {
	if !slices.ContainsFunc(st.GetNodes(), operator.LacksLeader) || !slices.ContainsFunc(st.GetNodes(), operator.HasLeader) {
		return false
	}

	// The status does not say which of its nodes has sent it.
	node, err := w.core.GetNode(ctx, &rpc.StatusRequest{})
	return err == nil && operator.LacksLeader(node)
}

// markDrained marks regions without clients and leaders as drained. Every federation
// process tries it. The first one succeeds; for the others the region is no longer
// draining.
func (w *Watcher) markDrained(ctx context.Context, s Status) {
	for _, r := range s.View.Regions {
		if !r.Emptied {
			continue
		}
		emptied, err := service.FindRegion(s.View, s.State, r.Name)
		if err == nil {
			ctx, cancel := context.WithTimeout(ctx, changeTimeout)
			_, err = emptied.MarkDrained(ctx, w.core)
			cancel()
		}

		refusal, refused := errors.AsType[*protocol.Error](err)
		switch {
		case err == nil:
			w.log.Info("a region is drained", "region", r.Name)
		case !refused:
			w.log.Warn("could not mark an empty region as drained; retrying", "region", r.Name, "error", err)
		case refusal.Code != protocol.EpochChanged: // EpochChanged only means that somebody else changed the region first
			w.log.Warn("core refused to mark an empty region as drained", "region", r.Name, "code", refusal.Code.Name(), "reason", refusal.Message)
		}
	}
}
