package region_test

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/federation/cmd/region"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/ops"
	"github.com/barrage-im/barrage/protocol/ops/human"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/rpc/operator/operatortest"
	"github.com/barrage-im/barrage/protocol/testkit/need"
)

// fleet is a core node of a cluster with three regions. ap is marked as lost. A
// region that is being drained has fewer clients at each check.
type fleet struct {
	rpc.UnimplementedOperatorServer

	mu           sync.Mutex // guards the fields below
	state        *rpc.ControlState
	lead         string // node that leads the shards
	voters       []string
	polls        int  // number of checks since the drain began
	stuck        bool // clients in eu stay
	behind       int  // number of checks at which this node has not received the newest change yet
	marksDrained bool // another process marks eu as drained as soon as it is empty
	put          []*rpc.PutRegion
}

var noon = time.Date(2026, 11, 1, 12, 0, 0, 0, time.UTC)

func newFleet() *fleet {
	return &fleet{lead: "c-eu", voters: []string{"c-eu", "c-us"}, state: &rpc.ControlState{
		Nodes: []*rpc.Node{{Id: "c-eu", Region: "eu", Voter: true}, {Id: "c-us", Region: "us", Voter: true}, {Id: "old", Region: "mars", Removed: true}},
		Edges: []*rpc.Edge{
			{Incarnation: 1, Name: "e-eu-1", Region: "eu", Sessions: 4},
			{Incarnation: 2, Name: "e-eu-2", Region: "eu"},
			{Incarnation: 3, Name: "e-us", Region: "us", Sessions: 7},
		},
		Regions: []*rpc.Region{{Name: "ap", State: "lost", SinceMs: noon.UnixMilli(), Reason: "flood\x1b[2J"}},
	}}
}

func (f *fleet) ClusterStatus(context.Context, *rpc.StatusRequest) (*rpc.ClusterStatusResponse, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if len(f.put) > 0 && f.behind > 0 {
		f.behind--
		return proto.CloneOf(&rpc.ClusterStatusResponse{State: newFleet().state}), nil
	}
	if r := rpc.RegionOf(f.state, "eu"); r.GetState() == rpc.RegionDraining && !f.stuck {
		f.polls++
		switch f.polls {
		case 1: // the edges have not received the change yet
		case 2:
			f.state.Edges[0].Draining, f.state.Edges[1].Draining = true, true
		case 3:
			f.state.Edges[0].Sessions = 0
		default:
			f.lead = "c-us"
			if f.marksDrained {
				rpc.RegionOf(f.state, "eu").State = rpc.RegionDrained
			}
		}
	}
	shards := func(term uint64, leader string) []*rpc.ShardStatus {
		return []*rpc.ShardStatus{{Shard: 0, Term: term, Leader: leader, Voters: f.voters}, {Shard: 1, Term: term, Leader: leader, Voters: f.voters}}
	}
	return proto.CloneOf(&rpc.ClusterStatusResponse{State: f.state, Nodes: []*rpc.NodeStatus{
		{Node: f.state.Nodes[0], Shards: shards(1, "c-eu")}, // it has not received the next leader yet
		{Node: f.state.Nodes[1], Shards: shards(2, f.lead)},
	}}), nil
}

func (f *fleet) SetRegion(_ context.Context, r *rpc.PutRegion) (*rpc.ControlResult, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.put = append(f.put, r)
	if r.GetRegion().GetName() == "us" {
		return &rpc.ControlResult{Code: uint32(protocol.Forbidden), Message: "us is the last active region"}, nil
	}
	f.state.Regions = append(slices.DeleteFunc(f.state.Regions, func(o *rpc.Region) bool { return o.GetName() == r.GetRegion().GetName() }), r.GetRegion())
	return &rpc.ControlResult{}, nil
}

func TestMain(m *testing.M) {
	operatortest.WithoutContexts()
	m.Run()
}

func run(t *testing.T, flags []string, args ...string) (string, error) {
	t.Helper()
	var out, diagnostics bytes.Buffer
	err := region.Command().Run(t.Context(), append(args, flags...), &out, &diagnostics)
	return out.String(), err
}

// lines returns the printed lines, with single spaces.
func lines(out string) (list []string) {
	for line := range strings.Lines(out) {
		list = append(list, strings.Join(strings.Fields(line), " "))
	}
	return list
}

func TestRegionsAreShown(t *testing.T) {
	flags := operatortest.Serve(t, newFleet())
	out, err := run(t, flags, "list")
	want := []string{
		"REGION STATE SINCE NODES LEADS EDGES SESSIONS REASON",
		"ap lost " + human.Time(time.Date(2026, 11, 1, 12, 0, 0, 0, time.UTC)) + ` 0 0 0 0 flood\x1b[2J`,
		"eu active - 1 2 2 4 -",
		"us active - 1 0 1 7 -",
	}
	if err != nil || !slices.Equal(lines(out), want) {
		t.Errorf("list: %v\n%s", err, out)
	}
	out, err = run(t, flags, "show", "eu")
	want = []string{
		"region eu", "state active", "since -", "reason -", "endpoints those of its edges", "rebalance off", "node c-eu, voter, leads 2 shards",
		"edge e-eu-1, 4 sessions, accepts clients", "edge e-eu-2, 0 sessions, accepts clients",
		"can lose no, because of its obstacles; 4 clients to move, and the other regions have 1 edge without a known limit",
		"obstacle control and shard 1 would have no majority without this region and the inactive ones: clients can move away, but its core nodes must keep running",
	}
	if err != nil || !slices.Equal(lines(out), want) {
		t.Errorf("show: %v\n%s", err, out)
	}
	out, err = run(t, flags, "show", "us", "--json")
	var view struct {
		Region, State string
		Sessions      int
		Leads         []uint32
		Edges         []struct{ Edge string }
	}
	if err != nil {
		t.Fatalf("got %v, want no error; output:\n%s", err, out)
	}
	if err := json.Unmarshal([]byte(out), &view); err != nil {
		t.Fatalf("got %q, want JSON: %v", out, err)
	}
	if view.Region != "us" {
		t.Errorf("view.Region: got %q, want %q", view.Region, "us")
	}
	if view.State != "active" {
		t.Errorf("view.State: got %q, want %q", view.State, "active")
	}
	if view.Sessions != 7 {
		t.Errorf("view.Sessions: got %v, want 7", view.Sessions)
	}
	if view.Leads == nil {
		t.Error("view.Leads: got nil, want it set")
	}
	if view.Edges[0].Edge != "e-us" {
		t.Errorf("view.Edges[0].Edge: got %q, want %q", view.Edges[0].Edge, "e-us")
	}
}

func TestDrainWaitsUntilNobodyIsLeft(t *testing.T) {
	t.Parallel() // it mostly waits for the next check
	f := newFleet()
	f.state.Regions = append(f.state.Regions, &rpc.Region{Name: "eu", State: "active", Endpoints: []string{"wss://eu"}})
	out, err := run(t, operatortest.Serve(t, f), "drain", "eu", "--reason", "new switches")
	if err != nil {
		t.Fatal(err)
	}
	text := lines(out)
	for i, want := range []string{"note: control and shard 1 would have no majority", "e-eu-1 keeps its clients", "4 sessions on e-eu-1, 2 shards led there", "2 shards led there", "eu is drained, after"} {
		if i >= len(text) || !strings.Contains(text[i], want) {
			t.Fatalf("line %d lacks %q:\n%s", i+1, want, out)
		}
	}
	want := []*rpc.PutRegion{
		{Expect: "active", Region: &rpc.Region{Name: "eu", State: "draining", Reason: "new switches", Endpoints: []string{"wss://eu"}}},
		{Expect: "draining", Region: &rpc.Region{Name: "eu", State: "drained", Reason: "new switches", Endpoints: []string{"wss://eu"}}},
	}
	if !slices.EqualFunc(f.put, want, func(a, b *rpc.PutRegion) bool { return proto.Equal(a, b) }) {
		t.Errorf("core was told %v", f.put)
	}
}

// TestDrainCompletedByAnotherProcess: barrage federation marks the region as drained within
// two seconds.
func TestDrainCompletedByAnotherProcess(t *testing.T) {
	t.Parallel() // it mostly waits for the next check
	f := newFleet()
	f.marksDrained = true
	out, err := run(t, operatortest.Serve(t, f), "drain", "eu")
	if err != nil {
		t.Fatalf("got %v, want no error; output:\n%s", err, out)
	}
	if !strings.Contains(out, "eu is drained") {
		t.Errorf("output: got %q, want it to contain %q", out, "eu is drained")
	}
	if len(f.put) != 1 {
		t.Fatalf("changes: got %d, want 1: %+v", len(f.put), f.put)
	}
}

// A core node that was partitioned for a while receives the drain later than the leader
// does.
func TestDrainWaitsForLaggingNode(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel() // it mostly waits for the next check
	f := newFleet()
	f.behind = 2
	out, err := run(t, operatortest.Serve(t, f), "drain", "eu")
	if err != nil {
		t.Fatalf("got %v, want no error; output:\n%s", err, out)
	}
	if !strings.Contains(out, "has not received the change yet") {
		t.Errorf("output: got %q, want it to contain %q", out, "has not received the change yet")
	}
	if !strings.Contains(out, "eu is drained") {
		t.Errorf("output: got %q, want it to contain %q", out, "eu is drained")
	}
}

func TestDrainTimesOut(t *testing.T) {
	f := newFleet()
	f.stuck, f.voters = true, []string{"c-eu"}
	flags := operatortest.Serve(t, f)
	if out, err := run(t, flags, "drain", "eu", "--no-wait"); err != nil || !strings.Contains(out, "eu is being drained") {
		t.Errorf("%v: %s", err, out)
	}
	var err error
	var want string
	// On a busy machine, a short timeout may end before the first response has arrived.
	for _, timeout := range []string{"300ms", "3s", "30s"} {
		_, err = run(t, flags, "drain", "eu", "--timeout", timeout)
		want = "not empty after " + timeout
		if err == nil || strings.Contains(err.Error(), want) {
			break
		}
	}
	if err == nil {
		t.Fatal("got no error, want one")
	}
	if !strings.Contains(err.Error(), want) {
		t.Errorf("error: got %q, want it to contain %q", err.Error(), want)
	}
	if !strings.Contains(err.Error(), "2 of which cannot move") {
		t.Errorf("error: got %q, want it to contain %q", err.Error(), "2 of which cannot move")
	}
	if !strings.Contains(err.Error(), "barrage region return eu") {
		t.Errorf("error: got %q, want it to contain %q", err.Error(), "barrage region return eu")
	}

	if len(f.put) != 1 {
		t.Errorf("a running drain was started again: %v", f.put)
	}
}

func TestRegionLoseReturnAndEndpoints(t *testing.T) {
	f := newFleet()
	flags := operatortest.Serve(t, f)
	for _, c := range []struct {
		args     []string
		want     *rpc.PutRegion
		wantText string
	}{
		{[]string{"lose", "eu", "--reason", "fire"}, &rpc.PutRegion{Expect: "active", Region: &rpc.Region{Name: "eu", State: "lost", Reason: "fire"}}, "barrage core remove c-eu"},
		{[]string{"endpoints", "eu", "wss://eu.example"}, &rpc.PutRegion{Expect: "lost", Region: &rpc.Region{Name: "eu", State: "lost", Reason: "fire", Endpoints: []string{"wss://eu.example"}}}, "1 endpoints"},
		{[]string{"return", "eu"}, &rpc.PutRegion{Expect: "lost", Region: &rpc.Region{Name: "eu", State: "active", Endpoints: []string{"wss://eu.example"}}}, "eu is active"},
		{[]string{"endpoints", "eu"}, &rpc.PutRegion{Expect: "active", Region: &rpc.Region{Name: "eu", State: "active"}}, "clients of eu connect directly to its edges"},
		{[]string{"return", "ap", "--json"}, &rpc.PutRegion{Expect: "lost", Region: &rpc.Region{Name: "ap", State: "active"}}, `"state": "active"`},
	} {
		out, err := run(t, flags, c.args...)
		if err != nil {
			t.Fatalf("%q: got %v, want no error; output:\n%s", c.args, err, out)
		}
		if !strings.Contains(out, c.wantText) {
			t.Errorf("%q: output: got %q, want it to contain %q", c.args, out, c.wantText)
		}
		if !proto.Equal(f.put[len(f.put)-1], c.want) {
			t.Errorf("%q: last change: got %+v, want %+v", c.args, f.put[len(f.put)-1], c.want)
		}
	}
}

func TestLoseWarnsIfTheRegionHasEdges(t *testing.T) {
	flags := operatortest.Serve(t, newFleet())
	for name, want := range map[string]bool{"eu": true, "ap": false} {
		var out, warnings bytes.Buffer
		if err := region.Command().Run(t.Context(), append([]string{"lose", name}, flags...), &out, &warnings); err != nil {
			t.Fatal(err)
		}

		if got := strings.Contains(warnings.String(), "barrage region return "+name); got != want {
			t.Errorf("%s: got %q, want a warning: %t", name, &warnings, want)
		}
	}
}

func TestCommandsPrintJSON(t *testing.T) {
	t.Parallel() // it mostly waits for the drain
	flags := operatortest.Serve(t, newFleet())
	for _, line := range []string{"list", "show eu", "drain eu", "drain eu", "return eu", "lose eu", "endpoints eu"} {
		if out, err := run(t, flags, strings.Fields(line+" -o json")...); err != nil || !json.Valid([]byte(out)) {
			t.Errorf("%s: %v\n%s", line, err, out)
		}
	}
}

func TestRefusals(t *testing.T) {
	f := newFleet()
	flags := operatortest.Serve(t, f)
	for _, args := range [][]string{
		{"remove", "eu"},
		{"drain"},
		{"drain", "eu", "us"},
		{"list", "eu"},
		{"return", "eu", "--reason", "x"},
		{"lose", "eu", "--no-wait"},
		{"endpoints", "eu", "eu.example"},
		{"endpoints", "eu", "http://eu.example"},
		{"drain", "eu", "--timeout", "0s"},
	} {
		_, err := run(t, flags, args...)
		if _, ok := errors.AsType[*ops.UsageError](err); !ok {
			t.Errorf("%q: got %v, want a usage error", args, err)
		}
	}
	if _, err := run(t, flags, "drain", "ue"); !errors.Is(err, &protocol.Error{Code: protocol.NotFound}) || !strings.Contains(err.Error(), "known regions: ap, eu, us") {
		t.Errorf("a typo: %v", err)
	}
	if len(f.put) > 0 {
		t.Errorf("core was told %v", f.put)
	}
	if _, err := run(t, flags, "drain", "us"); !errors.Is(err, &protocol.Error{Code: protocol.Forbidden}) || !strings.Contains(err.Error(), "last active") {
		t.Errorf("the last region: %v", err)
	}
}

func TestMissingRoomIsReportedWithNumbers(t *testing.T) {
	t.Parallel()
	f := newFleet()
	f.stuck, f.state.Edges[2].Load = true, &rpc.EdgeLoad{Capacity: 8}
	f.upgrade()
	flags := operatortest.Serve(t, f)
	const want = "4 clients to move, but the other regions have spare capacity for 1, which is 3 too few"
	for _, args := range []string{"list", "show eu", "drain eu --no-wait"} {
		out, err := run(t, flags, strings.Fields(args)...)
		if err != nil || !strings.Contains(out, want) {
			t.Errorf("%s: %v\n%s", args, err, out)
		}
	}
	_, err := run(t, flags, "drain", "eu", "--timeout", "1s")
	if err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("the drain ended with %v", err)
	}
}

// upgrade gives all edges and nodes the current release.
func (f *fleet) upgrade() {
	for _, e := range f.state.Edges {
		e.Level = rpc.Level
	}
	for _, n := range f.state.Nodes {
		n.Level = rpc.Level
	}
}

func TestDrainThatCannotWaitForRoomIsRejected(t *testing.T) {
	for name, downgrade := range map[string]func(*rpc.ControlState){
		"e-eu-1": func(s *rpc.ControlState) { s.Edges[0].Level = 3 },
		"c-us":   func(s *rpc.ControlState) { s.Nodes[1].Level = 3 },
	} {
		f := newFleet()
		f.upgrade()
		downgrade(f.state)
		f.state.Edges[2].Load = &rpc.EdgeLoad{Capacity: 8}
		flags := operatortest.Serve(t, f)
		_, err := run(t, flags, "drain", "eu", "--no-wait")
		if err == nil {
			t.Fatalf("with an old %s: got no error, want one", name)
		}
		if !strings.Contains(err.Error(), "3 too few") {
			t.Errorf("with an old %s: error: got %q, want it to contain %q", name, err.Error(), "3 too few")
		}
		if !strings.Contains(err.Error(), name) {
			t.Errorf("with an old %s: error: got %q, want it to contain %q", name, err.Error(), name)
		}
		if len(f.put) > 0 {
			t.Errorf("with an old %s: changes: got %d, want 0: %+v", name, len(f.put), f.put)
		}
	}
}

// An ailingFleet has a node in eu with a full disk, and one in us that does not respond.
type ailingFleet struct{ *fleet }

func (f ailingFleet) ClusterStatus(ctx context.Context, req *rpc.StatusRequest) (*rpc.ClusterStatusResponse, error) {
	st, err := f.fleet.ClusterStatus(ctx, req)
	st.Nodes = st.Nodes[:1]
	st.Nodes[0].Problem = "its disk is full"
	return st, err
}

func TestShowNamesUnhealthyNodes(t *testing.T) {
	flags := operatortest.Serve(t, ailingFleet{newFleet()})

	for name, want := range map[string]string{
		"eu": "node c-eu, voter, leads 2 shards; its disk is full",
		"us": "node c-us, voter, leads 0 shards; it cannot be reached",
	} {
		out, err := run(t, flags, "show", name)
		if err != nil || !slices.Contains(lines(out), want) {
			t.Errorf("got %v and\n%s\nwant the line %q", err, out, want)
		}
	}
}
