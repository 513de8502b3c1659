package admin

import (
	"context"
	"encoding/hex"
	"errors"

	"github.com/barrage-im/barrage/protocol/cluster/survey"
	"github.com/barrage-im/barrage/protocol/rpc"
)

type replicaList struct {
	Nodes       []nodeHealth `json:"nodes" doc:"those that answered"`
	Unreachable []string     `json:"unreachable" doc:"ids of the others"`
}

type nodeHealth struct {
	ID        string    `json:"id"`
	DiskFree  uint64    `json:"disk_free_bytes"`
	DiskTotal uint64    `json:"disk_total_bytes" doc:"0: unknown"`
	Problem   string    `json:"problem,omitempty" doc:"also what does not stop it yet, such as a slow disk or a wrong clock"`
	Replicas  []replica `json:"replicas"`
}

type replica struct {
	Shard         uint32  `json:"shard" doc:"0: control"`
	State         string  `json:"state" doc:"leader, follower, candidate, learner or stopped"`
	Term          uint64  `json:"term"`
	LastIndex     uint64  `json:"last_index" doc:"the end of its log"`
	AppliedIndex  uint64  `json:"applied_index"`
	LagMS         *uint64 `json:"lag_ms,omitempty" doc:"how far it is behind its leader; absent: it knows no leader"`
	Problem       string  `json:"problem,omitempty"`
	Checksum      string  `json:"checksum,omitempty" doc:"the newest one of its state"`
	ChecksumIndex uint64  `json:"checksum_index,omitempty" doc:"checksums are comparable if this and the nodes' versions are equal"`
}

func replicaOf(s *rpc.ShardStatus) replica {
	r := replica{
		Shard: s.GetShard(), State: s.GetState(), Term: s.GetTerm(), LastIndex: s.GetLastIndex(), AppliedIndex: s.GetAppliedIndex(),
		Problem: s.GetProblem(), Checksum: hex.EncodeToString(s.GetChecksum()), ChecksumIndex: s.GetChecksumIndex(),
	}
	if s.GetLeader() != "" {
		r.LagMS = new(s.GetLagMs())
	}
	return r
}

func (a *API) listReplicas(ctx context.Context, _ *nothing) (*replicaList, error) {
	st, err := a.status(ctx)
	if err != nil {
		return nil, err
	}
	out := &replicaList{Unreachable: append([]string{}, st.GetUnreachable()...)}
	for _, n := range st.GetNodes() {
		node := nodeHealth{n.GetNode().GetId(), n.GetDiskFreeBytes(), n.GetDiskTotalBytes(), survey.Problems(n), []replica{}}
		for _, s := range n.GetShards() {
			node.Replicas = append(node.Replicas, replicaOf(s))
		}
		out.Nodes = append(out.Nodes, node)
	}
	return out, nil
}

type comparison struct {
	Equal     bool              `json:"equal" doc:"every replica has reported, and those of the same version agree"`
	Problem   string            `json:"problem,omitempty"`
	Checksums []survey.Checksum `json:"checksums"`
}

// compare collects checksums until the request's time is over.
func (a *API) compare(ctx context.Context, _ *nothing) (*comparison, error) {
	sums, err := survey.Compare(ctx, a.core, func(int, int) {})
	if err != nil {
		return nil, err
	}
	if len(sums) == 0 {
		return nil, notAMember()
	}
	out := &comparison{Checksums: sums}
	switch err := survey.Agreement(sums); {
	case err == nil:
		out.Equal = true
	case errors.Is(err, survey.ErrNotCompared):
		out.Problem = err.Error() + "; GET /v1/replicas shows checksums that arrive later"
	default:
		out.Problem = err.Error()
	}
	return out, nil
}
