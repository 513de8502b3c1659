package placement_test

import (
	"context"
	"strings"
	"sync"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/federation/cmd/placement"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/rpc/operator/operatortest"
)

func TestMain(m *testing.M) {
	operatortest.WithoutContexts()
	m.Run()
}

// core has the placements default and eu. After a change, each status has the next of its steps.
type core struct {
	rpc.UnimplementedOperatorServer

	steps   []*rpc.PlacementProgress // nil: done
	paused  bool
	many    bool // default has three shards
	refusal string
	last    func() // is called when the last step has been seen

	mu       sync.Mutex
	changed  *rpc.ChangePlacement
	split    bool
	requests int
}

func (c *core) SetPlacement(_ context.Context, in *rpc.ChangePlacement) (*rpc.ControlResult, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.refusal != "" {
		return &rpc.ControlResult{Code: uint32(protocol.BadArgument), Message: c.refusal}, nil
	}
	c.changed = in
	return &rpc.ControlResult{}, nil
}

func (c *core) RequestSplit(context.Context, *rpc.SplitShard) (*rpc.ControlResult, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.split = true
	return &rpc.ControlResult{}, nil
}

func (c *core) ClusterStatus(context.Context, *rpc.StatusRequest) (*rpc.ClusterStatusResponse, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	first := &rpc.Placement{Name: "default", Shards: []uint32{1}, Survive: "region"}
	eu := &rpc.Placement{Name: "eu", Shards: []uint32{2}, Survive: "zone", Home: "eu", Regions: []string{"eu"}, Voters: 3, ConfinedMs: 1e12}
	state := &rpc.ControlState{
		Cluster: "test", Placements: []*rpc.Placement{first, eu}, Layout: &rpc.Layout{Paused: c.paused},
		Nodes:    []*rpc.Node{{Id: "a", Region: "eu"}, {Id: "b", Region: "us"}, {Id: "c", Region: "ap"}},
		Policies: &rpc.Policies{Policies: []*rpc.Policy{{Pattern: "eu-\x1b*", Placement: "eu"}}},
	}
	if c.many {
		first.Shards = []uint32{1, 3, 4}
	} else if c.changed != nil || c.split {
		if c.changed.GetRegions() != nil {
			first.Regions, first.Voters = c.changed.GetRegions().GetNames(), 3
		}
		step := c.steps[min(c.requests, len(c.steps)-1)]
		c.requests++
		if c.requests > len(c.steps) && c.last != nil {
			c.last()
		}
		switch {
		case step != nil:
			state.Layout.Progress = &rpc.Progress{Placements: []*rpc.PlacementProgress{step}}
		case c.split && c.requests == 1:
			state.Layout.Splits = []uint32{1}
		case c.split:
			state.Routes = &rpc.Routes{Cuts: []*rpc.Cut{{From: 1, To: 3, Share: 1 << 31}}}
		}
	}
	return &rpc.ClusterStatusResponse{State: state, Nodes: []*rpc.NodeStatus{{Shards: []*rpc.ShardStatus{
		{Shard: 1, Leader: "b", Voters: []string{"a", "b", "c"}},
		{Shard: 2, Leader: "a", Voters: []string{"a"}, Rooms: 17},
	}}}}, nil
}

func TestCommands(t *testing.T) {
	t.Parallel()
	moving := &rpc.PlacementProgress{Placement: "default", Steps: []string{"shard 1 is copied"}}
	blocked := &rpc.PlacementProgress{Placement: "default", Steps: []string{"b lacks disk"}, Blocked: true}
	steps := func(all ...*rpc.PlacementProgress) *core { return &core{steps: all} }
	const confine = "set default --regions ap,eu,us"
	for name, c := range map[string]struct {
		args      string
		core      *core
		interrupt bool
		fails     bool
		wantText  []string
		sent      *rpc.ChangePlacement
	}{
		"list":    {args: "list", core: &core{}, wantText: []string{"default any all all 1 region region in place", "eu eu eu 3 1 zone nothing in place"}},
		"show":    {args: "show eu", core: &core{}, wantText: []string{`rooms eu-\x1b*`, "only in eu since 2001-09-", "2 17 0 B nothing a a (eu) -"}},
		"JSON":    {args: "show eu -o json", core: &core{}, wantText: []string{`"confined_since": "2001-09-09T01:46:40Z"`}},
		"unknown": {args: "show mars", core: &core{}, fails: true, wantText: []string{`unknown placement "mars"`}},
		"a change waits": {
			args: confine, core: steps(moving, nil), wantText: []string{"shard 1 is copied", "state in place"},
			sent: &rpc.ChangePlacement{Name: "default", Regions: &rpc.RegionList{Names: []string{"ap", "eu", "us"}}},
		},
		"no wait": {args: confine + " --no-wait", core: steps(moving), wantText: []string{"not yet only in ap, eu, us", "state shard 1 is copied"}},
		"blocked": {args: confine, core: steps(moving, blocked), fails: true, wantText: []string{"blocked: b lacks disk"}},
		"paused":  {args: confine, core: &core{steps: []*rpc.PlacementProgress{moving}, paused: true}, fails: true, wantText: []string{"placement resume"}},
		"interrupted": {
			args: confine, core: steps(moving), interrupt: true, fails: true,
			wantText: []string{"The change goes on", "barrage placement pause", "barrage placement set default --regions '' --voters all"},
		},
		"dry run": {
			args: "add ap --voters all --learners 0 --dry-run", core: &core{}, wantText: []string{"nothing was changed"},
			sent: &rpc.ChangePlacement{Name: "ap", Create: true, DryRun: true, Voters: new(uint32(0)), Learners: new(uint32(0))},
		},
		"fewer":      {args: "set default --shards 2 --dry-run", core: &core{many: true}, wantText: []string{"keeps its 3 shards, because shards are never merged"}},
		"refused":    {args: "add ap", core: &core{refusal: "too few nodes"}, fails: true, wantText: []string{"too few nodes"}},
		"exists":     {args: "add eu", core: &core{}, fails: true, wantText: []string{"already a placement eu"}},
		"no flags":   {args: "set eu", core: &core{}, fails: true, wantText: []string{"say what to change"}},
		"bad voters": {args: "set eu --voters 0", core: &core{}, fails: true, wantText: []string{"use 3, 5, 7 or all"}},
		"split":      {args: "split 1", core: steps(nil), wantText: []string{"shard 1 is about to be split", "state in place"}},
		"cancel":     {args: "split 1 --cancel", core: &core{}, wantText: []string{"is cancelled"}},
		"bad shard":  {args: "split eu", core: &core{}, fails: true, wantText: []string{"not the number of a shard"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			if c.interrupt {
				c.core.last = cancel
			}
			out, err := run(ctx, append(strings.Fields(c.args), operatortest.Serve(t, c.core)...))
			if (err != nil) != c.fails {
				t.Errorf("error: %v", err)
			} else if err != nil {
				out += err.Error()
			}
			for _, want := range c.wantText {
				if !strings.Contains(strings.Join(strings.Fields(out), " "), want) {
					t.Errorf("no %q in\n%s", want, out)
				}
			}
			c.core.mu.Lock()
			defer c.core.mu.Unlock()
			if c.sent != nil && !proto.Equal(c.core.changed, c.sent) {
				t.Errorf("core got %v", c.core.changed)
			}
		})
	}
}

func run(ctx context.Context, args []string) (string, error) {
	var out strings.Builder
	err := placement.Command().Run(ctx, args, &out, &out)
	return out.String(), err
}
