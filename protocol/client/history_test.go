package client_test

import (
	"errors"
	"testing"
	"time"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/client"
	"github.com/barrage-im/barrage/protocol/client/clienttest"
	"github.com/barrage-im/barrage/protocol/wire"
)

func TestHistoryByTime(t *testing.T) {
	both(t, func(t *testing.T, s *clienttest.Server) {
		c := dial(t, s)
		for range 3 {
			settle(time.Second)
			s.Append("lobby", &wire.Message{Text: "hi"})
		}
		o := client.HistoryOptions{Time: time.Now(), Earlier: 1}
		page, err := c.History(t.Context(), "lobby", o)
		if err != nil {
			t.Fatalf("got %v, want no error", err)
		}
		if page.TimeSeq != 3 {
			t.Errorf("page.TimeSeq: got %v, want 3", page.TimeSeq)
		}
		if len(page.Messages) != 2 {
			t.Fatalf("page.Messages: got %d, want 2: %+v", len(page.Messages), page.Messages)
		}
	})
}

func TestHistoryDetectsServerIgnoringTime(t *testing.T) {
	both(t, func(t *testing.T, s *clienttest.Server) {
		s.Append("lobby", &wire.Message{Text: "hello"})
		s.Command = func(_ string, f *wire.ClientFrame) *wire.ServerFrame {
			if h := f.GetHistory(); h != nil {
				h.TimeMs = 0
			}
			return nil
		}
		_, err := dial(t, s).History(t.Context(), "lobby", client.HistoryOptions{Time: time.Now()})
		if !errors.Is(err, &protocol.Error{Code: protocol.Unsupported}) {
			t.Error(err)
		}
	})
}
