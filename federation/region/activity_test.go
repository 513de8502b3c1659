package region_test

import (
	"encoding/json"
	"errors"
	"strings"
	"testing"

	"github.com/barrage-im/barrage/federation/region"
	"github.com/barrage-im/barrage/protocol/cluster/problem"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// A scene is a region ap with one core node and one edge, beside a healthy region eu.
type scene struct {
	state     *rpc.ControlState
	responses []*rpc.NodeStatus
	nodes     map[string]region.Reading
	report    *rpc.EdgeActivity
	lost      error
}

func TestHealthAndFiguresOfARegion(t *testing.T) {
	const figures, none = `"edges":1,"clients":2,"published_per_s":10,`, `"edges":0,"clients":null,"published_per_s":null,"delivered_per_s":null,"errors_per_s":null,`
	offline := func(s *scene) { s.responses, s.nodes["c-ap"] = s.responses[:1], region.Reading{} }
	for name, c := range map[string]struct {
		change         func(*scene)
		health, wanted string
	}{
		"latency":         {func(*scene) {}, region.Healthy, `"latency_p50_ms":15,"latency_p99_ms":175`},
		"no publishes":    {func(s *scene) { s.report.Latency = nil }, region.Healthy, `"refused_per_s":0,"latency_p50_ms":null`},
		"off the network": {offline, region.Down, none},
		"partitioned with this process": {func(s *scene) {
			s.responses, s.nodes["c-ap"].Figures.Problem = s.responses[:1], "no leader"
		}, region.Down, none},
		"one link is cut": {func(s *scene) { s.responses = s.responses[:1] }, region.Degraded, figures},
		"its edge uses another node": {func(s *scene) {
			offline(s)
			s.nodes["c-eu"].Figures.Edges = []*rpc.EdgeActivity{s.report}
		}, region.Degraded, figures},
		"two nodes know the edge": {func(s *scene) {
			s.nodes["c-eu"].Figures.Edges = []*rpc.EdgeActivity{{Incarnation: 1, Region: "ap", Clients: 50, AgeMs: 3000}}
		}, region.Healthy, figures},
		"a silent edge": {func(s *scene) { s.nodes["c-ap"].Figures.Edges = nil }, region.Degraded, `["edge e-ap does not report"],` + none},
		"an older edge": {func(s *scene) { s.nodes["c-ap"].Figures.Edges, s.state.Edges[0].Level = nil, 0 }, region.Unknown, `upgraded"],` + none},
		"an older node": {func(s *scene) { s.nodes["c-ap"] = region.Reading{Old: true} }, region.Unknown, none},
		"a symptom":     {func(s *scene) { s.report.Experience.Symptoms = []string{"failing"} }, region.Degraded, figures},
		"no verdict":    {func(s *scene) { s.report.Experience = nil }, region.Unknown, figures},
		"core is lost":  {func(s *scene) { s.lost = errors.New("no answer") }, region.Unknown, none},
	} {
		s := &scene{report: &rpc.EdgeActivity{
			Incarnation: 1, Name: "e-ap", Region: "ap", Clients: 2, PublishedPerS: 10, Experience: &rpc.Experience{},
			Latency: []*rpc.LatencyBucket{{FromMs: 100, ToMs: 200, Count: 4}, {FromMs: 10, ToMs: 19.6, Count: 96}},
		}}
		s.state = &rpc.ControlState{
			Nodes: []*rpc.Node{{Id: "c-eu", Region: "eu"}, {Id: "c-ap", Region: "ap"}},
			Edges: []*rpc.Edge{{Incarnation: 1, Name: "e-ap", Region: "ap", Sessions: 2, Level: rpc.LevelSettings}},
		}
		s.responses = []*rpc.NodeStatus{{Node: s.state.Nodes[0]}, {Node: s.state.Nodes[1]}}
		s.nodes = map[string]region.Reading{"c-eu": {Figures: &rpc.NodeActivity{}}, "c-ap": {Figures: &rpc.NodeActivity{Edges: []*rpc.EdgeActivity{s.report}}}}
		c.change(s)
		ap := region.NewView(s.state, s.responses).Activity(s.state, s.nodes, s.lost).Regions[0]
		if text, _ := json.Marshal(ap); ap.Health != c.health || !strings.Contains(string(text), c.wanted) {
			t.Errorf("%s: got %s, want %s and %s", name, text, c.health, c.wanted)
		}
	}
}

func TestProblemDegradesOnlyItsRegion(t *testing.T) {
	a := region.Activity{Regions: []region.RegionActivity{{Name: "ap", Health: region.Healthy}, {Name: "eu", Health: region.Healthy}}}
	a.AddProblems([]problem.Item{{Cause: "no backup"}, {Region: "eu", Source: "edge e", Cause: "no word list"}})
	for i, want := range []string{"healthy: no backup", "degraded: no backup, edge e: no word list"} {
		if got := a.Regions[i].Health + ": " + strings.Join(a.Regions[i].Problems, ", "); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
