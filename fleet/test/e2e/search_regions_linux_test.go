package e2e

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/barrage-im/barrage/fleet/test/rig"
	"github.com/barrage-im/barrage/protocol/history"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// A cluster of six nodes has two regions with a zone placement each, so no node has all shards.
const (
	homeRegion   = "eu" // has the default placement and control's voters
	remoteRegion = "ap"
	remoteRooms  = "room-1*"

	// These rooms give the shard of each region something to copy.
	homeBulkRoom   = "bulk"
	remoteBulkRoom = "room-1-bulk"
)

// sixNodeFaults occur only with six nodes. A change of this table changes the schedules of those seeds.
var sixNodeFaults = []fault{
	{name: "rolling-replacement", class: onCluster, begin: replaceRegion},
	{name: "disk-nearly-full", class: onCore, begin: nearlyFillDisk, shows: true, sign: "disk", fills: true},
	{name: "copy-before-move", class: onCluster, begin: loseWrites(restoreOldDirectory), spoils: true, remote: true},
	{name: "region-removed", class: onCluster, begin: removeRegion, remote: true},
	{name: "region-nearly-full", class: onCluster, begin: nearlyFillRegion, fills: true},
	{name: "region-unmounted", class: onCluster, begin: unmountRegion, remote: true},
	{name: "disk-full", class: onCore, begin: fillDisk, shows: true, unhealthy: true, ends: true, fills: true},
}

func hasSixNodes(seed uint64) bool { return seed%3 == 1 }

func needsSixNodes(f fault) bool {
	return f.twoRegions || slices.ContainsFunc(sixNodeFaults, func(g fault) bool { return g.name == f.name })
}

// sixNodeSchedule returns the rounds of the nth seed with six nodes. The first round takes each of sixNodeFaults in
// turn, and then three times faults of searchFaults. The second is short, and hits a change of placements.
func sixNodeSchedule(source *rand.Rand, n uint64) []faultRound {
	rounds := drawRounds(source)[:2]
	first, second := &rounds[0], &rounds[1]
	first.lasts, first.remote = longRound, source.IntN(2) == 0
	second.lasts, second.remote = between(source, 500*time.Millisecond, 3*time.Second).Round(time.Millisecond), source.IntN(2) == 0
	second.change = searchChanges[source.IntN(len(searchChanges))]
	if i := int(n) % (len(sixNodeFaults) + 3); i < len(sixNodeFaults) {
		f := sixNodeFaults[i]
		first.faults = []fault{f}
		first.leader = first.leader || f.fills
		first.remote = first.remote || f.remote
		if f.class == onCluster {
			first.lasts = 0
		}
	}
	return rounds
}

// startSixNodes starts a cluster whose remote nodes have no rooms yet.
func startSixNodes(t *testing.T, o rig.ClusterOptions) *rig.Cluster {
	t.Helper()
	o.Shards = 1
	o.Regions = slices.Repeat([]string{homeRegion}, rig.CoreCount)
	o.Spares = slices.Repeat([]string{remoteRegion}, rig.CoreCount)
	c := rig.StartCluster(t, o)
	c.CLI(t, 0).AwaitLevel(t, rpc.LevelPlacements)
	setPlacement(t, c, &rpc.ChangePlacement{Name: rpc.DefaultPlacement, Home: new(homeRegion), Survive: new("zone"), Voters: new(uint32(rig.CoreCount))})
	rig.Launch(t, c.Cores[rig.CoreCount:]...)
	edge := c.Edges[1]
	edge.Args[slices.Index(edge.Args, "--region")+1] = remoteRegion // from its next start
	return c
}

func (s *search) placeRemoteRooms(t *testing.T) {
	t.Helper()
	s.placement = "tokyo"
	setPlacement(t, s.Cluster, &rpc.ChangePlacement{Name: s.placement, Create: true, Home: new(remoteRegion), Survive: new("zone")})
	place(t, s.Cluster, remoteRooms, s.placement)
	s.until(t, "BROKEN growth", func() error {
		if err := s.CheckLayout(t.Context()); err != nil {
			return err
		}
		return s.allVote(t.Context())
	})
}

// slowCopies makes each copy of a room shard take seconds, for the rest of the run.
func (s *search) slowCopies(t *testing.T) {
	t.Helper()
	for _, room := range []string{homeBulkRoom, remoteBulkRoom} {
		s.fill(t, room, 100, strings.Repeat("more ", 300))
	}
	s.net.impose(t, s.net.oneWay(s.Cores, s.Cores, largePacketsDelayed))
}

// leaderFor returns the leader that a round is aimed at.
func (s *search) leaderFor(t *testing.T, r faultRound) *rig.Process {
	t.Helper()
	switch {
	case !s.sixNodes:
		return s.Cores[s.Leader(t)]
	case r.remote:
		return s.Cores[s.LeaderOf(t, remoteBulkRoom)]
	}
	return s.Cores[s.LeaderOf(t, homeBulkRoom)]
}

// awaitAllRooms waits for an acknowledgement in every room, because one region's progress says nothing of the other.
func (s *search) awaitAllRooms(t *testing.T) {
	t.Helper()
	from := time.Since(s.load.Begin)
	s.until(t, "BROKEN service", func() error {
		stopped := slices.Clone(s.load.Rooms)
		for _, e := range s.load.History.Events() {
			if e.Kind == history.Ack && time.Duration(e.At) > from {
				stopped = slices.DeleteFunc(stopped, func(room string) bool { return room == e.Room })
			}
		}
		if len(stopped) > 0 {
			return fmt.Errorf("all processes were ready, but the rooms %v have stopped", stopped)
		}
		return nil
	})
}

// replaceRegion gives each node of a region an empty disk. Like a rollout, it goes on as soon as the node is ready.
func replaceRegion(t *testing.T, s *search, p *rig.Process) func() {
	region := s.regionOf(p)
	for _, i := range s.source.Perm(len(region)) {
		s.replace(t, region[i])
		ctx, cancel := context.WithTimeout(t.Context(), rig.Timeout)
		err := region[i].Ready(ctx)
		cancel()
		if err != nil {
			t.Fatalf("BROKEN recovery: %v", err)
		}
	}
	return func() {}
}

// removeRegion tries to remove the nodes of a region while all of them are down. The operator discards the disk of a
// node if the command succeeds.
func removeRegion(t *testing.T, s *search, p *rig.Process) func() {
	region, ids := s.regionOf(p), map[*rig.Process]string{}
	for _, q := range region {
		ids[q] = s.idOf(t, q)
	}
	endOutage := s.beginOutage()
	for _, q := range region {
		q.Kill()
	}
	s.pass(between(s.source, 0, 2*time.Second))
	removed := map[*rig.Process]bool{}
	for _, q := range region {
		out, err := s.CLI(t, 0).Try(t, "core", "remove", ids[q])
		t.Logf("barrage core remove %s: %s", ids[q], out)
		removed[q] = err == nil
	}
	return func() {
		for _, q := range region {
			if removed[q] {
				s.replace(t, q)
			} else {
				s.start(t, q)
			}
		}
		endOutage()
	}
}

// unmountRegion starts all nodes of a region without their volumes, and later with them.
func unmountRegion(t *testing.T, s *search, p *rig.Process) func() {
	region, endOutage := s.regionOf(p), s.beginOutage()
	for _, q := range region {
		q.Kill()
	}
	var mounts []func()
	for _, q := range region {
		mounts = append(mounts, startWithEmptyDirectory(t, s, q))
	}
	s.pass(5 * time.Second) // enough to join
	return func() {
		for _, q := range region { // otherwise the last one may rightly replace its old id
			q.Kill()
		}
		for _, mount := range mounts {
			mount()
		}
		endOutage()
	}
}
