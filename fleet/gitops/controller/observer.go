package controller

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/barrage-im/barrage/fleet/gitops/rollout"
	"github.com/barrage-im/barrage/fleet/gitops/spec"
)

// observer reads the state of a fleet file's clusters. It evaluates the clusters that a
// rollout has moved by the metrics of their edges.
type observer struct {
	fleet      *spec.Fleet
	kubeconfig string
	canary     messageCheck       // nil: no wave wants one
	windows    map[string]*window // by cluster

	rows []ClusterStatus // result of the last reading
}

// messageCheck is what an observer needs of a canary.Canary.
type messageCheck interface {
	Account(region string, since time.Time) (known bool, figures string, broken []string)
	Close()
}

func (o Options) observer(ctx context.Context, f *spec.Fleet) (*observer, error) {
	obs := &observer{fleet: f, kubeconfig: o.Kubeconfig, windows: map[string]*window{}}
	canary, err := o.Canary.start(ctx, f)
	// A nil pointer must not be stored, because the interface would then not be nil.
	if canary != nil {
		obs.canary = canary
	}
	return obs, err
}

func (obs *observer) close() {
	if obs.canary != nil {
		obs.canary.Close()
	}
}

// window is the period for which a cluster is evaluated. It begins when the cluster
// first runs what the rollout moved it to. Later its beginning moves forward and
// stays between one and two times windowSpan behind, so that an hour without errors
// cannot hide a minute with errors.
type window struct {
	commit    string          // the commit that moved the cluster
	opened    time.Time       // of the first evaluation; it serves as the beginning until counters have been read
	from      counterSnapshot // the counters at the beginning of the window
	next      counterSnapshot // the counters that will become the beginning when the window moves
	disturbed bool            // a cluster was being updated during the window, so it has to start again
}

// counterSnapshot has the counters of all edges at one time.
type counterSnapshot struct {
	at    time.Time
	edges map[string]rollout.Sample
}

const windowSpan = 10 * time.Minute

// observe returns the state of each cluster, by name. moved are the waves whose new files the rollout has
// committed so far. Only their clusters are evaluated against a gate.
func (obs *observer) observe(ctx context.Context, moved []rollout.Moved) map[string]rollout.Observation {
	rows := ReadClusters(ctx, obs.fleet, obs.kubeconfig)
	obs.rows = rows

	// moveIndex returns the index of a cluster's wave in moved, or -1. r.Wave counts from 1, but Has counts from 0.
	moveIndex := func(r ClusterStatus) int {
		return slices.IndexFunc(moved, func(m rollout.Moved) bool { return m.Has(r.Wave-1, r.Cluster) })
	}
	anyClusterUpdating := slices.ContainsFunc(rows, func(r ClusterStatus) bool {
		index := moveIndex(r)
		return index >= 0 && moved[index].Unsettled(r.Cluster, r.Parts) != ""
	})

	var group sync.WaitGroup
	gates := make([]rollout.Gate, len(rows))
	for i, r := range rows {
		index := moveIndex(r)
		if index < 0 || !r.Known {
			continue
		}

		w := obs.windows[r.Cluster]
		if w == nil || w.commit != moved[index].Commit {
			if moved[index].Unsettled(r.Cluster, r.Parts) != "" {
				continue // while pods are being replaced, errors of clients say nothing about the version
			}
			w = &window{commit: moved[index].Commit}
			obs.windows[r.Cluster] = w
		}

		gate := obs.fleet.Waves[r.Wave-1].Gate
		switch {
		case anyClusterUpdating:
			// A room's leader can be in any region. While one cluster is updated,
			// leaders change and publishes wait for a moment in all regions. So
			// latency is not evaluated now, and a new window begins afterwards.
			gate.Latency = 0
			w.disturbed = true
		case w.disturbed:
			*w = window{commit: w.commit}
		}
		group.Go(func() { gates[i] = obs.evaluate(ctx, r.Region, r.Cluster, gate, w) })
	}
	group.Wait()

	seen := map[string]rollout.Observation{}
	for i, r := range rows {
		// A cluster that is blocked cannot show whether the version works there.
		seen[r.Cluster] = rollout.Observation{Known: r.Known && r.Held == "", Why: cmp.Or(r.Why, r.Held), Parts: r.Parts, Gate: gates[i]}
	}
	return seen
}

// evaluate evaluates a cluster by its service's metrics and by the canary, from the beginning
// of the window until now.
func (obs *observer) evaluate(ctx context.Context, region, cluster string, gate spec.Gate, w *window) rollout.Gate {
	w.opened = cmp.Or(w.opened, time.Now())
	g := obs.evaluateMetrics(ctx, cluster, gate, w)
	if !gate.Canary || obs.canary == nil {
		return g
	}

	since := cmp.Or(w.from.at, w.opened)
	known, figures, broken := obs.canary.Account(region, since)
	return combine(g, rollout.Gate{Known: known, Broken: broken, Figures: figures}, time.Since(since))
}

// evaluateMetrics reads the counters of the edges, and moves the window.
func (obs *observer) evaluateMetrics(ctx context.Context, cluster string, gate spec.Gate, w *window) rollout.Gate {
	now := counterSnapshot{at: time.Now()}
	bounds := rollout.Bounds{Errors: gate.Errors, Latency: gate.Latency, Reconnects: gate.Reconnects}
	var err error
	now.edges, err = obs.readCounters(ctx, cluster)
	if err != nil && bounds != (rollout.Bounds{}) { // without bounds, the right to read edges is optional
		return rollout.Gate{Figures: err.Error()}
	}

	switch {
	case w.from.at.IsZero():
		w.from = now
		w.next = now
	case now.at.Sub(w.next.at) > windowSpan:
		w.from = w.next
		w.next = now
	}

	g := rollout.Evaluate(bounds, w.from.edges, now.edges, now.at.Sub(w.from.at))
	if err != nil && g.Known {
		g.Figures = "the edges' connection to core was not checked: " + err.Error()
	}
	return g
}

// canaryWait is how long we wait for the canary's verdict before reporting that the metrics
// have broken a bound. The canary needs 15 seconds, unless it cannot connect.
const canaryWait = time.Minute

// combine joins the results of the metrics and of the canary. window is how long they have been measured.
// Success needs both results. A failure of the canary counts at once, and one of the metrics alone after canaryWait.
func combine(metrics, canary rollout.Gate, window time.Duration) rollout.Gate {
	if metrics.Figures != "" {
		canary.Figures = metrics.Figures + "; " + canary.Figures
	}

	bothKnown := metrics.Known && canary.Known
	canaryFailed := len(canary.Broken) > 0
	metricsFailed := len(metrics.Broken) > 0 && window >= canaryWait
	return rollout.Gate{
		Known:   bothKnown || canaryFailed || metricsFailed,
		Broken:  slices.Concat(metrics.Broken, canary.Broken),
		Figures: canary.Figures,
	}
}

func (obs *observer) readCounters(ctx context.Context, cluster string) (map[string]rollout.Sample, error) {
	api, err := OpenCluster(obs.fleet, obs.kubeconfig, cluster)
	if err != nil {
		return nil, err
	}
	return api.Samples(ctx, spec.OpsPort)
}
