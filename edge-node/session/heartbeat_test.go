package session

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/ops/steady"
	"github.com/barrage-im/barrage/protocol/transport"
	"github.com/barrage-im/barrage/protocol/wire"
)

// heartbeats removes the frames that were sent, and counts the heartbeats among them.
func (c *conn) heartbeats(t *testing.T) (n int) {
	t.Helper()
	for _, f := range c.take(t) {
		if f.GetHeartbeat() != nil {
			n++
		}
	}
	return n
}

func (c *conn) closed() protocol.Code {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.code
}

// stall makes the connection busy, or free again.
func (c *conn) stall(busy bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.busy = busy
}

func heartbeatAck(seq uint32) *wire.ClientFrame {
	return &wire.ClientFrame{Command: &wire.ClientFrame_HeartbeatAck{HeartbeatAck: &wire.HeartbeatAck{Seq: seq}}}
}

// bubble runs a server in a synctest bubble, where the test controls the time.
func bubble(t *testing.T, cfg Config, body func(t *testing.T, s *Server)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		s := newServer(t, cfg, anybody)
		body(t, s)
		s.Close()
	})
}

func enter(t *testing.T, s *Server, user string) (*conn, transport.Handler) {
	t.Helper()
	c := &conn{}
	h := s.Accept(c)
	h.OnFrame(frame(1, user))
	return c, h
}

// In a room with a message every second, a client that only listens gets heartbeats as
// often as in a quiet room. If it does not respond, it is closed as soon.
func TestUnresponsiveClientClosesDespiteTraffic(t *testing.T) {
	bubble(t, Default(), func(t *testing.T, s *Server) {
		dead, frozen := enter(t, s, "dead")
		alive, listens := enter(t, s, "alive")
		requested := 0
		var gone time.Duration
		for second := range 600 {
			synctest.Sleep(time.Second)
			for _, h := range []transport.Handler{frozen, listens} {
				h.(*Session).beat.Sent.Store(steady.Nano(time.Now())) // as the room's messages do
			}
			if alive.heartbeats(t) > 0 {
				requested++
				listens.OnFrame(payloadOf(heartbeatAck(0)))
			}
			if dead.closed() != 0 && gone == 0 {
				gone = time.Duration(second+1) * time.Second
			}
		}
		if limit := s.cfg.Heartbeat + s.cfg.HeartbeatTimeout + 3*time.Second; dead.closed() != protocol.CloseHeartbeat || gone > limit {
			t.Errorf("the silent client was closed with %v after %v, want at most %v", dead.closed(), gone, limit)
		}
		if got := alive.closed(); got != 0 {
			t.Errorf("close code of the responsive client: got %v, want 0", got)
		}
		if requested < 20 {
			t.Errorf("heartbeats in 10 minutes: got %v, want at least 20", requested)
		}
		if requested > 24 {
			t.Errorf("heartbeats in 10 minutes: got %v, want at most 24", requested)
		}

		frozen.OnClose(nil)
		listens.OnClose(nil)
	})
}

// A heartbeat may wait behind frames that the connection has not accepted yet. The time
// for the ack starts when the heartbeat is sent.
func TestHeartbeatTimeoutStartsAtSend(t *testing.T) {
	bubble(t, Default(), func(t *testing.T, s *Server) {
		c, h := enter(t, s, "slow")
		c.stall(true)
		time.Sleep(s.cfg.Heartbeat + 2*s.cfg.HeartbeatTimeout)
		c.stall(false)
		h.OnWritable()
		time.Sleep(s.cfg.HeartbeatTimeout - time.Second)
		if c.heartbeats(t) != 1 || c.closed() != 0 {
			t.Errorf("closed with %v before it could answer", c.closed())
		}
		time.Sleep(4 * time.Second)
		if c.closed() != protocol.CloseHeartbeat {
			t.Errorf("closed with %v without an answer", c.closed())
		}
		h.OnClose(nil)
	})
}

// A phone that loses its network leaves an open connection each time. These connections
// must not prevent it from connecting, and a connection that responds must not be closed
// for a new one.
func TestSilentConnectionsGiveWayToTheirUser(t *testing.T) {
	cfg := Default()
	cfg.PerUser = 3
	cfg.HeartbeatTimeout = time.Hour // so that no heartbeat ends the connections
	bubble(t, cfg, func(t *testing.T, s *Server) {
		first, h1 := enter(t, s, "ann")
		time.Sleep(time.Second)
		second, h2 := enter(t, s, "ann")
		alive, h3 := enter(t, s, "ann")
		if c, h := enter(t, s, "ann"); c.closed() != protocol.CloseUserConnections {
			t.Errorf("beyond the limit: closed with %v", c.closed())
		} else {
			h.OnClose(nil)
		}
		time.Sleep(s.cfg.Heartbeat + responseTime + time.Second)
		h3.OnFrame(payloadOf(heartbeatAck(0)))
		for i, c := range []*conn{first, second} {
			fresh, h := enter(t, s, "ann")
			if fresh.closed() != 0 || c.closed() != protocol.CloseHeartbeat {
				t.Errorf("connection %d was closed with %v, the silent one with %v", i, fresh.closed(), c.closed())
			}
			defer h.OnClose(nil)
		}
		h1.OnClose(nil) // its place was given to another connection already
		h2.OnClose(nil)
		if c, h := enter(t, s, "ann"); c.closed() != protocol.CloseUserConnections || alive.closed() != 0 {
			t.Errorf("closed with %v, the one that answers with %v", c.closed(), alive.closed())
		} else {
			h.OnClose(nil)
		}
		h3.OnClose(nil)
	})
}

// A hookedConn calls sent before Send returns.
type hookedConn struct {
	conn
	sent func()
}

func (c *hookedConn) Send(image []byte) error {
	defer c.sent()
	return c.conn.Send(image)
}

// On a busy machine, the ack can be read before the write of the heartbeat returns.
func TestResponseDuringTheWriteOfTheHeartbeatCounts(t *testing.T) {
	bubble(t, Default(), func(t *testing.T, s *Server) {
		c, beats := &hookedConn{}, 0
		var h transport.Handler
		c.sent = func() {
			if c.heartbeats(t) > 0 {
				beats++
				h.(*Session).beat.Heard(steady.Nano(time.Now())) // what OnFrame does before it needs the lock
				time.Sleep(time.Millisecond)
			}
		}
		h = s.Accept(c)
		h.OnFrame(frame(1, "quick"))
		synctest.Sleep(3*s.cfg.Heartbeat + s.cfg.HeartbeatTimeout)
		if c.closed() != 0 || beats != 3 {
			t.Errorf("closed with %v after %d heartbeats, want it open after 3", c.closed(), beats)
		}
		h.OnClose(nil)
	})
}
