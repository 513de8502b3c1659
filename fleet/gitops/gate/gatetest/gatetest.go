// Package gatetest simulates the edges of a cluster, for tests of the gate.
package gatetest

import (
	"math"
	"strconv"
	"time"

	"github.com/barrage-im/barrage/fleet/gitops/gate"
	"github.com/barrage-im/barrage/protocol/cluster/experience"
	"github.com/barrage-im/barrage/protocol/cluster/problem"
)

// reportInterval is how often an edge judges its service.
const reportInterval = 2 * time.Second

// Edges stands for all edges of a cluster. A test sets the exported fields at any time.
type Edges struct {
	Users        int
	Old          bool // they do not measure the service, like those of 0.4.0
	Disconnected bool
	Drained      bool
	LockedOut    bool // they find that too many people fail to get in
	Unheard      bool // or to speak

	Problems   []problem.Item // that the cluster lists
	CrashEvery time.Duration  // 0: their containers do not restart
	ClockLag   time.Duration  // their clocks are this far behind
	OldEdges   bool           // those that a wave replaces are still stopping

	// Events per second.
	Accepted int // users' messages that are acknowledged at once
	Slow     int // those that take 2 s
	Failed   int
	Dropped  int // connections
	BadToken int // connections that are refused for their tokens
	Canary   int // the canary's messages
	BackEnd  int // messages of the server API, which the measure of service counts as one sender's

	generation int
	restarts   int
	sinceCrash time.Duration
	ranFor     time.Duration // before the last restart
	process
}

// process is what the current edge has counted.
type process struct {
	uptime   time.Duration
	counts   experience.Counts
	canary   uint64
	backEnd  uint64 // without those that counts has
	dropped  int
	badToken int
	requests int
	judge    experience.Judge

	symptoms []experience.Symptom
}

// Advance lets time pass, in whole seconds.
func (e *Edges) Advance(duration time.Duration) {
	for range duration / time.Second {
		e.sinceCrash += time.Second
		if e.CrashEvery > 0 && e.sinceCrash >= e.CrashEvery {
			e.Crash()
		}

		e.uptime += time.Second
		e.counts.Acks[0] += uint64(e.Accepted)
		e.counts.Acks[experience.Bucket(2*time.Second)] += uint64(e.Slow)
		e.counts.Failed += uint64(e.Failed)
		e.canary += uint64(e.Canary)
		e.requests += e.BackEnd
		e.backEnd += uint64(e.BackEnd)
		if e.BackEnd > 0 && e.uptime%reportInterval == 0 {
			e.backEnd--
			e.counts.Acks[0]++
		}
		e.dropped += e.Dropped
		e.badToken += e.BadToken
		if e.Old || e.uptime%reportInterval != 0 {
			continue
		}

		e.symptoms = nil
		sample := experience.Sample{At: time.Time{}.Add(e.uptime), Counts: e.counts, Users: e.Users, Stalled: e.Disconnected}
		sample.Connecting.TooMany = e.LockedOut
		sample.Speaking.TooMany = e.Unheard
		for _, name := range e.judge.Observe(sample).GetSymptoms() {
			e.symptoms = append(e.symptoms, experience.Symptom(name))
		}
	}
}

// Replace starts new edges, to which all users reconnect.
func (e *Edges) Replace() {
	e.generation++
	e.restarts = 0
	e.start()
}

// Crash lets Kubernetes restart the container.
func (e *Edges) Crash() {
	e.restarts++
	e.ranFor = e.sinceCrash
	e.start()
}

func (e *Edges) start() {
	e.sinceCrash = 0
	e.process = process{}
	e.counts.Connects = uint64(e.Users)
}

// Read does what observe.Cluster.ReadHealth would.
func (e *Edges) Read(now time.Time, reading *gate.Reading) {
	reading.Edges = e.samples()
	reading.OldEdges = e.OldEdges
	if !e.Old {
		reading.Problems = append([]problem.Item{}, e.Problems...)
	}

	restarts := gate.Restarts{Part: "edge", Count: e.restarts}
	if e.restarts > 0 {
		restarts.Last = now.Add(-e.sinceCrash)
		restarts.RanFor = e.ranFor
		restarts.Reason = "OOMKilled"
	}
	reading.Restarts = map[string]gate.Restarts{strconv.Itoa(e.generation): restarts}
}

func (e *Edges) samples() map[string]gate.Sample {
	all := e.counts
	all.Acks[0] += e.canary + e.backEnd

	sample := gate.Sample{
		Uptime:       max(e.uptime+e.ClockLag, time.Second),
		Disconnected: e.Disconnected,
		Drained:      e.Drained,
		Connections:  float64(e.Users),
		Dropped:      float64(e.dropped),
		Counts:       all,
		Publishes:    messages(all),
		Requests:     float64(e.requests),
		Refused:      float64(e.badToken),
	}
	if e.Canary > 0 {
		sample.Connections += 2
	}
	if !e.Old {
		sample.Service = &gate.Service{Users: float64(e.Users), Symptoms: e.symptoms, Messages: messages(e.counts)}
	}
	return map[string]gate.Sample{strconv.Itoa(e.generation): sample}
}

func messages(counts experience.Counts) gate.Messages {
	within, accepted := counts.Acks.Cumulative()
	m := gate.Messages{Accepted: float64(accepted), Failed: float64(counts.Failed)}
	for _, upTo := range []float64{0.01, 1, 2} {
		m.Latency = append(m.Latency, gate.Bucket{UpTo: upTo, Count: float64(within[upTo])})
	}
	m.Latency = append(m.Latency, gate.Bucket{UpTo: math.Inf(1), Count: m.Accepted})
	return m
}
