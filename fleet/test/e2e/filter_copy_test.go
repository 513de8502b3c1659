package e2e

import (
	"fmt"
	"io"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/barrage-im/barrage/fleet/test/rig"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/testkit/await"
	"github.com/barrage-im/barrage/protocol/testkit/need"
)

// An edge that starts while no core node is reachable uses the rules that it had when it
// stopped. They apply from the first message after core is back.
func TestRulesOutliveCoreAndEdge(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	g := startTarget(t)
	keys, rules := t.TempDir(), filepath.Join(t.TempDir(), "rules")
	o := g.CLI(t, 0)
	o.RunLocal(t, "filter", "key", "--out", keys)
	list, key := wordList(t, "block", "zounds"), filepath.Join(keys, "filter.key")

	// An edge without trusted keys refuses rules, and reports that.
	o.Refused(t, []string{"refuse", "filter.keys"}, "filter", "push", list, "--key", key)
	edge := g.Edges[0]
	if n := metric(t, edge, `barrage_filter_refused_total{reason="no_key"}`); n != 1 {
		t.Errorf("%v refusals because of a missing key", n)
	}
	for i, e := range g.Edges {
		e.Stop(rig.Timeout)
		e.Args = append(e.Args, "--filter-keys", filepath.Join(keys, "filter.pub"))
		if i == 0 {
			e.Args = append(e.Args, "--filter-dir", rules)
		}
		e.Start(t)
	}
	rig.WaitReady(t, g.Edges...)
	inForce(t, edge, 1)
	// The edges detached cleanly before the restart, so there is no wait of 15 s for their leases
	// to expire.
	for deadline := time.Now().Add(5 * time.Second); ; time.Sleep(20 * time.Millisecond) { // real processes, real time
		out := o.Run(t, "filter", "status")
		if strings.Count(out, "in force") == 2 && !strings.Contains(out, "waiting") {
			break
		}
		if time.Now().After(deadline) {
			t.Fatalf("want two edges with the rules in force:\n%s", out)
		}
	}
	wantText(t, o.Run(t, "filter", "push", wordList(t, "block", "zounds", "gadzooks"), "--key", key), "in force")
	inForce(t, edge, 2)

	edge.Stop(rig.Timeout)
	g.Cores[0].Kill()
	edge.Start(t)
	inForce(t, edge, 2)
	wantText(t, edge.Output(t), "filter rules are in force, restored from a copy")
	if err := edge.CheckReady(t.Context()); err == nil {
		t.Error("an edge without core says that it is ready")
	}

	g.Cores[0].Start(t)
	v := enterRoom(t, g.Cluster, 0, "ann", "lobby")
	v.refused(t, "gadzooks", protocol.Blocked)
	v.post(t, "hello")
	if n := metric(t, edge, `barrage_filter_messages_total{verdict="block"}`); n != 1 {
		t.Errorf("%v messages blocked, want 1", n)
	}
}

// inForce waits until an edge has a version of the default set in force.
func inForce(t *testing.T, edge *rig.Process, version float64) {
	t.Helper()
	await.True(t, fmt.Sprintf("%s has version %v in force", edge.Name, version), func() bool {
		return edge.Get(t.Context(), "/metrics", io.Discard) == nil && metric(t, edge, `barrage_filter_version{set="default"}`) == version &&
			metric(t, edge, "barrage_filter_words") > 0
	})
}
