package api

import (
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/barrage-im/barrage/core/members"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/testkit/await"
)

// Deleting an account begins with such a ban, also during an upgrade.
func TestBanOfPatternKeepsALongerOneBelowItsLevel(t *testing.T) {
	const level = 4
	s := startAlone(t, prometheus.NewRegistry())
	placements := []*rpc.Placement{{Name: "default", Shards: []uint32{1}, Survive: "zone"}}
	if err := s.members.Init(t.Context(), &rpc.Init{Cluster: "c", Placements: placements}); err != nil {
		t.Fatal(err)
	}
	node := &rpc.Node{Id: "n1", Address: "127.0.0.1:1", Region: "r", Voter: true, Level: level}
	for _, command := range []*rpc.ControlCommand{
		members.PutNode("test", node),
		{Op: &rpc.ControlCommand_RaiseLevel{RaiseLevel: &rpc.RaiseLevel{Level: level}}},
	} {
		if res := s.control.Change(t.Context(), command); res.GetCode() != 0 {
			t.Fatal(res)
		}
	}
	await.True(t, "the level has risen", func() bool { return s.shards.State().GetLevel() == level })

	for _, step := range []struct {
		durationMS uint64
		wantKept   bool
	}{{3_600_000, false}, {1000, true}, {0, false}, {7_200_000, true}} {
		ban := &rpc.Moderate{Room: "*", Action: protocol.BanAtLeast, User: "eve", DurationMs: step.durationMS, Rank: uint32(rpc.Rank_BACK_END)}
		res, err := s.moderatePattern(t.Context(), ban)
		if err != nil || res.GetResult().GetCode() != 0 {
			t.Fatalf("a ban of %d ms: got %v and %v, want success", step.durationMS, res, err)
		}
		if _, kept := rpc.SanctionEnd(ban, res.GetResult()); kept != step.wantKept {
			t.Errorf("a ban of %d ms: kept is %t, want %t", step.durationMS, kept, step.wantKept)
		}
	}
}
