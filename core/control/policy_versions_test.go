package control_test

import (
	"fmt"
	"testing"

	"github.com/barrage-im/barrage/core/control"
	"github.com/barrage-im/barrage/protocol/rpc"
)

func putTable(in *rpc.PutPolicies) *rpc.ControlCommand {
	return &rpc.ControlCommand{Actor: "bob", Op: &rpc.ControlCommand_PutPolicies{PutPolicies: in}}
}

func TestPolicyVersionsAreBounded(t *testing.T) {
	r := placed(t)
	for v := range uint64(120) {
		r.must(t, 5, putTable(&rpc.PutPolicies{Expect: v, Policies: []*rpc.Policy{{Pattern: fmt.Sprint(v + 1)}}}))
	}
	r.reload(t)
	all := control.PolicyVersions(r.Control)
	if v := all[0]; len(all) != 100 || v.Version != 21 || v.Policies[0].Pattern != "21" || v.Actor != "bob" {
		t.Errorf("%d versions, beginning with %v", len(all), v)
	}
}

// An older node passes unknown fields on into the log, and its replica ignores them.
func TestLevel3IgnoresNewPolicyFields(t *testing.T) {
	r := newReplica()
	raise := func(level uint32) {
		r.responses(t, "ok", &rpc.ControlCommand{Op: &rpc.ControlCommand_RaiseLevel{RaiseLevel: &rpc.RaiseLevel{Level: level}}})
	}
	r.must(t, 1, &rpc.ControlCommand{Op: &rpc.ControlCommand_Init{Init: &rpc.Init{
		Cluster: "c1", Placements: []*rpc.Placement{{Name: "default", Shards: []uint32{1}, Survive: "zone"}},
	}}}, putNode(&rpc.Node{Id: "a", Address: "a:1", Region: "eu", Voter: true, Level: rpc.Level}))
	raise(3)
	r.responses(t, "ok", changePlacement(&rpc.ChangePlacement{Name: "default", Rooms: &rpc.PatternList{Patterns: []string{"a*"}}, Basis: 1}))
	r.responses(t, "ok", putTable(&rpc.PutPolicies{Policies: []*rpc.Policy{{Pattern: "old"}}, AcceptLoss: true, Basis: 1}))
	audit := r.Audit(0, 0)
	if r.State().Placements[0].Rooms != nil || len(control.PolicyVersions(r.Control)) != 1 || audit[len(audit)-1].Detail != "version 1: old" {
		t.Errorf("level 3 has stored something new: %v, %v", r.State(), audit)
	}
	raise(4)
	r.responses(t, "ok", putTable(&rpc.PutPolicies{Expect: 1}))
	if all := control.PolicyVersions(r.Control); len(all) != 2 || all[0].Policies[0].Pattern != "old" {
		t.Errorf("the table from level 3 is not kept: %v", all)
	}
}

func TestPlacementPatterns(t *testing.T) {
	r := placed(t)
	basis := control.Basis(r.State())
	rooms := func(patterns ...string) *rpc.ControlCommand {
		return changePlacement(&rpc.ChangePlacement{Name: "tokyo", Create: true, Rooms: &rpc.PatternList{Patterns: patterns}, Basis: basis})
	}
	r.responses(t, "1 to 144 bytes", rooms(""))
	r.responses(t, "single *", rooms("jp**"))
	r.responses(t, "moderation feed", rooms("mod:jp-*"))
	r.responses(t, "ok", rooms("jp-*"))
	r.responses(t, "still has room patterns", changePlacement(&rpc.ChangePlacement{Name: "tokyo", Remove: true}))
	r.responses(t, "try again", rooms())
	r.responses(t, "try again", putTable(&rpc.PutPolicies{Basis: basis}))
}
