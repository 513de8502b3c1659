package edgenode

import (
	"fmt"
	"strings"
	"testing"

	"github.com/barrage-im/barrage/edge-node/overload"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/testkit/await"
	"github.com/barrage-im/barrage/protocol/testkit/need"
	"github.com/barrage-im/barrage/protocol/wire"
)

func TestFloodIsRejectedAndQuietRoomIsNot(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	core := startCore(t)
	core.Policy(func(p *rpc.Policy) { p.MessageBytes, p.UserRate, p.UserBurst = 32_000, 10_000, 10_000 })
	e := startEdge(t, core)
	flooder, ann := enter(t, e, "tcp", "flooder"), enter(t, e, "tcp", "ann")
	send := func(c *peer, room string, key, size int) uint64 {
		return c.send(&wire.ClientFrame{Command: &wire.ClientFrame_Publish{Publish: &wire.Publish{
			Room: room, Key: fmt.Sprint(key), Text: strings.Repeat("a", size), TimeoutMs: 60_000,
		}}})
	}
	core.Silence(true)
	var last uint64
	for i := range 300 { // more than a lane can take
		last = send(flooder, "final", i, 32_000)
	}
	if reply := flooder.reply(last); protocol.Code(reply.GetError().GetCode()) != protocol.Overloaded {
		t.Fatalf("the flood got %v", reply)
	}
	id := send(ann, "quiet", 0, 10)
	ann.call(&wire.ClientFrame{Command: &wire.ClientFrame_Ping{Ping: &wire.Ping{}}})
	core.Silence(false)
	core.Reset()
	if reply := ann.reply(id); reply.GetPublished() == nil {
		t.Errorf("the quiet room got %v", reply)
	}
}

func TestBusyEdgeRedirectsNewClientsOnce(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	core := startCore(t)
	core.PutEdge(&rpc.Edge{Incarnation: 2, Region: "eu", Endpoints: []string{"tcp://spare"}})
	e := startEdge(t, core)
	arrive := func(resume string) (redirects []*wire.ServerFrame, next string) {
		c, hello := dial(t, e, "tcp"), connect("anonymous:ann")
		hello.GetConnect().Resume = resume
		next = c.call(hello).GetConnected().GetResume()
		c.join("lobby") // it is served in any case
		return c.received(func(f *wire.ServerFrame) bool { return f.GetReconnect() != nil }), next
	}
	overloadWith := func(spare ...uint64) {
		await.True(t, "the edge is busy", func() bool {
			e.overload.Shed(overload.Chat, overload.CPU, 1)
			core.SendShare(&rpc.Share{Spare: spare})
			return core.Edge(e.core.Incarnation()).GetLoad().GetBusy() && len(e.core.Share().GetSpare()) == len(spare)
		})
	}

	overloadWith()
	if redirects, _ := arrive(""); len(redirects) > 0 || e.Ready() != nil {
		t.Errorf("without a spare edge: redirects %v, readiness %v", redirects, e.Ready())
	}
	overloadWith(2)
	redirects, resume := arrive("")
	if len(redirects) != 1 || redirects[0].GetReconnect().GetEndpoints()[0] != "tcp://spare" {
		t.Errorf("a new client got %v", redirects)
	}
	if redirects, _ := arrive(resume); len(redirects) > 0 {
		t.Errorf("a client that came back got %v", redirects)
	}
}
