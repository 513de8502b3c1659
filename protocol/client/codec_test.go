package client

import (
	"bytes"
	"testing"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/wire"
)

func TestAppendPublishWritesWhatTheSchemaSays(t *testing.T) {
	long := string(bytes.Repeat([]byte("x"), 300))
	for _, m := range []Message{{}, {Key: "k", Text: "t"}, {Key: "k", Kind: long, Text: long, Data: []byte(long), Traceparent: "00-1-2-01"}} {
		for _, enc := range []protocol.Encoding{protocol.Proto, protocol.JSON} {
			c := codec{enc: enc}
			want := c.append(nil, &wire.ClientFrame{Id: 300, Command: &wire.ClientFrame_Publish{Publish: &wire.Publish{
				Room: "lobby", Key: m.Key, Kind: m.Kind, Text: m.Text, Data: m.Data, Order: 7, TimeoutMs: 30_000, Traceparent: m.Traceparent,
			}}})
			if got := c.appendPublish(nil, 300, "lobby", &m, 7, 30_000); !bytes.Equal(got, want) {
				t.Errorf("%v: got %x, want %x", enc, got, want)
			}
		}
	}
}

func TestAppendPublishAllocatesNothing(t *testing.T) {
	dst, m := make([]byte, 0, 100), Message{Key: "k", Text: "t"}
	if n := testing.AllocsPerRun(100, func() { codec{enc: protocol.Proto}.appendPublish(dst, 1, "lobby", &m, 1, 1) }); n != 0 {
		t.Errorf("%v allocations, want 0", n)
	}
}
