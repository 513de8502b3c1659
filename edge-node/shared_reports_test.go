package edgenode

import (
	"fmt"
	"testing"

	"github.com/barrage-im/barrage/edge-node/coretest"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/wire"
)

// maxWaitingReports is how many reported messages a review queue takes.
const maxWaitingReports = 1000

func reporting(seq uint64) *wire.ClientFrame {
	return &wire.ClientFrame{Command: &wire.ClientFrame_Moderate{Moderate: &wire.Moderate{Room: "lobby", Action: protocol.Report, Seq: seq}}}
}

// reportAll lets a crowd report the first message, and checks that all get this code.
func (c crowd) reportAll(t *testing.T, want protocol.Code) {
	t.Helper()
	for i, reply := range c.call(func(int) *wire.ClientFrame { return reporting(1) }) {
		if code(reply) != want {
			t.Fatalf("viewer %d: got %v, want %s", i, reply, want.Name())
		}
	}
}

// wantReporters checks how many reporters the lobby's only waiting item lists, and returns them.
func wantReporters(t *testing.T, core *coretest.Core, want int) []string {
	t.Helper()
	res, _ := core.ReadReview(t.Context(), &rpc.RoomRequest{Room: "lobby", State: protocol.StateWaiting})
	items := res.GetPage().GetItems()
	if len(items) != 1 || len(items[0].GetReporters()) != want {
		t.Fatalf("the queue has %v, want one item with %d reporters", items, want)
	}
	return items[0].GetReporters()
}

// startReporting returns a crowd in the lobby, whose first message is rude.
func startReporting(t *testing.T) (*coretest.Core, crowd) {
	t.Helper()
	t.Parallel()
	core := startCore(t)
	core.Append("lobby", "rude")
	return core, joinCrowd(t, core)
}

func TestCrowdSharesReports(t *testing.T) {
	for name, c := range map[string]struct {
		prepare func(*coretest.Core)
		want    protocol.Code
	}{
		"of a visible message": {func(*coretest.Core) {}, protocol.OK},
		"of a retracted message": {func(core *coretest.Core) {
			core.Moderate(&rpc.Moderate{Room: "lobby", Action: protocol.Retract, Seq: 1, Rank: uint32(rpc.Rank_OWNER)})
		}, protocol.NotFound},
		"into a full queue": {func(core *coretest.Core) {
			for i := range maxWaitingReports {
				core.Moderate(&rpc.Moderate{Room: "lobby", Action: protocol.Report, Seq: core.Append("lobby", "spam"), Actor: fmt.Sprint("reporter", i)})
			}
		}, protocol.QueueFull},
	} {
		t.Run(name, func(t *testing.T) {
			core, crowd := startReporting(t)
			c.prepare(core)
			commandsBefore := len(core.Moderated())

			crowd.reportAll(t, c.want)

			if commands := len(core.Moderated()) - commandsBefore; commands > viewers/3 {
				t.Errorf("%d reports took %d commands", viewers, commands)
			}
		})
	}
}

func TestSharedReportsListTheirReporters(t *testing.T) {
	core, crowd := startReporting(t)

	// Repeats by one user take no place in the list.
	for range 12 {
		crowd[:1].reportAll(t, protocol.OK)
	}
	crowd[1:50].reportAll(t, protocol.OK)
	reporters := wantReporters(t, core, 10)

	// A purge frees a place, although the edge cannot know that yet.
	core.Lag(true)
	core.Moderate(&rpc.Moderate{Room: "lobby", Action: protocol.Purge, Actor: "olga", User: reporters[0], Rank: uint32(rpc.Rank_OWNER)})
	wantReporters(t, core, 9)
	crowd[50:].reportAll(t, protocol.OK)
	wantReporters(t, core, 10)
}

func TestSharedReportsObeyBansThatTheEdgeLacks(t *testing.T) {
	core, crowd := startReporting(t)
	crowd[:20].reportAll(t, protocol.OK)

	core.Lag(true)
	core.Moderate(&rpc.Moderate{Room: "lobby", Action: protocol.Ban, User: "viewer29", Rank: uint32(rpc.Rank_OWNER)})
	replies := crowd[20:30].call(func(int) *wire.ClientFrame { return reporting(1) })

	refused(t, replies[9], protocol.Banned)
}

func TestReportsWithAnOldCoreNode(t *testing.T) {
	core, crowd := startReporting(t)
	core.OmitSanctionsVersion()

	crowd[:50].reportAll(t, protocol.OK)

	wantReporters(t, core, 10)
}

// The leader may be far away or missing, while pages come from the nearest replica.
func TestSharedReportsDoNotBlockPages(t *testing.T) {
	core := startCore(t)
	core.Append("lobby", "rude")
	crowd := enterCrowd(t, startEdge(t, core, func(c *Config) { c.Tails.Readers = 1 }))
	for _, viewer := range crowd {
		viewer.join("lobby")
	}
	crowd[:10].reportAll(t, protocol.OK)
	crowd[0].call(reading("lobby"))

	reached := make(chan struct{})
	release := make(chan struct{})
	core.WhileModerating(func() {
		close(reached)
		<-release
	})
	report := crowd[10].send(reporting(1))
	<-reached
	page := crowd[1].call(reading("lobby"))
	close(release)

	if page.GetMessages() == nil {
		t.Errorf("got %v, want a page", page)
	}
	if reply := crowd[10].reply(report); reply.GetModerated() == nil {
		t.Errorf("the report got %v, want it to outlast the page", reply)
	}
}
