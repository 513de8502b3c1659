package controller

import (
	"strconv"
	"sync"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/barrage-im/barrage/fleet/gitops/rollout"
)

// Metrics exports the last known status of the fleet to Prometheus.
type Metrics struct {
	mu sync.Mutex // guards the fields below
	State
}

// State is what a watcher knows after a step.
type State struct {
	Clusters []ClusterStatus
	Newest   *rollout.Record // nil: there was no rollout
	Paused   bool
	Stuck    bool // a rollout or rollback makes no progress
	Rejected bool // the fleet file in Git is not rolled out

	Waits   string // what the step waits for
	Problem error  // why it has failed
	Source  string // the newest known commit of the source branch
}

func (m *Metrics) show(s State) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.State = s
}

func fleetGauge(name, help string, labels ...string) *prometheus.Desc {
	return prometheus.NewDesc("barrage_fleet_"+name, help, labels, nil)
}

var (
	gaugeKnown    = fleetGauge("cluster_known", "1 when the cluster could be read.", "region", "cluster")
	gaugeVersion  = fleetGauge("cluster_info", "Always 1; what the cluster should run, and what Flux has applied there.", "region", "cluster", "wave", "desired", "applied")
	gaugeRuns     = fleetGauge("cluster_as_described", "1 when every workload has the described image.", "region", "cluster")
	gaugeParts    = fleetGauge("parts", "Parts that Flux applies.", "region", "cluster")
	gaugeReady    = fleetGauge("parts_ready", "Parts that are applied and ready.", "region", "cluster")
	gaugeWanted   = fleetGauge("replicas", "Pods that a workload should have.", "region", "cluster", "workload")
	gaugeReplicas = fleetGauge("replicas_ready", "Pods of a workload that are ready.", "region", "cluster", "workload")
	gaugeWaves    = fleetGauge("rollout_waves", "Waves of the newest rollout.")
	gaugeMoved    = fleetGauge("rollout_waves_moved", "Waves that the newest rollout has moved.")
	gaugeState    = fleetGauge("rollout_state", "1 for the state of the newest rollout.", "state")
	gaugePaused   = fleetGauge("rollouts_paused", "1 while rollouts are paused.")
	gaugeStuck    = fleetGauge("rollout_stuck", "1 while a rollout or rollback has made no progress for longer than a wave and two soaks.")
	gaugeRejected = fleetGauge("rollout_rejected", "1 while the fleet file in Git is unreadable, invalid, unsigned or refused, or has failed.")
)

// Describe sends nothing, because the labels depend on the fleet file.
func (m *Metrics) Describe(chan<- *prometheus.Desc) {}

// Collect is called by scrapes.
func (m *Metrics) Collect(out chan<- prometheus.Metric) {
	m.mu.Lock()
	defer m.mu.Unlock()

	put := func(d *prometheus.Desc, v float64, labels ...string) {
		out <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, v, labels...)
	}

	for _, r := range m.Clusters {
		put(gaugeKnown, boolValue(r.Known), r.Region, r.Cluster)
		if !r.Known {
			continue // the last known values may be wrong by now
		}

		put(gaugeVersion, 1, r.Region, r.Cluster, strconv.Itoa(r.Wave), r.Desired, r.Revision())
		put(gaugeRuns, boolValue(r.AsDescribed()), r.Region, r.Cluster)
		put(gaugeParts, float64(len(r.Parts)), r.Region, r.Cluster)
		put(gaugeReady, float64(r.ReadyParts()), r.Region, r.Cluster)
		for name, p := range r.Replicas {
			put(gaugeWanted, float64(p.Wanted), r.Region, r.Cluster, name)
			put(gaugeReplicas, float64(p.Ready), r.Region, r.Cluster, name)
		}
	}

	put(gaugePaused, boolValue(m.Paused))
	put(gaugeStuck, boolValue(m.Stuck))
	put(gaugeRejected, boolValue(m.Rejected))

	newest := m.Newest
	if newest == nil {
		return
	}
	put(gaugeWaves, float64(newest.Waves))
	put(gaugeMoved, float64(len(newest.WaveTimes())))
	for _, state := range []string{UnderWay, Done, RollingBack, RolledBack} {
		put(gaugeState, boolValue(state == Outcome(newest)), state)
	}
}

func boolValue(condition bool) float64 {
	if condition {
		return 1
	}
	return 0
}
