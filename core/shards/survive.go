package shards

import (
	"time"

	"github.com/barrage-im/barrage/core/replica"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// Objectives after the loss of a region. Drills compare their measurements with them.
const (
	// regionRecovery covers an election among the remaining voters, then the lane resets and the edges' retries.
	regionRecovery = 10 * time.Second
	// zonePoint is how far the learners in other regions may be behind.
	zonePoint = time.Second
	// zoneRecovery is long because an operator must promote a learner by hand.
	zoneRecovery = 15 * time.Minute
)

// Survives returns the loss that a shard's acknowledged messages survive. It depends only on the regions of the
// shard's voters.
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
	return rpc.Survives(regions)
}

// Objectives returns the recovery point and the recovery time after the loss of a region.
func Objectives(survive string) (point, recovery time.Duration) {
	if survive == rpc.SurviveRegion {
		return 0, regionRecovery
	}
	return zonePoint, zoneRecovery
}
