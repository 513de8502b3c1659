package service

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/barrage-im/barrage/protocol/rpc"
)

func TestDrillWaitsAMomentForAVoterToFollow(t *testing.T) {
	for followsAfter, wantReady := range map[time.Duration]bool{time.Second: true, time.Minute: false} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			fetch := func(context.Context) (*rpc.ClusterStatusResponse, error) {
				voters := []string{"a", "b"}
				leader := &rpc.ShardStatus{State: "leader", Leader: "a", Voters: voters}
				if time.Since(began) < followsAfter {
					leader.NotFollowing = []string{"b"}
				}
				return &rpc.ClusterStatusResponse{Nodes: []*rpc.NodeStatus{
					{Node: &rpc.Node{Id: "a"}, Shards: []*rpc.ShardStatus{leader}},
					{Node: &rpc.Node{Id: "b"}, Shards: []*rpc.ShardStatus{{State: "follower", Leader: "a", Voters: voters}}},
				}}, nil
			}

			st, err := StatusForDrill(t.Context(), fetch)
			if err != nil {
				t.Fatal(err)
			}

			if err := CheckDrillReady(st); (err == nil) != wantReady {
				t.Errorf("with a voter that follows after %s: got %v, want ready = %t", followsAfter, err, wantReady)
			}
		})
	}
}
