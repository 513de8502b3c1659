package session

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"
)

// slowConn is a conn of an edge that is short of CPU time.
type slowConn struct {
	conn
	delay time.Duration
}

func (c *slowConn) Send(image []byte) error {
	time.Sleep(c.delay)
	return c.conn.Send(image)
}

// A throttled edge misses ticks. If its drain took longer for that, it would be killed before the end.
func TestMoveRequestsKeepToTheWindow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const window, pause = 2 * time.Second, 8 * drainStep
		s := newServer(t, Default(), anybody)
		conns := make([]slowConn, 80)
		var all []*Session
		for i := range conns {
			c := s.Accept(&conns[i]).(*Session)
			c.OnFrame(frame(1, fmt.Sprint("user", i)))
			conns[i].take(t)
			if i%20 == 0 {
				conns[i].delay = pause
			}
			all = append(all, c)
		}
		began := time.Now()
		s.requestMoves(t.Context(), all, window)
		if took := time.Since(began); took < window || took > window+drainStep {
			t.Errorf("the requests took %v, want %v", took, window)
		}
		for i := range conns {
			if got := conns[i].take(t); len(got) != 1 || got[0].GetReconnect() == nil {
				t.Errorf("client %d got %v, want one request to move", i, got)
			}
		}
	})
}
