package core_test

import (
	crand "crypto/rand"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/barrage-im/barrage/core/replica"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/peer/pki"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/testkit/await"
	"github.com/barrage-im/barrage/protocol/testkit/need"
)

func (c *cluster) recoverArgs(shard uint32, flags ...string) []string {
	return append([]string{"recover", fmt.Sprint(shard), "--server", c.nodes[0].cfg.Advertise, "--tls", c.certificate(pki.Operator)}, flags...)
}

// recoverShard returns the new shard once it has a leader, and every running node knows it.
func (c *cluster) recoverShard(shard uint32, flags ...string) uint32 {
	c.t.Helper()
	offline(c.t, c.recoverArgs(shard, append(flags, "--yes")...)...)
	await.True(c.t, "all nodes have the new route", func() bool {
		return !slices.ContainsFunc(c.nodes, func(n *node) bool { return n.Core != nil && rpc.Successor(c.status(n), shard) == shard })
	})
	next := rpc.Successor(c.newest(), shard)
	c.leads(next)
	return next
}

func (c *cluster) awaitRecoverySource(n *node, want string) {
	c.t.Helper()
	op := c.operator(n)
	await.True(c.t, "the recovery source is "+want, func() bool {
		d, _ := op.ShowRoom(c.t.Context(), &rpc.HeadRequest{Room: "jp-a"})
		return d.GetRecoverySource() == want
	})
}

func TestRecoverFromALearner(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	c := startRegions(t, "eu", "eu", "eu", "jp", "jp", "jp")
	eu, jp := c.nodes[0], c.nodes[3:]
	c.place(&rpc.ChangePlacement{Name: rpc.DefaultPlacement, Home: new("eu"), Survive: new(rpc.SurviveZone), Voters: new(uint32(3))})
	c.place(&rpc.ChangePlacement{Name: "tokyo", Home: new("jp"), Survive: new(rpc.SurviveZone), Learners: new(uint32(1))}, "jp-*")
	old, _ := rpc.ShardOf(c.settle(), "jp-a")
	c.operate(jp[0], &rpc.Moderate{Room: "jp-a", Action: protocol.Ban, User: "eve"})
	before, lobby := c.say(jp[0], "jp-a", "one")[0], c.say(eu, "lobby", "one")[0]
	await.True(t, "the learner has the message", func() bool {
		return slices.ContainsFunc(c.nodes[:3], func(n *node) bool {
			return n.Shard(old) != nil && n.Shard(old).AppliedIndex() >= c.leads(old).Shard(old).AppliedIndex()
		})
	})
	learner := c.nodes[slices.IndexFunc(c.nodes, func(n *node) bool { return n.Shard(old) != nil })]
	learner.kill(t)
	for _, n := range jp {
		c.awaitRecoverySource(n, "none")
	}
	c.start(learner)
	c.ready(learner)
	c.awaitRecoverySource(jp[0], "replica")
	refuses(t, "needs no recovery", c.recoverArgs(old, "--empty", "--yes")...)
	refuses(t, "control shard", c.recoverArgs(0, "--empty", "--yes")...)

	for _, n := range jp {
		n.kill(t)
	}
	await.Success(t, "the shard has no leader", func() error { _, err := run(t, c.recoverArgs(old, "--dry-run")...); return err })
	refuses(t, "add --yes", c.recoverArgs(old)...)
	next := c.recoverShard(old)
	if r := c.say(eu, "jp-a", "two")[0]; r.GetSeq() != 2 || r.GetEpoch() == before.GetEpoch() {
		t.Errorf("the room began with %v, and goes on with %v", before, r)
	}
	if r := c.say(eu, "lobby", "two")[0]; r.GetEpoch() != lobby.GetEpoch() {
		t.Error("a room of another shard has a new epoch")
	}
	audit, err := c.operator(c.leads(next)).Audit(t.Context(), &rpc.AuditRequest{Shard: next})
	if got := c.banned(c.leads(next), "jp-a"); !slices.Equal(got, []string{"eve"}) || len(audit.GetRecords()) != 1 {
		t.Errorf("banned: %v; audit: %v, %v", got, audit, err)
	}
	refuses(t, "already been recovered", c.recoverArgs(old, "--yes")...)

	stored := func(n *node) bool {
		ids, _ := replica.StoredShards(n.cfg.Data)
		return slices.Contains(ids, old)
	}
	c.must(c.asOperator().SetLayoutPaused(t.Context(), &rpc.PauseLayout{Paused: true}))
	for _, n := range jp { // the region was not lost after all
		c.start(n)
	}
	await.True(t, "the old replicas are stopped", func() bool { return len(c.holders(old)) == 0 })
	if !stored(jp[0]) {
		t.Error("an old replica is deleted while the new shard has one copy")
	}
	c.must(c.asOperator().SetLayoutPaused(t.Context(), &rpc.PauseLayout{}))
	c.settle()
	await.True(t, "the old replicas are deleted", func() bool { return !slices.ContainsFunc(c.nodes, stored) })
	c.shows(jp[0], "jp-a", "ann one", "ann two")
}

func TestRecoverAConfinedShard(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	c, jp, old := startTokyo(t, inJapan(0))
	eu, dir, marked := c.nodes[0], t.TempDir(), crand.Text()
	erased := roomOf(t, c.newest(), old, "jp-erased")
	c.say(jp, "jp-a", marked)
	c.say(jp, erased, "private")
	c.awaitRecoverySource(jp, "none")
	full, settings := filepath.Join(dir, "full"), filepath.Join(dir, "settings")
	offline(t, c.backupOf(eu, "--out", full)...)
	c.awaitRecoverySource(jp, "backup")
	c.operate(jp, &rpc.Moderate{Room: "jp-a", Action: protocol.Ban, User: "eve"})
	offline(t, c.backupOf(eu, "--out", settings, "--only", "settings")...)
	if res, err := c.operator(jp).EraseUser(t.Context(), &rpc.EraseUserRequest{User: "ann", Rooms: erased}); err != nil || res.GetCode() != 0 {
		t.Fatal(res, err)
	}

	id := jp.Node()
	jp.kill(t)
	await.True(t, "the lost shard has a series to alert on", func() bool {
		families, _ := eu.registry.Gather()
		for _, f := range families {
			for _, m := range f.GetMetric() {
				if f.GetName() == "barrage_replica_leader_known" && m.GetLabel()[0].GetValue() == fmt.Sprint(old) {
					return m.GetGauge().GetValue() == 0
				}
			}
		}
		return false
	})
	refuses(t, "no node that responds has a replica", c.recoverArgs(old, "--yes")...)
	refuses(t, "may be stored only in jp", c.recoverArgs(old, "--from", full, "--yes")...)
	c.command(eu, "remove", id, "--lost")
	c.replaceDisk(jp)
	await.Success(t, "the new node has joined", func() error { _, err := run(t, c.recoverArgs(old, "--empty", "--dry-run")...); return err })
	if plan := offline(t, c.recoverArgs(old, "--empty", "--dry-run")...); !strings.Contains(plan, "only the backup of") {
		t.Errorf("the plan does not mention the backup:\n%s", plan)
	}
	others := slices.DeleteFunc(slices.Clone(rpc.FindPlacement(c.newest(), "tokyo").GetShards()), func(s uint32) bool { return s == old })
	c.recoverShard(old, "--from", full+","+settings)
	for _, shard := range others {
		c.recoverShard(shard, "--empty")
	}
	c.settle()
	c.restart(jp)
	c.shows(jp, "jp-a", "ann "+marked)
	if got := brief(c.history(jp, erased, 2)); strings.Contains(fmt.Sprint(got), "private") || len(c.banned(jp, "jp-a")) != 1 {
		t.Errorf("the erased room has %q, and jp-a bans %v", got, c.banned(jp, "jp-a"))
	}
	if files := hasText(t, eu, marked); len(files) > 0 {
		t.Errorf("the confined text is in %v", files)
	}

	// A backup from before the recovery still fits newer settings.
	offline(t, c.backupOf(eu, "--out", settings+"2", "--only", "settings")...)
	restored, n, _ := restoreFrom(t, full+","+settings+"2")
	restored.shows(n, "jp-a", "ann "+marked)
}

func TestRecoverEmptyThenFromOldDirectory(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	c, jp, old := startTokyo(t, inJapan(0))
	c.say(jp, "jp-a", "lost")
	jp.kill(t)
	spare := &node{cfg: c.config(len(c.nodes) + 1)}
	spare.cfg.Region, c.nodes = "jp", append(c.nodes, spare)
	c.start(spare)
	await.Success(t, "the new node has joined", func() error { _, err := run(t, c.recoverArgs(old, "--empty", "--dry-run")...); return err })
	next := c.recoverShard(old, "--empty")
	c.say(c.nodes[0], "jp-a", "new")
	c.shows(spare, "jp-a", "ann new")

	// The new shard is lost before it has a second copy, and the first node comes back.
	spare.kill(t)
	c.start(jp)
	await.True(t, "the old replica is stopped", func() bool { return jp.Shard(old) == nil })
	refuses(t, "may still have its rooms", c.recoverArgs(next, "--yes")...)
	jp.kill(t)
	copied := t.TempDir()
	if err := os.CopyFS(copied, os.DirFS(jp.cfg.Data)); err != nil {
		t.Fatal(err)
	}
	c.start(jp)
	await.Success(t, "the node responds", func() error { _, err := run(t, c.recoverArgs(next, "--empty", "--dry-run")...); return err })
	c.recoverShard(next, "--from", copied)
	c.say(jp, "jp-a", "again")
	c.shows(jp, "jp-a", "ann lost", "ann again")
}
