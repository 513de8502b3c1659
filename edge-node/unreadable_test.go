package edgenode

import (
	"testing"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/wire"
)

// If a browser truncates a text in the middle of an emoji, only that message is lost. Later
// messages with order numbers are accepted, and the connection stays open.
func TestHalfAnEmojiCostsOneMessage(t *testing.T) {
	core := startCore(t)
	e := startEdge(t, core)
	for format, raw := range map[string]string{
		"ws-json":  `{"id":1000,"publish":{"room":"lobby","key":"k2","text":"see you \ud83d","order":2}}` + "\n",
		"ws-proto": string(protocol.AppendFrame(nil, []byte("\x08\xe8\x07\x32\x10\x0a\x05lobby\x1a\x02k2\x22\x01\xff\x30\x02"))),
	} {
		c := enter(t, e, format, format)
		c.join("lobby")
		in := func(key string, order uint64) *wire.ServerFrame { return c.call(ordered("lobby", key, key, order)) }
		if f := in("k1", 1); f.GetPublished() == nil {
			t.Fatalf("%s: %v", format, f)
		}
		if err := c.conn.WriteFrames([]byte(raw)); err != nil {
			t.Fatal(err)
		}
		refused(t, c.reply(1000), protocol.Malformed)
		if f := in("k3", 3); f.GetPublished() == nil {
			t.Errorf("%s: the next message: %v", format, f)
		}
		if f := in("k5", 5); code(f) != protocol.OutOfOrder {
			t.Errorf("%s: a skipped order number was accepted: %v", format, f)
		}
	}
}
