package layout

import (
	"strings"
	"testing"

	"github.com/barrage-im/barrage/core/replica"
	"github.com/barrage-im/barrage/core/shards"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/testkit/await"
)

func TestDeletionIsNotConfirmedBeforeTheSplit(t *testing.T) {
	t.Parallel()
	p := startPair(t)
	p.moveAway(p.split(1))
	p.awaitDeletions()

	if got, want := p.cleanUp(), "shard 1 has not applied the split"; !strings.Contains(got, want) {
		t.Errorf("before the split, the node waits for %q, want %q", got, want)
	}
}

func TestLateChildIsDeleted(t *testing.T) {
	t.Parallel()
	for name, meanwhile := range map[string]func(p *pair, child uint32){
		"at once":         func(*pair, uint32) {},
		"after a restart": func(p *pair, _ uint32) { p.restartLate() },
		"after an older release has confirmed the deletion": func(p *pair, child uint32) {
			p.record(&rpc.LayoutStep{Step: &rpc.LayoutStep_Deleted{Deleted: &rpc.Deleted{Shard: child, Node: "late"}}})
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p := startPair(t)
			child := p.split(1)
			p.moveAway(child)
			meanwhile(p, child)

			p.deliver()
			p.awaitOpened(child)

			p.awaitReplicas([]uint32{1})
		})
	}
}

func TestLateGrandchildIsDeleted(t *testing.T) {
	t.Parallel()
	p := startPair(t)
	child := p.split(1)
	grandchild := p.split(child)
	p.moveAway(grandchild)

	p.deliver()
	p.awaitOpened(grandchild)

	p.awaitReplicas([]uint32{1, child})
}

func TestGrandchildOfDeletedChildIsKept(t *testing.T) {
	t.Parallel()
	p := startPair(t)
	child := p.split(1)
	grandchild := p.split(child)
	p.moveAway(child)

	p.deliver()
	p.awaitOpened(child)

	p.awaitReplicas([]uint32{1, grandchild})
	p.awaitCaughtUp(grandchild)
}

func TestLateChildThatMovedBackIsKept(t *testing.T) {
	t.Parallel()
	p := startPair(t)
	child := p.split(1)
	p.moveAway(child)
	p.moveBack(child)

	p.deliver()

	p.awaitReplicas([]uint32{1, child})
	p.awaitCaughtUp(child)
}

// In both cases the node never applies the entry of a split, so it must not wait for it.
func TestSplitsThatAreNeverApplied(t *testing.T) {
	t.Parallel()
	splitTwice := func(t *testing.T) (p *pair, kept uint32) {
		p = startPair(t)
		p.moveAway(p.split(1))
		return p, p.split(1)
	}

	t.Run("a snapshot replaces the entries", func(t *testing.T) {
		t.Parallel()
		p, kept := splitTwice(t)
		if err := p.leader.Shard(1).Wipe(t.Context()); err != nil {
			t.Fatal(err)
		}
		p.restartLeader()

		p.deliver()

		p.awaitReplicas([]uint32{1, kept})
		p.awaitCaughtUp(kept)
		if _, opened := p.opened.Load(kept - 1); opened {
			t.Error("the node has applied the first split, want a snapshot instead")
		}
	})

	t.Run("the parent moves away", func(t *testing.T) {
		t.Parallel()
		p, kept := splitTwice(t)

		p.moveAway(1)

		p.awaitReplicas([]uint32{kept})
		p.awaitCaughtUp(kept)
	})
}

func (p *pair) recordRecovery(step *rpc.RecoveryStep) {
	p.t.Helper()
	p.change(&rpc.ControlCommand{Op: &rpc.ControlCommand_RecoveryStep{RecoveryStep: step}})
}

// The data of a replaced shard is kept while its successor lacks voters, but the replica must not run.
func TestLateChildThatWasRecoveredIsStopped(t *testing.T) {
	t.Parallel()
	p := startPair(t)
	child := p.split(1)
	successor := child + 1
	recovery := &rpc.Cut{Id: p.state().GetLayout().GetLastCut() + 1, From: child, To: successor, Split: true, Recovery: true}
	p.recordRecovery(&rpc.RecoveryStep{Step: &rpc.RecoveryStep_Reserve{Reserve: successor}})
	p.recordRecovery(&rpc.RecoveryStep{Step: &rpc.RecoveryStep_Commit{Commit: recovery}, Node: "leader"})

	p.deliver()
	p.awaitOpened(child)
	p.awaitReplicas([]uint32{1}, child)

	p.restartLate()
	p.awaitReplicas([]uint32{1}, child)

	// Once the successor has all its members, the old data goes.
	want := &rpc.Replicas{Shard: successor, Voters: []string{"leader"}, Learners: []string{"late"}}
	p.record(&rpc.LayoutStep{Step: &rpc.LayoutStep_Want{Want: want}})
	p.record(&rpc.LayoutStep{Step: &rpc.LayoutStep_Settled{Settled: successor}})
	p.awaitReplicas([]uint32{1, successor})
}

func TestShardOfAbortedRecoveryIsDeleted(t *testing.T) {
	t.Parallel()
	p := startPair(t)
	const seeded = 2
	p.recordRecovery(&rpc.RecoveryStep{Step: &rpc.RecoveryStep_Reserve{Reserve: seeded}})
	p.recordRecovery(&rpc.RecoveryStep{Step: &rpc.RecoveryStep_Abort{Abort: seeded}})
	p.awaitDeletions()

	if err := p.late.SeedShard(seeded, func(*replica.Draft) error { return nil }); err != nil {
		t.Fatal(err)
	}

	p.awaitReplicas([]uint32{1})
}

// A node may apply a split before control has recorded it.
func TestEarlyChildIsKept(t *testing.T) {
	t.Parallel()
	p := startPair(t)
	p.deliver()
	plan := &rpc.Cut{From: 1, Split: true, Rules: []*rpc.CutRule{{Pattern: "a*", Moves: true}}}
	p.record(&rpc.LayoutStep{Step: &rpc.LayoutStep_Plan{Plan: &rpc.PlannedCut{Cut: plan, Placement: rpc.DefaultPlacement}}})
	decision := &rpc.CutShard{Cut: p.state().GetLayout().GetPlanned().GetCut()}
	decision.FirstIndex, decision.Members = p.leader.Shard(1).PlanChild()
	child := decision.GetCut().GetTo()

	p.submit(1, &rpc.Command{Op: &rpc.Command_CutShard{CutShard: decision}})
	await.True(t, "the child runs", func() bool { return p.late.Shard(child) != nil })
	early := p.late.Shard(child)
	p.awaitReplicas([]uint32{1, child})
	p.record(&rpc.LayoutStep{Step: &rpc.LayoutStep_Decided{Decided: decision}})

	p.awaitReplicas([]uint32{1, child})
	if shards.Closed(early) {
		t.Error("the child was deleted before control had recorded the split")
	}
}
