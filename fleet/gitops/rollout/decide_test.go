package rollout

import (
	"slices"
	"strings"
	"testing"
	"time"
)

var (
	start = time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)
	plan  = Plan{Timeout: 5 * time.Minute, Waves: []Wave{
		{Clusters: []string{"eu-1"}, Soak: 10 * time.Minute}, {Clusters: []string{"us-1", "us-2"}}, {Clusters: []string{"ap-1"}},
	}}
)

func waveMovedAt(i int, at time.Duration) Moved {
	commit := string(rune('a' + i))
	return Moved{Wave: i, Commit: commit, At: start.Add(at), Revisions: []string{"main@sha1:" + commit, "main@sha1:later"}}
}

// readyAt is a cluster whose parts are all ready at a revision.
func readyAt(revision string) Observation {
	p := Part{Applied: revision, Attempted: revision, Generation: 3, Observed: 3, Ready: true}
	core, edge := p, p
	core.Name, edge.Name = "barrage-core", "barrage-edge"
	return Observation{Known: true, Parts: []Part{core, edge}, Gate: Gate{Known: true}}
}

func everywhere(o Observation) map[string]Observation {
	return map[string]Observation{"eu-1": o, "us-1": o, "us-2": o, "ap-1": o}
}

// oldExcept is a fleet in which one cluster differs, and the others have the old revision.
func oldExcept(cluster string, o Observation) map[string]Observation {
	seen := everywhere(readyAt("main@sha1:old"))
	seen[cluster] = o
	return seen
}

func change(o Observation, f func(o *Observation)) Observation {
	o.Parts = slices.Clone(o.Parts)
	f(&o)
	return o
}

func TestDecide(t *testing.T) {
	const notHealthy = -1

	good := readyAt("main@sha1:a")
	again := change(good, func(o *Observation) { o.Parts[1].Ready, o.Parts[1].Message = false, "in progress" })
	for name, c := range map[string]struct {
		moved     []Moved
		seen      map[string]Observation
		healthyAt time.Duration // when the wave became healthy, after the start
		now       time.Duration
		want      Kind
		wantWave  int
		wantText  string
	}{
		"nothing has been moved": {
			seen:      everywhere(readyAt("main@sha1:old")),
			healthyAt: notHealthy,
			now:       0,
			want:      Move,
			wantWave:  0,
			wantText:  "eu-1",
		},
		"the canary is not seen": {
			seen:      oldExcept("eu-1", Observation{Why: "no route"}),
			healthyAt: notHealthy,
			now:       0,
			want:      Wait,
			wantWave:  0,
			wantText:  "unknown: no route",
		},
		"the canary is suspended": {
			seen:      oldExcept("eu-1", change(good, func(o *Observation) { o.Parts[1].Suspended = true })),
			healthyAt: notHealthy,
			now:       0,
			want:      Wait,
			wantWave:  0,
			wantText:  "flux resume",
		},
		"not applied yet": {
			moved:     []Moved{waveMovedAt(0, 0)},
			seen:      everywhere(readyAt("main@sha1:old")),
			healthyAt: notHealthy,
			now:       time.Minute,
			want:      Wait,
			wantWave:  0,
			wantText:  "has applied main@sha1:old, not a",
		},
		"ready, but of an older revision": {
			moved:     []Moved{waveMovedAt(0, 0)},
			seen:      everywhere(readyAt("main@sha1:old")),
			healthyAt: notHealthy,
			now:       20 * time.Second,
			want:      Wait,
			wantWave:  0,
			wantText:  "not a",
		},
		"half of it": {
			moved:     []Moved{waveMovedAt(0, 0)},
			seen:      oldExcept("eu-1", change(good, func(o *Observation) { o.Parts[1].Applied = "main@sha1:old" })),
			healthyAt: notHealthy,
			now:       time.Minute,
			want:      Wait,
			wantWave:  0,
			wantText:  "barrage-edge has applied",
		},
		"the status is old": {
			moved:     []Moved{waveMovedAt(0, 0)},
			seen:      oldExcept("eu-1", change(good, func(o *Observation) { o.Parts[0].Observed = 2 })),
			healthyAt: notHealthy,
			now:       time.Minute,
			want:      Wait,
			wantWave:  0,
			wantText:  "older generation",
		},
		"no measurement": {
			moved:     []Moved{waveMovedAt(0, 0)},
			seen:      oldExcept("eu-1", change(good, func(o *Observation) { o.Gate.Known = false })),
			healthyAt: notHealthy,
			now:       time.Minute,
			want:      Wait,
			wantWave:  0,
			wantText:  "not enough measurements",
		},
		"well, not soaked": {
			moved:     []Moved{waveMovedAt(0, 0)},
			seen:      oldExcept("eu-1", good),
			healthyAt: notHealthy,
			now:       time.Minute,
			want:      Wait,
			wantWave:  0,
			wantText:  "soaking for another 10m0s, until 2026-01-02T03:15:05Z",
		},
		"almost": {
			moved:     []Moved{waveMovedAt(0, 0)},
			seen:      oldExcept("eu-1", good),
			healthyAt: time.Minute,
			now:       10*time.Minute + 59*time.Second,
			want:      Wait,
			wantWave:  0,
			wantText:  "until 2026-01-02T03:15:05Z",
		},
		"soaked": {
			moved:     []Moved{waveMovedAt(0, 0)},
			seen:      oldExcept("eu-1", good),
			healthyAt: time.Minute,
			now:       11 * time.Minute,
			want:      Move,
			wantWave:  1,
			wantText:  "us-1, us-2",
		},
		"well before its move counts for nothing": {
			moved:     []Moved{waveMovedAt(0, 10*time.Minute)},
			seen:      oldExcept("eu-1", good),
			healthyAt: time.Minute,
			now:       11 * time.Minute,
			want:      Wait,
			wantWave:  0,
			wantText:  "until 2026-01-02T03:25:05Z",
		},
		"a later commit that left it alone": {
			moved:     []Moved{waveMovedAt(0, 0)},
			seen:      oldExcept("eu-1", readyAt("main@sha1:later")),
			healthyAt: 0,
			now:       11 * time.Minute,
			want:      Move,
			wantWave:  1,
		},
		"the next is not seen": {
			moved:     []Moved{waveMovedAt(0, 0)},
			seen:      func() map[string]Observation { s := oldExcept("eu-1", good); delete(s, "us-2"); return s }(),
			healthyAt: 0,
			now:       11 * time.Minute,
			want:      Wait,
			wantWave:  1,
			wantText:  "us-2 is unknown",
		},
		"a health check failed": {
			moved: []Moved{waveMovedAt(0, 0)},
			seen: oldExcept("eu-1", change(good, func(o *Observation) {
				p := &o.Parts[1]
				p.Ready, p.Failed, p.Applied, p.Message = false, true, "main@sha1:old", "timeout"
			})),
			healthyAt: notHealthy,
			now:       time.Minute,
			want:      Revert,
			wantWave:  0,
			wantText:  "barrage-edge failed at main@sha1:a: timeout",
		},
		"a failure of the version before": {
			moved:     []Moved{waveMovedAt(0, 0)},
			seen:      oldExcept("eu-1", change(readyAt("main@sha1:old"), func(o *Observation) { o.Parts[1].Ready, o.Parts[1].Failed = false, true })),
			healthyAt: notHealthy,
			now:       time.Minute,
			want:      Wait,
			wantWave:  0,
		},
		"a failure seen in an old status": {
			moved:     []Moved{waveMovedAt(0, 0)},
			seen:      oldExcept("eu-1", change(good, func(o *Observation) { p := &o.Parts[1]; p.Ready, p.Failed, p.Observed = false, true, 2 })),
			healthyAt: notHealthy,
			now:       time.Minute,
			want:      Wait,
			wantWave:  0,
		},
		"it takes too long": {
			moved:     []Moved{waveMovedAt(0, 0)},
			seen:      everywhere(readyAt("main@sha1:old")),
			healthyAt: notHealthy,
			now:       5*time.Minute + time.Second,
			want:      Revert,
			wantWave:  0,
			wantText:  "not ready 5m1s after its move",
		},
		"unreachable is neither": {
			moved:     []Moved{waveMovedAt(0, 0)},
			seen:      oldExcept("eu-1", Observation{Why: "cut"}),
			healthyAt: notHealthy,
			now:       time.Hour,
			want:      Wait,
			wantWave:  0,
			wantText:  "eu-1 is unknown: cut",
		},
		"the service is not well": {
			moved:     []Moved{waveMovedAt(0, 0)},
			seen:      oldExcept("eu-1", change(good, func(o *Observation) { o.Gate.Broken = []string{"12 % of publishes are refused, 0.5 % at most"} })),
			healthyAt: time.Minute,
			now:       2 * time.Minute,
			want:      Revert,
			wantWave:  0,
			wantText:  "12 %",
		},
		"the service before the move was not": {
			moved:     []Moved{waveMovedAt(0, 0)},
			seen:      oldExcept("eu-1", change(readyAt("main@sha1:old"), func(o *Observation) { o.Gate.Broken = []string{"x"} })),
			healthyAt: notHealthy,
			now:       time.Minute,
			want:      Wait,
			wantWave:  0,
		},
		"the canary breaks in the second wave": {
			moved:     []Moved{waveMovedAt(0, 0), waveMovedAt(1, 11*time.Minute)},
			seen:      map[string]Observation{"eu-1": change(good, func(o *Observation) { o.Gate.Broken = []string{"leaks"} }), "us-1": readyAt("main@sha1:b"), "us-2": readyAt("main@sha1:b"), "ap-1": readyAt("main@sha1:old")},
			healthyAt: 0,
			now:       12 * time.Minute,
			want:      Revert,
			wantWave:  1,
			wantText:  "eu-1: leaks",
		},
		"half of a wave": {
			moved:     []Moved{waveMovedAt(0, 0), waveMovedAt(1, 11*time.Minute)},
			seen:      map[string]Observation{"eu-1": good, "us-1": readyAt("main@sha1:b"), "us-2": readyAt("main@sha1:old"), "ap-1": readyAt("main@sha1:old")},
			healthyAt: 0,
			now:       12 * time.Minute,
			want:      Wait,
			wantWave:  1,
			wantText:  "us-2",
		},
		"a wave without a soak": {
			moved:     []Moved{waveMovedAt(0, 0), waveMovedAt(1, 11*time.Minute)},
			seen:      map[string]Observation{"eu-1": good, "us-1": readyAt("main@sha1:b"), "us-2": readyAt("main@sha1:b"), "ap-1": readyAt("main@sha1:old")},
			healthyAt: notHealthy,
			now:       12 * time.Minute,
			want:      Move,
			wantWave:  2,
			wantText:  "ap-1",
		},
		"the canary is cut in the second wave": {
			moved:     []Moved{waveMovedAt(0, 0), waveMovedAt(1, 11*time.Minute)},
			seen:      map[string]Observation{"us-1": readyAt("main@sha1:b"), "us-2": readyAt("main@sha1:b"), "ap-1": readyAt("main@sha1:old")},
			healthyAt: 0,
			now:       12 * time.Minute,
			want:      Wait,
			wantWave:  0,
			wantText:  "eu-1 is unknown",
		},
		"everything has it": {
			moved:     []Moved{waveMovedAt(0, 0), waveMovedAt(1, 11*time.Minute), waveMovedAt(2, 12*time.Minute)},
			seen:      map[string]Observation{"eu-1": good, "us-1": readyAt("main@sha1:b"), "us-2": readyAt("main@sha1:b"), "ap-1": readyAt("main@sha1:c")},
			healthyAt: notHealthy,
			now:       13 * time.Minute,
			want:      Done,
			wantWave:  2,
		},
		"Flux looks at it again": {
			moved:     []Moved{waveMovedAt(0, 0)},
			seen:      oldExcept("eu-1", again),
			healthyAt: time.Minute,
			now:       6 * time.Minute,
			want:      Wait,
			wantWave:  0,
			wantText:  "barrage-edge is not ready: in progress",
		},
		"long after, for a later wave": {
			moved:     []Moved{waveMovedAt(0, 0), waveMovedAt(1, 11*time.Minute)},
			seen:      map[string]Observation{"eu-1": again, "us-1": readyAt("main@sha1:b"), "us-2": readyAt("main@sha1:b"), "ap-1": readyAt("main@sha1:old")},
			healthyAt: 0,
			now:       time.Hour,
			want:      Wait,
			wantWave:  0,
			wantText:  "in progress",
		},
		"free for a minute": {
			moved:     []Moved{waveMovedAt(0, 0)},
			seen:      oldExcept("eu-1", change(readyAt("main@sha1:old"), func(o *Observation) { o.UnsuspendedSince = start.Add(59 * time.Minute) })),
			healthyAt: notHealthy,
			now:       time.Hour,
			want:      Wait,
			wantWave:  0,
			wantText:  "has applied main@sha1:old",
		},
		"free for too long": {
			moved:     []Moved{waveMovedAt(0, 0)},
			seen:      oldExcept("eu-1", change(readyAt("main@sha1:old"), func(o *Observation) { o.UnsuspendedSince = start.Add(54 * time.Minute) })),
			healthyAt: notHealthy,
			now:       time.Hour,
			want:      Revert,
			wantWave:  0,
			wantText:  "not ready",
		},
		"suspended after its move": {
			moved:     []Moved{waveMovedAt(0, 0)},
			seen:      oldExcept("eu-1", change(good, func(o *Observation) { o.Parts[0].Suspended, o.Parts[0].Ready = true, false })),
			healthyAt: notHealthy,
			now:       time.Hour,
			want:      Wait,
			wantWave:  0,
			wantText:  "suspended by hand",
		},
		"no part at all": {
			moved:     []Moved{waveMovedAt(0, 0)},
			seen:      oldExcept("eu-1", Observation{Known: true, Gate: Gate{Known: true}}),
			healthyAt: notHealthy,
			now:       time.Minute,
			want:      Wait,
			wantWave:  0,
			wantText:  "no part yet",
		},
	} {
		well := time.Time{}
		if c.healthyAt != notHealthy {
			well = start.Add(c.healthyAt)
		}
		got := Decide(plan, c.moved, c.seen, well, start.Add(c.now))
		wantEqual(t, name+": action", got.Kind, c.want)
		wantEqual(t, name+": wave", got.Wave, c.wantWave)
		if !strings.Contains(got.Reason, c.wantText) {
			t.Errorf("%s: got the reason %q, want one with %q", name, got.Reason, c.wantText)
		}
		if (got.Kind == Revert) != (len(got.Evidence) > 0) {
			t.Errorf("%s: evidence %q", name, got.Evidence)
		}
	}
}

// Flux checks every part again every few minutes. This neither ends a soak nor
// restarts it. Any other problem restarts it.
func TestRepeatedCheckDoesNotRestartSoak(t *testing.T) {
	moved, well := []Moved{waveMovedAt(0, 0)}, start.Add(time.Minute)
	again := change(readyAt("main@sha1:a"), func(o *Observation) { o.Parts[0].Ready = false })
	if got := Decide(plan, moved, oldExcept("eu-1", again), well, start.Add(20*time.Minute)); got.Kind != Wait || !got.HealthySince.Equal(well) {
		t.Errorf("during a repeated check: %+v", got)
	}
	again.Parts[1].Applied = "main@sha1:old"
	if got := Decide(plan, moved, oldExcept("eu-1", again), well, start.Add(2*time.Minute)); got.Kind != Wait || !got.HealthySince.IsZero() {
		t.Errorf("another part is not applied: %+v", got)
	}
}

// Whatever the observations are, the next wave is moved only if every cluster of the
// previous waves is known, has applied exactly its revision and is ready.
func FuzzDecide(f *testing.F) {
	f.Add(uint64(0), uint8(0), uint16(0))
	f.Add(uint64(1<<40+12345), uint8(2), uint16(700))
	f.Fuzz(func(t *testing.T, bits uint64, n uint8, minutes uint16) {
		chance := func(of uint64) bool { b := bits%4 < of; bits = bits>>2 | bits<<62; return b }
		var moved []Moved
		for i := range int(n) % (len(plan.Waves) + 1) {
			moved = append(moved, waveMovedAt(i, time.Duration(i)*time.Minute))
		}
		seen := map[string]Observation{}
		for i, w := range plan.Waves {
			for _, c := range w.Clusters {
				o := readyAt("main@sha1:" + string(rune('a'+i)))
				if chance(2) {
					o = readyAt("main@sha1:old")
				}
				o.Known, o.Gate.Known = chance(3), chance(3)
				o.Parts[0].Ready = chance(3)
				o.Parts[1].Failed = chance(1)
				o.Parts[1].Suspended = chance(1)
				seen[c] = o
			}
		}
		now := start.Add(time.Duration(minutes) * time.Minute)
		got := Decide(plan, moved, seen, start, now)
		if got.Kind != Move && got.Kind != Done {
			return
		}
		for _, m := range moved {
			for _, c := range plan.Waves[m.Wave].Clusters {
				o := seen[c]
				ok := o.Known && o.Gate.Known
				for _, p := range o.Parts {
					ok = ok && p.Ready && !p.Suspended && p.Applied == m.Revisions[0]
				}
				if !ok {
					t.Fatalf("%s although %s is %+v", got.Kind, c, o)
				}
			}
		}
	})
}
