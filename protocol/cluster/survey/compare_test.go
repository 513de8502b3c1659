package survey

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

func TestCompareNamesAllDivergedShards(t *testing.T) {
	var sums []Checksum
	for shard, pair := range [][2]string{{"a", "b"}, {"c", "c"}, {"d", "e"}} {
		sums = append(sums, Checksum{Shard: uint32(shard), Checksum: pair[0]}, Checksum{Shard: uint32(shard), Checksum: pair[1]})
	}
	if err := Agreement(sums); !strings.Contains(fmt.Sprint(err), "shard control and 2 differ") {
		t.Error(err)
	}
}

// movingShard is a shard that is moving away from node b. Only node a reports a checksum.
type movingShard struct {
	rpc.OperatorClient
	voters      []string
	laterVoters []string // once the comparison has begun
}

func (m *movingShard) CompareReplicas(context.Context, *rpc.BeginChecksumRequest, ...grpc.CallOption) (*rpc.BeginChecksumResponse, error) {
	m.voters = m.laterVoters
	return &rpc.BeginChecksumResponse{Index: 7}, nil
}

func (m *movingShard) ClusterStatus(context.Context, *rpc.StatusRequest, ...grpc.CallOption) (*rpc.ClusterStatusResponse, error) {
	nodes := []*rpc.Node{{Id: "a"}, {Id: "b"}}
	layout := &rpc.Layout{Replicas: []*rpc.Replicas{{Shard: 1, Voters: []string{"a"}, Leaving: []string{"b"}}}}
	shard := &rpc.ShardStatus{Shard: 1, Voters: m.voters, ChecksumIndex: 7, Checksum: []byte{1}}
	return &rpc.ClusterStatusResponse{
		State: &rpc.ControlState{Nodes: nodes, Layout: layout, Placements: []*rpc.Placement{{Shards: []uint32{1}}}},
		Nodes: []*rpc.NodeStatus{{Node: nodes[0], Shards: []*rpc.ShardStatus{shard}}, {Node: nodes[1]}},
	}, nil
}

func TestCompareWaitsOnlyForMembers(t *testing.T) {
	for laterVoters, want := range map[string]error{"a": nil, "a b": ErrNotCompared} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			core := &movingShard{voters: []string{"a", "b"}, laterVoters: strings.Fields(laterVoters)}

			sums, err := Compare(ctx, core, func(int, int) {})
			if err != nil {
				t.Fatal(err)
			}

			if got := Agreement(sums); !errors.Is(got, want) {
				t.Errorf("with the voters %s: got %v, want %v", laterVoters, got, want)
			}
		})
	}
}

// electingShard is a shard that has no leader until a certain time.
type electingShard struct {
	movingShard
	electedAt time.Time
}

func (e *electingShard) CompareReplicas(ctx context.Context, req *rpc.BeginChecksumRequest, _ ...grpc.CallOption) (*rpc.BeginChecksumResponse, error) {
	if time.Now().Before(e.electedAt) {
		return &rpc.BeginChecksumResponse{Code: uint32(protocol.NoLeader), Message: "no leader"}, nil
	}
	return e.movingShard.CompareReplicas(ctx, req)
}

func TestCompareWaitsForAnElectionButNotForAnOutage(t *testing.T) {
	for leaderless, wantErr := range map[time.Duration]bool{3 * time.Second: false, time.Minute: true} {
		synctest.Test(t, func(t *testing.T) {
			core := &electingShard{electedAt: time.Now().Add(leaderless)}
			core.voters = []string{"a"}
			core.laterVoters = core.voters

			_, err := Compare(t.Context(), core, func(int, int) {})

			if gotErr := err != nil; gotErr != wantErr {
				t.Errorf("without a leader for %s: got the error %v, want one: %t", leaderless, err, wantErr)
			}
		})
	}
}
