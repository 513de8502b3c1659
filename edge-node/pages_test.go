package edgenode

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/testkit/await"
	"github.com/barrage-im/barrage/protocol/wire"
)

// fullPage is enough text for the largest reply.
func fullPage() []string { return slices.Repeat([]string{strings.Repeat("x", 4000)}, 33) }

// The pages together are far larger than the outbox and the sockets' buffers.
func TestConcurrentPagesAllArrive(t *testing.T) {
	core := startCore(t)
	core.Append("lobby", fullPage()...)
	c := enter(t, startEdge(t, core, func(c *Config) { c.Limits.ReadBurst = 1000 }), "tcp", "ann")
	c.pause()
	var pages []uint64
	for range 80 {
		pages = append(pages, c.send(reading("lobby")), c.send(listing("lobby")))
	}
	published := c.send(publish("studio", "k", "meanwhile"))
	await.True(t, "the publish is stored although pages wait", func() bool { return len(core.Texts("studio")) == 1 })
	c.goOn()
	for _, id := range append(pages, published) {
		if f := c.reply(id); f.GetError() != nil {
			t.Fatalf("command %d: %v", id, f)
		}
	}
}

func TestRequestsForPagesAreBounded(t *testing.T) {
	core := startCore(t)
	core.Append("lobby", "hi")
	c := enter(t, startEdge(t, core, func(c *Config) { c.Limits.ReadBurst = 1000 }), "tcp", "ann")
	release := make(chan struct{})
	defer close(release)
	core.WhileReading(func() { <-release })
	var last uint64
	for range 300 {
		last = c.send(reading("lobby"))
	}
	refused(t, c.reply(last), protocol.Overloaded)
}

// Joins of rooms that are new to the edge are all accepted before the first one is answered.
func TestJoinsWithManyMessagesDoNotCloseTheConnection(t *testing.T) {
	const rooms = 80
	core := startCore(t)
	for i := range rooms {
		core.Append(fmt.Sprint("room", i), fullPage()...)
	}
	e := startEdge(t, core)
	c, other := enter(t, e, "tcp", "ann"), enter(t, e, "tcp", "bob")
	recent := func(j *wire.Join) { j.Recent = 30 }
	c.pause()
	var joins []uint64
	for i := range rooms {
		joins = append(joins, c.send(joining(fmt.Sprint("room", i), recent)))
	}
	for i := range rooms { // afterwards the edge has had the time to respond to ann
		other.join(fmt.Sprint("room", i))
	}
	c.goOn()
	for i, id := range joins {
		f := c.reply(id)
		await.True(t, "the join succeeds", func() bool {
			if code(f) == protocol.Overloaded {
				f = c.call(joining(fmt.Sprint("room", i), recent))
			}
			return code(f) != protocol.Overloaded
		})
		if len(f.GetJoined().GetMessages()) != 30 {
			t.Fatalf("room %d: %d messages, error %v", i, len(f.GetJoined().GetMessages()), f.GetError())
		}
	}
}
