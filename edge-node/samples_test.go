package edgenode

import (
	"net/http"
	"testing"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/wire"
)

func TestSamplesReachOnlyThoseWhoUnderstandThem(t *testing.T) {
	core := startCore(t)
	core.Policy(func(p *rpc.Policy) { p.DeliverRate = 5 })
	e := startEdge(t, core)
	ann, old := enter(t, e, "ws-json", "ann"), enter(t, e, "tcp", "old")
	ann.join("lobby", func(j *wire.Join) { j.Samples = true })
	old.join("lobby")
	wall := events(t, e, "/v1/rooms/lobby/events?samples=true").next
	wanted(t, wall, "joined", "lobby")

	core.Append("lobby", texts(500)...)
	ann.wait("a sample", func(f *wire.ServerFrame) bool { return f.GetBatch().GetDropped() > 0 })
	wanted(t, wall, "sample", `"dropped":`)
	old.expect("lobby", 1, 500)
	core.Put("lobby", protocol.RecordMark{Moderator: true}, "mia", "", "be kind", nil)
	ann.wait("the moderator's mark", func(f *wire.ServerFrame) bool {
		ms := f.GetBatch().GetMessages()
		return len(ms) > 0 && ms[len(ms)-1].GetModerator()
	})
	for _, query := range []string{"deliver_rate=7", "deliver_rate=fast", "samples=perhaps"} {
		if r := events(t, e, "/v1/rooms/lobby/events?"+query); r.status != http.StatusBadRequest {
			t.Errorf("%s: status %d", query, r.status)
		}
	}
}

func TestSamplesWaitForTheClustersLevel(t *testing.T) {
	core := startCore(t)
	core.Level(1)
	ann := enter(t, startEdge(t, core), "tcp", "ann")
	ann.join("lobby", func(j *wire.Join) { j.DeliverRate = 5 })
	core.Append("lobby", texts(500)...)
	ann.expect("lobby", 1, 500)
}
