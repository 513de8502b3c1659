package drills

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"

	"github.com/barrage-im/barrage/federation/cluster"
	"github.com/barrage-im/barrage/federation/region"
	"github.com/barrage-im/barrage/federation/service"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// A fakeCluster has one drill, of 10 s. Each part returns after its own time.
type fakeCluster struct {
	rpc.OperatorClient
	begins  time.Time
	away    map[string]time.Duration
	reports []*rpc.DrillReport
}

func (f *fakeCluster) down(part string) bool {
	return time.Since(f.begins) >= 0 && time.Since(f.begins) < f.away[part]
}

func (f *fakeCluster) Latest() cluster.Status {
	s := cluster.Status{At: time.Now(), State: &rpc.ControlState{}, View: &region.View{
		Regions: []region.Region{{Name: "eu", Nodes: []region.Node{{ID: "c1", Reachable: !f.down("node")}}, Edges: []region.Edge{{}}}},
		Shards:  []region.Shard{{Leader: "c2"}},
	}}
	if time.Since(f.begins) >= 0 {
		s.State.Drill = &rpc.Drill{Id: 1, DayMs: f.begins.UnixMilli(), ForMs: 10_000}
	}
	if f.down("leader") {
		s.View.Shards[0].Leader = ""
	}
	if f.down("status") {
		s.Err = errors.New("no response")
	}
	return s
}

func (f *fakeCluster) Activity(context.Context) *region.Activity {
	if f.down("edge") {
		return &region.Activity{Regions: []region.RegionActivity{{Name: "eu", Health: region.Down}}}
	}

	health := region.Healthy
	if f.down("verdicts") { // as with an edge of an older release
		health = region.Unknown
	}
	return &region.Activity{Regions: []region.RegionActivity{{Name: "eu", Health: health}}, Edges: []region.EdgeActivity{{Region: "eu"}}}
}

func (f *fakeCluster) ReportDrill(_ context.Context, r *rpc.DrillReport, _ ...grpc.CallOption) (*rpc.ControlResult, error) {
	if f.down("leader") {
		return nil, errors.New("no leader")
	}
	f.reports = append(f.reports, r)
	return &rpc.ControlResult{}, nil
}

func (f *fakeCluster) watch(t *testing.T) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	(&Observer{Cluster: f, Core: f, Log: slog.New(slog.DiscardHandler)}).Run(ctx)
}

func TestObserverVerdicts(t *testing.T) {
	for _, c := range []struct {
		part          string
		away          time.Duration
		verdict, text string
	}{
		{"edge", 12 * time.Second, service.VerdictRecovered, "region eu is down"},
		{"node", 30 * time.Second, service.VerdictRecovered, "within 21s"},
		{"node", time.Hour, service.VerdictNotRecovered, "core node c1"},
		{"edge", time.Hour, service.VerdictNotRecovered, "no edge of region eu"},
		{"leader", 3 * time.Minute, service.VerdictNotRecovered, "1 shard has no leader"},
		{"verdicts", time.Hour, service.VerdictRecovered, "complete again"},
		{"status", 3 * time.Minute, service.VerdictUnknown, "could not read"},
	} {
		synctest.Test(t, func(t *testing.T) {
			f := &fakeCluster{begins: time.Now().Add(5 * time.Second), away: map[string]time.Duration{c.part: c.away}}
			f.watch(t)
			if len(f.reports) != 1 || f.reports[0].Verdict != c.verdict || !strings.Contains(f.reports[0].String(), c.text) {
				t.Errorf("%+v: got %v", c, f.reports)
			}
		})
	}
}

func TestObserverIgnoresDrillFromBeforeItsStart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := &fakeCluster{begins: time.Now().Add(-5 * time.Second)}
		f.watch(t)
		if len(f.reports) > 0 {
			t.Errorf("got %v", f.reports)
		}
	})
}
