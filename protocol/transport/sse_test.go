package transport

import (
	"slices"
	"strings"
	"testing"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/wire"
)

func TestBatchBecomesEvents(t *testing.T) {
	records := protocol.AppendRecord(nil, 7, 1000, protocol.AppendBody(nil, "ann", "", "", "<b>\n\x00\u2028", nil))
	records = protocol.AppendMarkedRecord(records, 8, 2000, protocol.RecordMark{Retracts: 7}, nil)
	const want = `event: sample
data: {"dropped":2,"merged":1}

id: 2s.7
data: {"seq":7,"time_ms":1000,"sender":"ann","text":"\u003cb\u003e\n\u0000\u2028"}

id: 2s.8
event: retract
data: {"seq":8,"time_ms":2000,"retracts":7}

`
	if got, err := Events.EncodeBatch("lobby", "2s", 1, 2, records); err != nil || string(got) != want {
		t.Errorf("got %q, error %v", got, err)
	}
	if _, err := Events.EncodeBatch("lobby", "2s", 0, 0, records[:len(records)-1]); err == nil {
		t.Error("damaged records were encoded")
	}
}

func TestPushesBecomeEventsAndRepliesStayFrames(t *testing.T) {
	var frames []byte
	for _, f := range []*wire.ServerFrame{
		{Body: &wire.ServerFrame_Presence{Presence: &wire.Presence{Room: "lobby", Members: 3}}},
		{Id: 3, Body: &wire.ServerFrame_Reactions{Reactions: &wire.Reactions{Room: "lobby"}}},
		{Body: &wire.ServerFrame_Gap{Gap: &wire.Gap{First: 1, Last: 9, Epoch: "2s"}}},
	} {
		frames = protocol.AppendServer(frames, Events.Encoding(), f)
	}
	events, frame, rest := CutEvents(Events.AppendImage(nil, frames))
	if string(events) != "event: presence\ndata: "+`{"room":"lobby","members":3}`+"\n\n" || string(frame) != `{"id":3,"reactions":{"room":"lobby"}}` {
		t.Errorf("got %q, then %q", events, frame)
	}
	events, frame, rest = CutEvents(rest)
	if string(events) != "id: 2s.9\nevent: gap\ndata: "+`{"first":1,"last":9,"epoch":"2s"}`+"\n\n" || frame != nil || len(rest) > 0 {
		t.Errorf("got %q, then %q and %q", events, frame, rest)
	}
}

func TestTextFramesAreFoundInMessagesOfAnySize(t *testing.T) {
	var messages []byte
	var want, got []string
	for _, size := range []int{1, 200, 70_000} {
		long := strings.Repeat("x", size)
		messages, want = WSText.AppendImage(messages, []byte("a\n"+long+"\n")), append(want, "a", long)
	}
	err := TextFrames(messages, func(frame []byte) error { got = append(got, string(frame)); return nil })
	if err != nil || !slices.Equal(got, want) {
		t.Errorf("%d frames, want %d; error %v", len(got), len(want), err)
	}
}
