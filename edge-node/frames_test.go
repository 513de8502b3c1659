package edgenode

import (
	"testing"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/wire"
)

func connect(token string) *wire.ClientFrame {
	return &wire.ClientFrame{Command: &wire.ClientFrame_Connect{Connect: &wire.Connect{Token: token}}}
}

func refresh(token string) *wire.ClientFrame {
	return &wire.ClientFrame{Command: &wire.ClientFrame_Refresh{Refresh: &wire.Refresh{Token: token}}}
}

func ping() *wire.ClientFrame {
	return &wire.ClientFrame{Command: &wire.ClientFrame_Ping{Ping: &wire.Ping{}}}
}

func joining(room string, change ...func(*wire.Join)) *wire.ClientFrame {
	j := &wire.Join{Room: room}
	for _, f := range change {
		f(j)
	}
	return &wire.ClientFrame{Command: &wire.ClientFrame_Join{Join: j}}
}

func since(epoch string, seq uint64) func(*wire.Join) {
	return func(j *wire.Join) { j.Epoch, j.Since = epoch, new(seq) }
}

func leaving(room string) *wire.ClientFrame {
	return &wire.ClientFrame{Command: &wire.ClientFrame_Leave{Leave: &wire.Leave{Room: room}}}
}

func reading(room string) *wire.ClientFrame {
	return &wire.ClientFrame{Command: &wire.ClientFrame_History{History: &wire.History{Room: room}}}
}

func listing(room string) *wire.ClientFrame {
	return &wire.ClientFrame{Command: &wire.ClientFrame_Members{Members: &wire.Members{Room: room}}}
}

func publish(room, key, text string) *wire.ClientFrame { return ordered(room, key, text, 0) }

func ordered(room, key, text string, order uint64) *wire.ClientFrame {
	return &wire.ClientFrame{Command: &wire.ClientFrame_Publish{Publish: &wire.Publish{Room: room, Key: key, Text: text, Order: order}}}
}

// code returns the code of a refusal, or OK for any other frame.
func code(f *wire.ServerFrame) protocol.Code { return protocol.Code(f.GetError().GetCode()) }

func refused(t *testing.T, f *wire.ServerFrame, want protocol.Code) {
	t.Helper()
	if code(f) != want {
		t.Errorf("got %v, want %v", f, want)
	}
}
