package change

import (
	"fmt"
	"slices"
	"strings"

	"github.com/barrage-im/barrage/fleet/gitops/quorum"
)

// What clients notice while voters restart, as the plan words it.
const (
	leaderChange = "publishes wait for a moment when a leader changes"
	smallShard   = "rooms of shards with one or two voters accept no messages while a voter restarts"
)

// planRestarts checks whether the voters of a wave's clusters can restart without costing a shard its majority.
// It adds a note or a refusal to the plan where they cannot, and returns what clients will notice.
func (c *Change) planRestarts(p *Plan, now quorum.State, clusters []string) (notice []string) {
	// recovered is the best state that waiting can bring: every voter is up, except those that are
	// down and leave the fleet. A restart that is blocked even then is refused.
	recovered := quorum.State{Voters: slices.Clone(now.Voters), Shards: now.Shards}
	var leaving []string
	for i, v := range now.Voters {
		if v.Health == quorum.Down && !c.want.has(v.Name) {
			leaving = append(leaving, v.Name)
		} else {
			recovered.Voters[i].Health = quorum.Up
		}
	}

	// If no voter could be read, as in the check of a pull request, assume that all are up.
	// The plan lists elsewhere what it could not read.
	if !slices.ContainsFunc(now.Voters, func(v quorum.Voter) bool { return v.Health != quorum.Unknown }) {
		now = recovered
	}

	split := false
	for _, name := range clusters {
		blockedNow := now.Check(name)
		blockedForGood := recovered.Check(name)
		switch {
		case blockedNow != nil && blockedForGood != nil && len(leaving) > 0:
			p.Refused.addf("regions", "first roll out only the change of nodes, or run barrage core remove for "+strings.Join(leaving, ", "), "%v", blockedForGood)
		case blockedNow != nil:
			p.Notes = append(p.Notes, fmt.Sprintf("%s has to wait, because %v; repair that first, or use --ignore-quorum", name, blockedNow))
		case now.Check(name, clusters...) != nil:
			// The cluster can restart alone, but not together with the others of its wave.
			split = true
		}

		if now.Interrupts(name) {
			notice = append(notice, smallShard)
			p.Notes = append(p.Notes, fmt.Sprintf("the update of %s interrupts a shard with one or two voters; three voters would avoid that", name))
		} else {
			notice = append(notice, leaderChange)
		}
	}

	if split {
		p.Notes = append(p.Notes, fmt.Sprintf("the wave of %s is split, because their voters must not all restart together", strings.Join(clusters, ", ")))
	}
	return notice
}
