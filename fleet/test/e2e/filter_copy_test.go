package e2e

import (
	"fmt"
	"io"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/ops/await"
	"github.com/barrage-im/barrage/protocol/ops/need"
)

// An edge that starts while no core node is reachable uses the rules that it had when it
// stopped. They apply from the first message after core is back.
func TestRulesOutliveCoreAndEdge(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	g := startTarget(t)
	keys, rules := t.TempDir(), filepath.Join(t.TempDir(), "rules")
	o := g.command(t, 0)
	o.tool(t, "filter", "key", "--out", keys)
	list, key := wordList(t, "block", "zounds"), filepath.Join(keys, "filter.key")

	// An edge without trusted keys refuses rules, and reports that.
	o.fail(t, []string{"refuse", "filter.keys"}, "filter", "push", list, "--key", key)
	edge := g.edges[0]
	if n := metric(t, edge, `barrage_filter_refused_total{reason="no_key"}`); n != 1 {
		t.Errorf("%v refusals because of a missing key", n)
	}
	for i, e := range g.edges {
		e.stop(settle)
		e.args = append(e.args, "--filter-keys", filepath.Join(keys, "filter.pub"))
		if i == 0 {
			e.args = append(e.args, "--filter-dir", rules)
		}
		e.start(t)
	}
	waitReady(t, g.edges...)
	inForce(t, edge, 1)
	// The edges detached cleanly before the restart, so there is no wait of 15 s for their leases
	// to expire.
	for deadline := time.Now().Add(5 * time.Second); ; time.Sleep(20 * time.Millisecond) { // real processes, real time
		out := o.run(t, "filter", "status")
		if strings.Count(out, "in force") == 2 && !strings.Contains(out, "waiting") {
			break
		}
		if time.Now().After(deadline) {
			t.Fatalf("want two edges with the rules in force:\n%s", out)
		}
	}
	says(t, o.run(t, "filter", "push", wordList(t, "block", "zounds", "gadzooks"), "--key", key), "in force")
	inForce(t, edge, 2)

	edge.stop(settle)
	g.cores[0].kill()
	edge.start(t)
	inForce(t, edge, 2)
	says(t, edge.said(t), "filter rules are in force, restored from a copy")
	if err := edge.askReady(t.Context()); err == nil {
		t.Error("an edge without core says that it is ready")
	}

	g.cores[0].start(t)
	v := g.enter(t, 0, "ann", "lobby")
	v.refused(t, "gadzooks", protocol.Blocked)
	v.say(t, "hello")
	if n := metric(t, edge, `barrage_filter_messages_total{verdict="block"}`); n != 1 {
		t.Errorf("%v messages blocked, want 1", n)
	}
}

// inForce waits until an edge has a version of the default set in force.
func inForce(t *testing.T, edge *process, version float64) {
	t.Helper()
	await.True(t, fmt.Sprintf("%s has version %v in force", edge.name, version), func() bool {
		return edge.get(t.Context(), "/metrics", io.Discard) == nil && metric(t, edge, `barrage_filter_version{set="default"}`) == version &&
			metric(t, edge, "barrage_filter_words") > 0
	})
}
