package client_test

import (
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/client"
	"github.com/barrage-im/barrage/protocol/client/clienttest"
	"github.com/barrage-im/barrage/protocol/wire"
)

func TestReactionsCountOnceAcrossConnections(t *testing.T) {
	both(t, func(t *testing.T, s *clienttest.Server) {
		s.React("lobby", "heart", 10)
		var got [][2]uint64
		room, err := dial(t, s).Join(t.Context(), "lobby", client.JoinOptions{}, client.Events{
			OnReactions: func(list []client.Reaction) { got = append(got, [2]uint64{list[0].Total, list[0].Added}) },
		})
		if err != nil {
			t.Fatal(err)
		}
		if err := room.React(t.Context(), "heart", 2); err != nil {
			t.Fatal(err)
		}
		if err := room.React(t.Context(), "heart", -1); !errors.Is(err, &protocol.Error{Code: protocol.BadArgument}) {
			t.Errorf("a negative count: %v", err)
		}
		s.Do(func() { s.Deliver = func(*wire.ServerFrame) *wire.ServerFrame { return nil } })
		lost := make(chan error, 1)
		go func() { lost <- room.React(t.Context(), "heart", 3) }()
		synctest.Wait()
		s.Do(func() { s.Deliver = nil })
		s.Break()
		if err := <-lost; !errors.Is(err, &protocol.Error{Code: protocol.Timeout}) {
			t.Errorf("a lost reply: %v", err)
		}
		settle(time.Minute)
		s.Do(func() { // an edge that is behind
			s.Deliver = func(f *wire.ServerFrame) *wire.ServerFrame {
				if m := f.GetReactions(); m != nil {
					m.Totals[0].Total = 1
				}
				return f
			}
		})
		s.React("lobby", "heart", 1)
		synctest.Wait()
		if want := [][2]uint64{{10, 0}, {12, 2}, {15, 3}}; !slices.Equal(got, want) {
			t.Errorf("totals and additions %v, want %v", got, want)
		}
	})
}
