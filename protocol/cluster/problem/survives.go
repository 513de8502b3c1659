package problem

import (
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/barrage-im/barrage/protocol/cluster/survey"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// Survives completes the sentence "The cluster survives ...". It describes the weakest shard, and counts only the voters
// that work now: see survey.WorkingVoters.
func Survives(st *rpc.ClusterStatusResponse) string {
	badLinks := survey.BadLinks(st)
	st = survey.WithRelayed(st)

	shards := rpc.AllShards(st.GetState(), st.GetNodes())
	if st.GetState().GetCluster() == "" || len(shards) == 0 {
		return "nothing yet: this core node is not a member of a cluster"
	}

	working, lost := splitByQuorum(st)
	isHidden := func(s *rpc.ShardStatus) bool { return badLinks.HideQuorum(s, st.GetNodes()) }
	if len(lost) > 0 && !slices.ContainsFunc(lost, func(s *rpc.ShardStatus) bool { return !isHidden(s) }) {
		return "perhaps nothing: most voters run, but their links to this core node are slow or cut; ask one of them"
	}

	// Until an election has ended, it is not known which voters will follow the winner.
	leaderless := slices.DeleteFunc(slices.Clone(working), func(s *rpc.ShardStatus) bool { return survey.HasLeader(s, st.GetNodes()) })
	if len(leaderless) > 0 && !slices.ContainsFunc(lost, isControl) {
		return fmt.Sprintf("nothing for now: some shards (%s) have no leader that responds, so they accept no writes", shardNames(leaderless))
	}

	// Rooms still accept messages if control and their own shard have a quorum.
	if len(lost) > 0 && len(working) > 1 && slices.ContainsFunc(working, isControl) {
		return fmt.Sprintf("only in part: some shards (%s) accept no writes. The others work", shardNames(lost))
	}

	// Two voters with a bad link between them both work, but they cannot form a quorum without a third.
	if len(lost) == 0 && slices.ContainsFunc(working, func(s *rpc.ShardStatus) bool { return badLinks.Among(s.GetVoters()) }) {
		return "perhaps no further loss, because a link between core nodes is slow or cut"
	}
	return weakestSurvives(st, shards)
}

// weakestSurvives describes what the weakest of one or more shards survives.
func weakestSurvives(st *rpc.ClusterStatusResponse, shards []*rpc.ShardStatus) string {
	var weakest *rpc.ShardStatus
	spare := math.MaxInt     // how many more voters the weakest shard can lose
	down := 0                // how many voters it has lost already
	survivingRegionLoss := 0 // how many shards would survive the loss of any one region
	for _, s := range shards {
		working := survey.WorkingVoters(s, st.GetNodes())
		n := spareVoters(s, working)
		if n < spare {
			weakest = s
			spare = n
			down = len(s.GetVoters()) - len(working)
		}
		if n >= largestRegion(st, working) {
			survivingRegionLoss++
		}
	}

	voters := len(weakest.GetVoters())
	votersLeft := fmt.Sprintf("only %d of %d voting core nodes can vote", voters-down, voters)
	expired := slices.DeleteFunc(slices.Clone(weakest.GetVoters()), func(id string) bool { return !survey.Node(st.GetNodes(), id).GetCertificateExpired() })
	switch {
	case spare <= 0 && len(expired) > 0 && survey.HasQuorum(weakest, st.GetNodes()): // writes go on over the open connections
		return "no further loss, because voters have expired certificates: " + strings.Join(expired, ", ")
	case spare < 0:
		return "nothing: " + votersLeft + ", so writes have stopped"
	case spare == 0 && down > 0:
		return "no further loss: " + votersLeft + ", and losing another stops writes"
	case voters == 1 && len(weakest.GetNonvoters()) > 0:
		return "no loss of core node " + weakest.GetVoters()[0] + ": data is copied to other nodes, but only this one votes, so losing it stops writes"
	case voters == 1:
		return "a restart, but no loss of a node: data is on one core node, and only a backup can replace it"
	case voters == 2:
		return "no loss of a node without downtime: data is on both core nodes, but losing either stops writes; add a third"
	}

	text := "the loss of any one core node"
	if spare > 1 {
		text = fmt.Sprintf("the loss of any %d core nodes", spare)
	}
	switch {
	case survivingRegionLoss == len(shards):
		text += ", or of any one region"
	case survivingRegionLoss > 0:
		text += "; only some shards survive the loss of a region"
	default:
		text += ", but not of a region"
	}
	if down > 0 {
		text += "; " + votersLeft
	}
	return text
}

// splitByQuorum returns the shards that could elect a leader, and the others.
func splitByQuorum(st *rpc.ClusterStatusResponse) (working, lost []*rpc.ShardStatus) {
	for _, shard := range rpc.AllShards(st.GetState(), st.GetNodes()) {
		if survey.HasQuorum(shard, st.GetNodes()) {
			working = append(working, shard)
		} else {
			lost = append(lost, shard)
		}
	}
	return working, lost
}

func isControl(shard *rpc.ShardStatus) bool { return shard.GetShard() == 0 }

func shardNames(shards []*rpc.ShardStatus) string {
	var names []string
	for _, shard := range shards {
		names = append(names, survey.ShardName(shard.GetShard()))
	}
	return strings.Join(names, ", ")
}

// spareVoters returns how many more voters a shard can lose. It is negative if the shard has no majority.
func spareVoters(shard *rpc.ShardStatus, working []string) int {
	return len(working) - (len(shard.GetVoters())/2 + 1)
}

// largestRegion returns the highest number of these nodes that are in one region.
func largestRegion(st *rpc.ClusterStatusResponse, ids []string) (largest int) {
	counts := map[string]int{}
	for _, id := range ids {
		region := survey.Node(st.GetNodes(), id).GetNode().GetRegion()
		counts[region]++
		largest = max(largest, counts[region])
	}
	return largest
}
