package core_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/barrage-im/barrage/protocol/peer/outage"
	"github.com/barrage-im/barrage/protocol/peer/pki"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/testkit/need"
)

// responds reports whether a node answers on a new connection.
func (c *cluster) responds(n *node) bool {
	conn := c.dial(n, pki.Operator, "op")
	defer func() { _ = conn.Close() }()
	ctx, cancel := context.WithTimeout(c.t.Context(), time.Second)
	defer cancel()
	_, err := rpc.NewOperatorClient(conn).GetNode(ctx, &rpc.StatusRequest{})
	return err == nil
}

// isolate starts a drill of a node that outlasts the test, and waits for the outage.
func (c *cluster) isolate(n *node) {
	c.t.Helper()
	drill := &rpc.PutDrill{Drill: &rpc.Drill{Part: rpc.PartCore, Name: n.cfg.Node, ForMs: uint32(rpc.MaxDrill.Milliseconds())}}
	c.change("the drill",
		func(op rpc.OperatorClient) (*rpc.ControlResult, error) { return op.StartDrill(c.t.Context(), drill) },
		func(state *rpc.ControlState) bool { return state.GetDrill() != nil })
	eventually(c.t, "the node is off the network", func() bool { return !c.responds(n) })
}

// awaitAbortRecord waits until a node has the record of an abort, and checks its reason.
func (c *cluster) awaitAbortRecord(n *node, wantReason string) {
	c.t.Helper()
	eventually(c.t, "the node is on the network", func() bool { return c.responds(n) })

	op := c.operator(n)
	var report *rpc.DrillReport
	eventually(c.t, "the drill has a report", func() bool {
		res, _ := op.GetDrills(c.t.Context(), &rpc.StatusRequest{})
		for _, record := range res.GetRecords() {
			for _, report = range record.GetReports() {
				return true
			}
		}
		return false
	})
	if report.GetVerdict() != outage.VerdictAborted || !strings.Contains(report.GetFindings()[0], wantReason) {
		c.t.Errorf("got the report %v, want an abort with %q", report, wantReason)
	}
}

func TestLostQuorumAbortsDrill(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	c := startSteadyCluster(t, 3)
	drilled := c.nodes[2]
	c.isolate(drilled)

	c.nodes[1].kill(t)

	// The record needs the drilled node's vote.
	c.awaitAbortRecord(drilled, "too few working voters")

	// With the drill's time still running, a restart must not take the quorum away again.
	c.restart(drilled)
	c.setPolicy(&rpc.Policy{Pattern: "after-*"})
}

func TestOperatorAbortsDrill(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	for name, asked := range map[string]int{"through another node": 0, "through the drilled node": 2} {
		t.Run(name, func(t *testing.T) {
			c := startSteadyCluster(t, 3)
			conn := c.dial(c.nodes[asked], pki.Operator, "ann")
			if _, err := rpc.NewDrillsClient(conn).Check(t.Context(), &rpc.StatusRequest{}); err != nil {
				t.Fatal(err)
			}
			c.isolate(c.nodes[2])

			if _, err := rpc.NewOperatorClient(conn).AbortDrill(t.Context(), &rpc.AbortDrillRequest{}); err != nil {
				t.Fatal(err)
			}

			c.awaitAbortRecord(c.nodes[2], "ann asked for it")
		})
	}
}
