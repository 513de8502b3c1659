package shards

import (
	"time"

	"github.com/barrage-im/barrage/core/control"
	"github.com/barrage-im/barrage/core/replica"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// Objectives after the loss of a region. Drills compare their measurements with them.
const (
	// regionRecovery covers an election among the remaining voters, then the lane resets and the edges' retries.
	regionRecovery = 10 * time.Second
	// zonePoint is how far the learners in other regions may be behind.
	zonePoint = time.Second
	// zoneRecovery is long because an operator must recover the shard.
	zoneRecovery = 15 * time.Minute
)

// Survives returns the loss that a shard survives: region, zone or nothing. It depends only on the number and the regions
// of the shard's voters.
func (s *Set) Survives(shard *replica.Shard) string {
	state := s.State()
	var regions []string
	for _, p := range shard.Peers() {
		if !p.Voter {
			continue
		}
		region := NodeOf(state, p.ID).GetRegion()
		if p.ID == s.self.GetId() {
			region = s.self.GetRegion()
		}
		regions = append(regions, region)
	}
	return rpc.SurvivesWith(rpc.Survives(regions), len(regions))
}

// Objectives say what the loss of a region would cost a room now.
type Objectives struct {
	Source string        // where the data would be recovered from: see rpc.RoomDetail
	Point  time.Duration // the recovery point: how much recent data would be lost
	Time   time.Duration // the recovery time: how long the room would be unavailable
}

// Objectives computes a room's objectives from the regions of its shard's members and from the last backup. current
// reports whether a member keeps up with the shard, and created is when the room was created.
func (s *Set) Objectives(shard *replica.Shard, current func(*replica.Shard, string) bool, created, now time.Time) Objectives {
	regions := map[string]bool{}
	_, _, hasLeader := shard.Leader() // without a leader, all members are counted
	for _, p := range shard.Peers() {
		if n := NodeOf(s.State(), p.ID); n != nil && (!hasLeader || current(shard, p.ID)) {
			regions[n.GetRegion()] = true
		}
	}

	var backup time.Time
	s.ViewControl(func(c *control.Control) { backup = time.UnixMilli(c.Backups().All) })

	switch {
	case s.Survives(shard) == rpc.SurviveRegion:
		return Objectives{"quorum", 0, regionRecovery}
	case len(regions) > 1:
		return Objectives{rpc.FromReplica, zonePoint, zoneRecovery}
	case backup.After(created):
		return Objectives{rpc.FromBackup, max(now.Sub(backup).Round(time.Second), zonePoint), zoneRecovery}
	}
	return Objectives{"none", max(now.Sub(created).Round(time.Second), zonePoint), zoneRecovery}
}
