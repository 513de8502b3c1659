package client_test

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/barrage-im/barrage/protocol/client"
	"github.com/barrage-im/barrage/protocol/client/clienttest"
)

// recoveringDialer lets edgeA respond again while edgeB is being dialled.
type recoveringDialer struct{ *clienttest.Server }

func (d recoveringDialer) Dial(ctx context.Context, endpoint string) (client.Conn, error) {
	if endpoint == edgeB {
		d.Delay(edgeA, false)
		time.Sleep(100 * time.Millisecond)
	}
	return d.Server.Dial(ctx, endpoint)
}

func TestViewerStaysIfSlowEdgeRespondsFirst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := clienttest.New()
		c := dial(t, s, func(cfg *client.Config) { cfg.Endpoints, cfg.Dialer = []string{edgeA, edgeB}, recoveringDialer{s} })
		_, got := join(t, c, "lobby", client.JoinOptions{})
		for i := range 10 {
			if i == 3 {
				s.Delay(edgeA, true)
			}
			appendMessages(s, 1)
			settle(time.Second)
		}
		if !slices.Equal(s.Dials(), []string{edgeA, edgeB}) {
			t.Errorf("dialled %v, want each edge once", s.Dials())
		}
		wantConnected(t, s, edgeA)
		wantSeqs(t, got, upTo(10))
	})
}
