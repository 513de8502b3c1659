package e2e

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/barrage-im/barrage/fleet/test/rig"
	"github.com/barrage-im/barrage/protocol/history"
	"github.com/barrage-im/barrage/protocol/testkit/need"
)

// A faultScript is the minimal sequence of faults that exposes a bug. Publishers are running
// before and after it.
type faultScript struct {
	name string
	load rig.LoadOptions
	run  func(*testing.T, *rig.Load, []*witness)
}

var (
	steady      = faultScript{"steady load", rig.LoadOptions{Rooms: 1, PerRoom: 6, Interval: 10 * time.Millisecond}, untroubled}
	disconnects = faultScript{"cut connections", rig.LoadOptions{Rooms: 1, PerRoom: 6, Interval: 10 * time.Millisecond}, dropConnections}
	restart     = faultScript{"restart of all cores", rig.LoadOptions{Rooms: 4, PerRoom: 2, Interval: 20 * time.Millisecond}, restartCores}
	isolated    = faultScript{"leader isolated and lost", rig.LoadOptions{Rooms: 8, PerRoom: 4, Interval: 40 * time.Millisecond}, loseIsolatedLeader}
)

// plantedBugs lists the bugs that can be enabled in a build with the tag plantedbugs. Each has
// a script that exposes it, and the guarantees that the checker must report as broken.
var plantedBugs = []struct {
	name   string // in BARRAGE_PLANT
	script faultScript
	breaks []history.Promise
}{
	{"ack-before-commit", isolated, []history.Promise{history.C4Lost}},
	{"forget-keys", restart, []history.Promise{history.C1a, history.C2Twice}},
	{"reuse-seq", restart, []history.Promise{history.C1b, history.C4Lost}},
	{"reorder-fanout", steady, []history.Promise{history.C2Hole}},
	{"lost-tail-on-resume", disconnects, []history.Promise{history.C2Hole}},
}

// This tests the checker itself. With the same binary and faults, it must pass if no bug is
// planted, and name the broken guarantee if one is.
func TestLongPlantedBugsAreCaught(t *testing.T) {
	need.Tier(t, need.Long)
	t.Run("none", func(t *testing.T) {
		t.Parallel()
		c := plantedCluster(t, "")
		for _, script := range []faultScript{steady, disconnects, isolated, restart} {
			t.Run(script.name, func(t *testing.T) {
				report, behind := script.play(t, c, rig.Timeout)
				if !report.OK() || len(behind) > 0 {
					t.Errorf("promises are broken without a planted bug; behind are %v\n%s", behind, report)
				}
			})
			c.Revive(t)
		}
	})
	for _, bug := range plantedBugs {
		t.Run(bug.name, func(t *testing.T) {
			if bug.script.name != isolated.name { // its bug shows only within 400 ms, so it runs alone
				t.Parallel()
			}
			report, _ := bug.script.play(t, plantedCluster(t, bug.name), catchUpTime)
			for _, promise := range bug.breaks {
				if report.Counts[promise] == 0 {
					t.Errorf("the checker does not see that %s is broken: %s", promise, report)
				}
			}
			for _, v := range report.Violations {
				if slices.Contains(bug.breaks, v.Promise) {
					t.Logf("such as %s", v)
					break
				}
			}
		})
	}
}

// The bugs of shards that move show only in a short moment or after several steps, which tests of core provoke. Each of
// these must pass in the same build without its bug.
func TestFullPlantedBugsOfGrowthAreCaught(t *testing.T) {
	need.Tier(t, need.Full)
	for _, bug := range []struct{ name, pkg, test, wantText string }{
		{"second-group", "core/replica", "TestBootstrapCoversOnlyInitialShards", "a group of its own"},
		{"forget-votes", "core/replica", "TestReplicaThatComesBackElectsNoStalePeer", "lacks an acknowledged entry was elected"},
		{"moved-looks-dropped", "core", "TestQuietRoomsStayAndAreDeliveredThroughSplits", "looks dropped"},
	} {
		t.Run(bug.name, func(t *testing.T) {
			run := func(plant string) (string, error) {
				cmd := exec.CommandContext(t.Context(), "go", "test", "-C", "../../..", "-vet=off", "-count=1", "-v", "-tags", "grpcnotrace,plantedbugs", "-run", "^"+bug.test+"$", "./"+bug.pkg)
				cmd.Env = append(os.Environ(), "BARRAGE_PLANT="+plant, need.TiersVariable+"=all")
				out, err := cmd.CombinedOutput()
				return string(out), err
			}
			if out, err := run(""); err != nil || !strings.Contains(out, "--- PASS: "+bug.test) {
				t.Fatalf("without the bug: %v\n%s", err, out)
			}
			if out, err := run(bug.name); err == nil || !strings.Contains(out, bug.wantText) {
				t.Errorf("%s does not say %q: %v\n%s", bug.test, bug.wantText, err, out)
			}
		})
	}
}

// catchUpTime is enough for readers to catch up with a few hundred messages. It is short
// because with some planted bugs they never do.
const catchUpTime = 3 * time.Second

// plantedCluster starts a cluster with a planted bug, or with none if plant is empty.
func plantedCluster(t *testing.T, plant string) *rig.Cluster {
	t.Helper()
	return rig.StartCluster(t, rig.ClusterOptions{Program: rig.Binary(t, "plantedbugs", "devonly"), Env: []string{"BARRAGE_PLANT=" + plant}})
}

// play runs the script under load. It returns the checker's result, and the readers that did
// not reach the end of the log within timeout.
func (s faultScript) play(t *testing.T, c *rig.Cluster, timeout time.Duration) (report *history.Report, behind []string) {
	t.Helper()
	o := s.load
	o.CatchUpTimeout = timeout
	o.Seed, o.Prefix = seed(t), strings.ReplaceAll(s.name, " ", "-")+"-"
	l := rig.StartLoad(t, c, o)
	witnesses := startWitnesses(t, l)
	l.Progress(t, 100)
	s.run(t, l, witnesses)
	l.Progress(t, 100)
	events := l.Complete(t)
	awaitWitnesses(l, events, witnesses)
	report = history.Check(l.History.Events())
	t.Logf("%d sent, %d acknowledged, %d delivered, %d gaps; broken: %v", report.Sends, report.Acks, report.Deliveries, report.Gaps, report.Counts)
	return report, l.Behind
}

// awaitWitnesses gives the witnesses time to reach the ends of the logs in events.
func awaitWitnesses(l *rig.Load, events []history.Event, witnesses []*witness) {
	last := logEnds(events)
	deadline := time.Now().Add(l.Options.CatchUpTimeout)
	for _, w := range witnesses {
		for w.seq.Load() < last[w.room] && time.Now().Before(deadline) {
			time.Sleep(20 * time.Millisecond) // real processes, real time
		}
		if at := w.seq.Load(); at < last[w.room] {
			l.Behind = append(l.Behind, fmt.Sprintf("%s (at %d of %d)", w.name, at, last[w.room]))
		}
		l.History.Add(history.Event{Kind: history.End, Client: w.name, Room: w.room})
	}
}

func untroubled(t *testing.T, l *rig.Load, _ []*witness) { l.Progress(t, 500) }

// dropConnections breaks everybody's connection while messages flow.
func dropConnections(t *testing.T, l *rig.Load, witnesses []*witness) {
	// If everybody is cut off at once, nobody publishes, and a resume has nothing to recover. So one witness first
	// misses messages alone. It does so twice in a row, because the planted bug spares every other resume.
	for range 2 {
		witnesses[0].miss(t, 50)
	}

	for range 5 {
		for _, w := range witnesses {
			w.disconnect()
		}
		for _, m := range l.Members {
			m.Client.Reconnect()
		}
		l.Progress(t, 50)
	}
}

// restartCores restarts all core nodes, and then sends acknowledged messages again. It first
// lets the nodes become idle and stops them cleanly, so that all replicas load the same state.
// Otherwise they would disagree about what a planted bug makes them lose, which would be a
// different bug.
func restartCores(t *testing.T, l *rig.Load, _ []*witness) {
	l.Pause(t)
	time.Sleep(500 * time.Millisecond) // for followers to learn of the last commits
	for _, p := range l.Cluster.Cores {
		p.Signal(syscall.SIGTERM)
	}
	for _, p := range l.Cluster.Cores {
		if !p.Wait(rig.Timeout) {
			t.Fatalf("%s does not stop; its last lines:\n%s", p.Name, p.Tail(20))
		}
	}
	l.Cluster.Revive(t)
	repeatAcknowledged(t, l, 5)
	l.Resume(t)
}

// repeatAcknowledged publishes the first messages of every member again, under their keys, like
// an application that has missed the acknowledgement.
func repeatAcknowledged(t *testing.T, l *rig.Load, each int) {
	t.Helper()
	acked := map[string]history.Event{}
	for _, e := range l.History.Events() {
		if e.Kind == history.Ack {
			acked[e.ID] = e
		}
	}
	ctx, cancel := context.WithTimeout(t.Context(), rig.Timeout)
	defer cancel()
	for _, m := range l.Members {
		for n := 1; n <= each; n++ {
			e, ok := acked[fmt.Sprintf("%s/%d", m.Name, n)]
			if !ok {
				continue
			}
			if err := m.Republish(ctx, e.ID); err != nil {
				t.Fatalf("%s publishes %s again: %v", m.Name, e.ID, err)
			}
		}
	}
}

// loseIsolatedLeader stops the other core nodes, so that the leader cannot commit, and kills
// the leader a moment later. Anything that it has acknowledged on its own is then lost. The
// first edge is attached to the leader, so only that edge can still propose.
func loseIsolatedLeader(t *testing.T, l *rig.Load, _ []*witness) {
	c := l.Cluster
	leader := c.Cores[1]
	c.MoveLeaders(t, leader)
	l.Progress(t, 100)
	for _, p := range c.Cores {
		if p != leader {
			p.Signal(syscall.SIGSTOP)
		}
	}
	time.Sleep(400 * time.Millisecond) // less than the lease of an isolated leader
	leader.Kill()
	for _, p := range c.Cores {
		if p != leader {
			p.Signal(syscall.SIGCONT)
		}
	}
}
