package e2e

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/barrage-im/barrage/fleet/test/rig"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// greyFaults leave the victim working, but badly. They run on three distant regions, of which the victim's has the
// leaders, and the other two have the edges. A change of this table changes the schedules of the grey seeds.
var greyFaults = []fault{
	greyFault("cpu-starved", pulse(pauseProcess, 400*time.Millisecond, 100*time.Millisecond), judgeAges),
	greyFault("links-flap", pulse(linksToAll(packetsDropped), flapOutage, flapPeriod-flapOutage), judgePauses),
	greyFault("syncs-slow", sustain(delaySyncs(300*time.Millisecond)), judgeAges),
	greyFault("heavy-loss", sustain(linksToAll(packetsVeryLossy)), judgeAges),
	greyFault("heavy-loss-in", sustain(loseInbound), judgeAges),
	greyFault("heavy-loss-out", sustain(loseOutbound), judgeAges),
}

// greyRegions are the regions of the core nodes, by index.
var greyRegions = []string{homeRegion, "us", remoteRegion}

// greySchedule returns the round of every fourth seed with three nodes, and nil for the other seeds.
func greySchedule(seed uint64) []faultRound {
	if seed%4 != 0 || hasSixNodes(seed) {
		return nil
	}

	// That leaves one seed in six, so the faults take turns.
	next := greyFaults[int(seed/6)%len(greyFaults)]
	return []faultRound{{faults: []fault{next}, leader: true}}
}

// greyShards alternates for each fault. Several shards need several elections. A single one puts all messages on one
// connection, where each lost packet delays more of them.
func greyShards(seed uint64) int {
	if seed%8 == 0 {
		return searchShards
	}
	return 1
}

// A greyHarm afflicts a process for greyRound, and then heals it.
type greyHarm func(*testing.T, *search, *rig.Process)

func greyFault(name string, harm greyHarm, judge ageJudge) fault {
	begin := func(t *testing.T, s *search, p *rig.Process) func() {
		harm(t, s, p)
		return func() {}
	}
	return fault{name: name, class: onCluster, begin: begin, judge: judge}
}

func (f fault) isGrey() bool { return f.judge != nil }

// sustain keeps a fault in force for the whole round.
func sustain(begin beginFault) greyHarm { return pulse(begin, greyRound, 0) }

// pulse switches a fault on and off.
func pulse(begin beginFault, on, off time.Duration) greyHarm {
	return func(t *testing.T, s *search, p *rig.Process) {
		for end := s.now() + greyRound; s.now() < end; {
			heal := begin(t, s, p)
			s.pass(on)
			heal()
			s.pass(min(off, end-s.now()))
		}
	}
}

func loseInbound(t *testing.T, s *search, p *rig.Process) func() {
	return s.net.impose(t, s.net.oneWay(s.All(), []*rig.Process{p}, packetsVeryLossy))
}

func loseOutbound(t *testing.T, s *search, p *rig.Process) func() {
	return s.net.impose(t, s.net.oneWay([]*rig.Process{p}, s.All(), packetsVeryLossy))
}

// separateRegions puts a distance between the regions. No process may be running, because a node that has seen a
// shorter round trip would take the distance for a fault.
func (s *search) separateRegions(t *testing.T) {
	t.Helper()

	// CUBIC is Linux's default. A machine with BBR would hide most of the harm of lost packets.
	runTool(t, "", "ip", "route", "replace", "local", "127.0.0.1", "dev", "lo", "table", "local", "congctl", "cubic")

	rules := s.net.oneWay(s.Cores, s.Cores, packetsDistant)
	for i, edge := range s.Edges {
		nearest := (i + 1) % rig.CoreCount // the node that this edge tries first
		edge.Args[slices.Index(edge.Args, "--region")+1] = greyRegions[nearest]

		distant := slices.Delete(slices.Clone(s.Cores), nearest, nearest+1)
		rules = append(rules, s.net.bothWays(edge, distant, packetsDistant)...)
	}
	s.net.impose(t, rules)
}

// regionFlag returns the region of a process that was given one.
func regionFlag(p *rig.Process) string { return p.Args[slices.Index(p.Args, "--region")+1] }

// edgeBeside returns the edge of a core node's region.
func (s *search) edgeBeside(core *rig.Process) *rig.Process {
	return s.Edges[slices.IndexFunc(s.Edges, func(edge *rig.Process) bool { return regionFlag(edge) == regionFlag(core) })]
}

// moveControlHome hands control to the home region's node. Unlike the room shards, it does not go there by itself.
func (s *search) moveControlHome(t *testing.T) {
	t.Helper()
	home := s.Cores[0].Name
	s.MustCall(t, "hand control to "+home, func(ctx context.Context, op rpc.OperatorClient) error {
		node, err := op.GetNode(ctx, &rpc.StatusRequest{})
		isControlAtHome := func(shard *rpc.ShardStatus) bool { return shard.GetShard() == 0 && shard.GetLeader() == home }
		if err != nil || slices.ContainsFunc(node.GetShards(), isControlAtHome) {
			return err
		}

		result, err := op.TransferLeader(ctx, &rpc.TransferLeaderRequest{Shard: 0, Node: home})
		return cmp.Or(err, result.Err())
	})
}

// awaitLeadersAtHome waits until the home region's node leads all room shards.
func (s *search) awaitLeadersAtHome(t *testing.T) {
	t.Helper()
	s.until(t, "BROKEN recovery", func() error {
		status, err := s.statusAt(t.Context(), s.Addresses[0])
		for _, node := range status.GetNodes() {
			for _, shard := range node.GetShards() {
				if shard.GetShard() > 0 && !rig.IsNode(shard.GetLeader(), s.Cores[0]) {
					return fmt.Errorf("the leader of shard %d is %q, which is not in the home region", shard.GetShard(), shard.GetLeader())
				}
			}
		}
		return err
	})
}
