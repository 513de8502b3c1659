package client_test

import (
	"fmt"
	"testing"
	"testing/synctest"

	"github.com/barrage-im/barrage/protocol/client"
	"github.com/barrage-im/barrage/protocol/client/clienttest"
	"github.com/barrage-im/barrage/protocol/wire"
)

func TestSamplesAreOptIn(t *testing.T) {
	both(t, func(t *testing.T, s *clienttest.Server) {
		var got, missed [3]uint64
		for i, o := range []client.JoinOptions{{}, {Samples: true}, {DeliverRate: 20}} {
			_, err := dial(t, s).Join(t.Context(), "lobby", o, client.Events{
				OnMessages: func(ms []client.Message) { got[i] += uint64(len(ms)) },
				OnGap:      func(g client.Gap) { missed[i] += g.Count() },
			})
			if err != nil {
				t.Fatal(err)
			}
		}
		var burst []*wire.Message
		for i := range 100 {
			burst = append(burst, &wire.Message{Text: fmt.Sprint(i % 30), Moderator: i == 3})
		}
		s.Burst("lobby", 5, burst...)
		synctest.Wait()
		if got != [3]uint64{100, 6, 21} || missed != [3]uint64{0, 94, 79} {
			t.Errorf("got %v messages, and gaps of %v", got, missed)
		}
	})
}
