package survey

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

const (
	// compareInterval is the wait between two requests for the checksums.
	compareInterval = 200 * time.Millisecond
	// electionTimeout is how long a shard may be without a leader. An election is over sooner, even if it takes several rounds.
	electionTimeout = 5 * time.Second
)

// A Checksum is the checksum of one replica's state at a log index.
type Checksum struct {
	Shard    uint32 `json:"shard"`
	Index    uint64 `json:"index"`
	Node     string `json:"node"`
	Version  string `json:"version"`
	Checksum string `json:"checksum" doc:"empty: the node has not reported one"`
}

// Compare has all replicas calculate the checksum of their state, and collects them until ctx ends.
// It returns none if the node that is asked is not a member of a cluster.
func Compare(ctx context.Context, core rpc.OperatorClient, progress func(done, all int)) ([]Checksum, error) {
	st, err := core.ClusterStatus(ctx, &rpc.StatusRequest{})
	if err != nil {
		return nil, err
	}

	// Start the calculation in each shard, and add an empty Checksum for each replica that should report one.
	var sums []Checksum
	for _, shard := range rpc.AllShards(st.GetState(), st.GetNodes()) {
		index, err := beginChecksum(ctx, core, shard.GetShard())
		if err != nil {
			return nil, err
		}

		everywhere := rpc.ReplicasOf(st.GetState(), shard.GetShard()) == nil
		for _, n := range st.GetState().GetNodes() {
			if !n.GetRemoved() && (everywhere || isMember(shard, n.GetId())) {
				sums = append(sums, Checksum{Shard: shard.GetShard(), Index: index, Node: n.GetId(), Version: n.GetVersion()})
			}
		}
	}

	// Poll until every replica that responds has reported its checksum.
	for waiting := len(sums) > 0; waiting && ctx.Err() == nil; {
		done := slices.DeleteFunc(slices.Clone(sums), func(s Checksum) bool { return s.Checksum == "" })
		progress(len(done), len(sums))
		select {
		case <-ctx.Done():
		case <-time.After(compareInterval):
		}

		if st, err := core.ClusterStatus(ctx, &rpc.StatusRequest{}); err == nil { // Agreement reports what is still missing
			sums = dropDeparted(sums, st)
			waiting = collect(sums, st)
		}
	}
	return sums, nil
}

// beginChecksum starts the calculation in a shard, and returns its log index. It waits for an election to end.
func beginChecksum(ctx context.Context, core rpc.OperatorClient, shard uint32) (uint64, error) {
	for began := time.Now(); ; {
		res, err := core.CompareReplicas(ctx, &rpc.BeginChecksumRequest{Shard: shard})
		err = cmp.Or(err, (&rpc.ControlResult{Code: res.GetCode(), Message: res.GetMessage()}).Err())
		if protocol.Code(res.GetCode()) != protocol.NoLeader || time.Since(began) > electionTimeout {
			return res.GetIndex(), err
		}

		select {
		case <-ctx.Done():
			return 0, err
		case <-time.After(compareInterval):
		}
	}
}

func isMember(shard *rpc.ShardStatus, node string) bool {
	return slices.Contains(shard.GetVoters(), node) || slices.Contains(shard.GetNonvoters(), node)
}

// dropDeparted removes the replicas that have left their shard without reporting a checksum. They never will.
func dropDeparted(sums []Checksum, st *rpc.ClusterStatusResponse) []Checksum {
	shards := rpc.AllShards(st.GetState(), st.GetNodes())
	return slices.DeleteFunc(sums, func(sum Checksum) bool {
		if sum.Checksum != "" {
			return false
		}
		if slices.ContainsFunc(st.GetState().GetNodes(), func(n *rpc.Node) bool { return n.GetId() == sum.Node && n.GetRemoved() }) {
			return true
		}

		replicas := rpc.ReplicasOf(st.GetState(), sum.Shard)
		if replicas == nil || replicas.Wants(sum.Node) {
			return false
		}

		// A replica that is moving away gets the log for as long as it is a member.
		return !slices.ContainsFunc(shards, func(s *rpc.ShardStatus) bool { return s.GetShard() == sum.Shard && isMember(s, sum.Node) })
	})
}

// collect fills in checksums. It returns whether one is missing from a node that responds.
func collect(sums []Checksum, st *rpc.ClusterStatusResponse) (waiting bool) {
	for i, want := range sums {
		node := Node(st.GetNodes(), want.Node)
		for _, s := range node.GetShards() {
			if s.GetShard() == want.Shard && s.GetChecksumIndex() == want.Index {
				sums[i].Checksum = fmt.Sprintf("%x", s.GetChecksum())
			}
		}
		waiting = waiting || node != nil && sums[i].Checksum == ""
	}
	return waiting
}

// ErrNotCompared says that a checksum is missing.
var ErrNotCompared = errors.New("was not compared")

// Agreement returns an error if replicas of the same version differ, or a checksum is missing.
func Agreement(sums []Checksum) error {
	var differing []string
	for _, a := range sums {
		if !slices.Contains(differing, ShardName(a.Shard)) && slices.ContainsFunc(sums, func(b Checksum) bool {
			return a.Shard == b.Shard && a.Version == b.Version && a.Checksum != "" && b.Checksum != "" && a.Checksum != b.Checksum
		}) {
			differing = append(differing, ShardName(a.Shard))
		}
	}

	if len(differing) > 0 {
		return fmt.Errorf("the replicas of shard %s differ: keep all data directories, and follow the runbook replica-differs", strings.Join(differing, " and "))
	}
	if i := slices.IndexFunc(sums, func(s Checksum) bool { return s.Checksum == "" }); i >= 0 {
		return fmt.Errorf("node %s %w: it does not respond, is behind, or has so much data that it needs more time", sums[i].Node, ErrNotCompared)
	}
	return nil
}
