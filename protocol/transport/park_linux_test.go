package transport

import (
	"crypto/tls"
	"errors"
	"io"
	"net"
	"testing"
	"time"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/testkit/await"
	"github.com/barrage-im/barrage/protocol/testkit/need"
)

// everyParked runs body for each transport whose connections are parked.
func everyParked(t *testing.T, o Options, body func(t *testing.T, r *rig)) {
	t.Helper()
	for _, name := range []string{"tcp", "tls", "ws/proto", "wss/proto"} {
		t.Run(name, func(t *testing.T) { body(t, newRig(t, name, o, nil)) })
	}
}

func awaitParked(t *testing.T, s *recorder) {
	t.Helper()
	await.True(t, "an idle connection gives up its goroutine", func() bool { return s.conn.(*conn).parking.state.Load() == parked })
}

// parked returns both ends of a parked connection.
func (r *rig) parked(t *testing.T) (*ClientConn, *recorder) {
	t.Helper()
	c, s := r.connect(t)
	sendPing(t, c, 1)
	wait(t, "the first frame", s.frames)
	awaitParked(t, s)
	return c, s
}

func TestParkedConnectionEndsInEveryWay(t *testing.T) {
	need.Tier(t, need.Slow)
	o := Options{CloseWait: 50 * time.Millisecond, WriteStall: 50 * time.Millisecond, FrameTimeout: 50 * time.Millisecond}
	everyParked(t, o, func(t *testing.T, r *rig) {
		for _, way := range []struct {
			name string
			end  func(*ClientConn, Conn)
			want error
		}{
			{"a last frame and the end together", func(c *ClientConn, _ Conn) { sendPing(t, c, 1); _ = tcpOf(c.nc).CloseWrite() }, io.EOF},
			{"CloseWith without an answer", func(_ *ClientConn, s Conn) { s.CloseWith(nil, protocol.CloseReplaced) }, &protocol.Error{Code: protocol.CloseReplaced}},
			{"a stalled write", func(_ *ClientConn, s Conn) { _ = s.Send(make([]byte, 32<<20)) }, &protocol.Error{Code: protocol.CloseSlow}},
			{"half a frame", func(c *ClientConn, _ Conn) { _, _ = c.nc.Write(r.image(ping(Proto, 2))[:3]) }, &protocol.Error{Code: protocol.CloseMalformed}},
			{"the listener closes", func(*ClientConn, Conn) { r.shut() }, &protocol.Error{Code: protocol.CloseDraining}},
		} {
			c, s := r.parked(t)
			way.end(c, s.conn)
			if err := wait(t, "the end after "+way.name, s.closed); !errors.Is(err, way.want) {
				t.Errorf("%s: the session got the error %v, want %v", way.name, err, way.want)
			}
		}
	})
}

// Each frame arrives while the reader is about to park.
func TestParkingLosesNoFrame(t *testing.T) {
	everyParked(t, Options{}, func(t *testing.T, r *rig) {
		c, s := r.parked(t)
		for range 1000 {
			sendPing(t, c, 1)
			wait(t, "a frame", s.frames)
		}
	})
}

func TestEventAfterLastReadPreventsParking(t *testing.T) {
	c := &conn{parking: parking{poller: new(poller), watched: true}}
	c.beginRead()
	c.wake()
	if c.park() != nil {
		t.Error("the connection was parked, and the event is lost")
	}
}

// blocker is a Handler that waits for release in every frame after the first.
type blocker struct {
	recorder
	release <-chan struct{}
	begun   bool
}

func (b *blocker) OnFrame(f []byte) {
	b.recorder.OnFrame(f)
	if b.begun {
		<-b.release
	}
	b.begun = true
}

func TestBlockedHandlersDelayNoParkedConnection(t *testing.T) {
	sessions := make(chan *recorder, 1)
	r := newRig(t, "tcp", Options{}, func(c Conn) Handler {
		b := &blocker{recorder: recorder{c, make(chan []byte, 1), nil, make(chan error, 1)}, release: t.Context().Done()}
		sessions <- &b.recorder
		return b
	})
	r.sessions = sessions
	all := map[*ClientConn]*recorder{}
	for range 2*maxEvents + 1 {
		c, s := r.parked(t)
		all[c] = s
	}
	for c := range all {
		sendPing(t, c, 1)
	}
	for _, s := range all {
		wait(t, "a frame", s.frames)
	}
}

// corked buffers writes while its field "on" is set.
type corked struct {
	net.Conn
	on   bool
	kept []byte
}

func (c *corked) Write(b []byte) (int, error) {
	if !c.on {
		return c.Conn.Write(b)
	}
	c.kept = append(c.kept, b...)
	return len(b), nil
}

func TestConnectionIsParkedInsideTLSRecord(t *testing.T) {
	r := newRig(t, "tls", Options{}, nil)
	nc := dialTCP(t, r.address())
	cork := &corked{Conn: nc}
	secure := tls.Client(cork, &tls.Config{RootCAs: r.opts.TLS.RootCAs, ServerName: "127.0.0.1"})
	if err := secure.HandshakeContext(t.Context()); err != nil {
		t.Fatal(err)
	}
	s := wait(t, "a session", r.sessions)
	cork.on = true
	for range 6 {
		_, _ = secure.Write(ping(Proto, 1)) // corked never fails
	}
	// Each piece completes two records. The first ends in a header, the second in a body.
	size := len(cork.kept) / 6
	for _, piece := range [][]byte{cork.kept[:2*size+2], cork.kept[2*size+2 : 4*size+9], cork.kept[4*size+9:]} {
		write(t, nc, piece)
		for range 2 {
			if wait(t, "a frame", s.frames) == nil {
				t.Fatalf("closed: %v", <-s.closed)
			}
		}
		awaitParked(t, s)
	}
}
