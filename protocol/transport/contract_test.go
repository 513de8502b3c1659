package transport

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/testkit/need"
	"github.com/barrage-im/barrage/protocol/wire"
)

// These tests check the contract of Conn and Handler for every transport.

func TestFramesArriveInOrderHoweverTheyAreSplit(t *testing.T) {
	everyTransport(t, Options{}, func(t *testing.T, r *rig) {
		c, s := r.connect(t)
		const n = 2000
		var stream []byte
		for i := 0; i < n; {
			var frames []byte
			for k := rand.IntN(5) + 1; k > 0 && i < n; k-- {
				i++
				frames = append(frames, ping(r.enc, uint64(i))...)
			}
			stream = append(stream, r.image(frames)...)
		}
		go func() {
			for len(stream) > 0 {
				piece := min(len(stream), rand.IntN(600)+1)
				if _, err := c.nc.Write(stream[:piece]); err != nil {
					return
				}
				stream = stream[piece:]
			}
		}()
		for i := uint64(1); i <= n; i++ {
			expectFrame(t, s, i)
		}
	})
}

func TestFrameInSingleBytesArrivesWhole(t *testing.T) {
	everyTransport(t, Options{}, func(t *testing.T, r *rig) {
		c, s := r.connect(t)
		for _, b := range r.image(ping(r.enc, 7)) {
			write(t, c.nc, []byte{b})
		}
		expectFrame(t, s, 7)
	})
}

func TestLargestFrameArrives(t *testing.T) {
	everyTransport(t, Options{}, func(t *testing.T, r *rig) {
		c, s := r.connect(t)
		room := protocol.MaxClientFrame - 40
		frame := protocol.AppendClient(nil, r.enc, &wire.ClientFrame{Id: 1, Command: &wire.ClientFrame_Refresh{
			Refresh: &wire.Refresh{Token: string(bytes.Repeat([]byte("t"), room))},
		}})
		if err := c.WriteFrames(append(frame, ping(r.enc, 2)...)); err != nil {
			t.Fatal(err)
		}
		if f, err := protocol.DecodeClient(r.enc, wait(t, "the frame", s.frames)); err != nil || len(f.GetRefresh().GetToken()) != room {
			t.Fatal(err)
		}
		wait(t, "the next frame", s.frames)
	})
}

func TestSlowReaderGetsEverythingInOrder(t *testing.T) {
	need.Tier(t, need.Slow)
	everyTransport(t, Options{}, func(t *testing.T, r *rig) {
		c, s := r.connect(t)
		format := s.conn.Info().Format
		const n = 60
		image := func(i int) []byte {
			return format.AppendImage(nil, protocol.AppendServer(nil, r.enc, &wire.ServerFrame{Id: uint64(i), Body: &wire.ServerFrame_Error{
				Error: &wire.Error{Code: 1, Message: string(bytes.Repeat([]byte{'a' + byte(i%26)}, 400_000))},
			}}))
		}
		sent, busy := make(chan error, 1), make(chan struct{}, n)
		go func() {
			for i := 1; i <= n; {
				err := s.conn.Send(image(i))
				switch {
				case err == nil:
					i++
					continue
				case !errors.Is(err, ErrBusy):
					sent <- err
					return
				}
				busy <- struct{}{}
				<-s.writable
			}
			sent <- nil
		}()
		wait(t, "the first refusal", busy)
		for i := 1; i <= n; i++ {
			_ = c.SetReadDeadline(time.Now().Add(waitTimeout)) // for each frame, however slow the machine is
			b, err := c.ReadFrame()
			if err != nil {
				t.Fatalf("frame %d: %v", i, err)
			}
			// Decoding 24 MB of JSON would take longer than sending it.
			if len(b) < 400_000 || len(b) > 400_100 || bytes.Count(b, []byte{'a' + byte(i%26)}) < 400_000 {
				t.Fatalf("frame %d arrived truncated, damaged or out of order: %d bytes, %.80q", i, len(b), b)
			}
		}
		if err := wait(t, "the sender", sent); err != nil {
			t.Error(err)
		}
	})
}

func TestSendNeverBlocksAndAStalledConnectionIsClosed(t *testing.T) {
	need.Tier(t, need.Slow)
	const stall = 200 * time.Millisecond
	everyTransport(t, Options{WriteStall: stall, CloseWait: 100 * time.Millisecond}, func(t *testing.T, r *rig) {
		_, s := r.connect(t)
		image := s.conn.Info().Format.AppendImage(nil, make([]byte, 32<<20)) // more than any socket buffer
		// The client does not read. If Send blocked, it would end with the stall limit
		// and an error.
		began := time.Now()
		first, second := s.conn.Send(image), s.conn.Send(image)
		stalled := errors.Is(second, net.ErrClosed) && time.Since(began) >= stall // the machine stalled between the two
		if first != nil || !errors.Is(second, ErrBusy) && !stalled {
			t.Errorf("sends returned %v and %v", first, second)
		}
		if err := wait(t, "the stall limit", s.closed); !errors.Is(err, &protocol.Error{Code: protocol.CloseSlow}) {
			t.Errorf("closed with %v", err)
		}
		if err := s.conn.Send(image); !errors.Is(err, net.ErrClosed) {
			t.Errorf("send after the close: %v", err)
		}
	})
}

func TestSendWorksLongAfterSlowSend(t *testing.T) {
	everyTransportAtOnce(t, Options{WriteStall: safeLimit}, func(t *testing.T, r *rig) {
		c, s := r.connect(t)
		size := 900_000 // over QUIC such an image is written in the background
		if s.conn.(*conn).socket() != nil {
			size = 32 << 20 // more than any socket buffer
		}
		if err := s.conn.Send(make([]byte, size)); err != nil {
			t.Fatal(err)
		}
		go func() { _, _ = io.Copy(io.Discard, c.nc) }()
		wait(t, "the slow write", s.writable)
		// Wait until the write deadline of the slow write has passed.
		time.Sleep(safeLimit + 100*time.Millisecond)
		if err := s.conn.Send(pong(s.conn.Info().Format, 1)); err != nil {
			t.Errorf("a send after the stall limit has passed: %v", err)
		}
		select {
		case err := <-s.closed:
			t.Errorf("closed: %v", err)
		default:
		}
	})
}

func TestCloseWithTellsBothSides(t *testing.T) {
	everyTransport(t, Options{}, func(t *testing.T, r *rig) {
		c, s := r.connect(t)
		format := s.conn.Info().Format
		if err := s.conn.Send(pong(format, 1)); err != nil {
			t.Fatal(err)
		}
		for range 2 {
			closeWithFrame(s.conn, protocol.CloseReplaced)
		}
		if err := s.conn.Send(pong(format, 2)); err == nil {
			t.Error("a Send after CloseWith succeeded")
		}
		expectClose(t, c, s, protocol.CloseReplaced)
	})
}

func TestCloseWithFollowsWhatIsOnItsWay(t *testing.T) {
	need.Tier(t, need.Slow)
	everyTransport(t, Options{CloseWait: waitTimeout}, func(t *testing.T, r *rig) {
		c, s := r.connect(t)
		format := s.conn.Info().Format
		big := protocol.AppendServer(nil, r.enc, &wire.ServerFrame{Body: &wire.ServerFrame_Error{Error: &wire.Error{Message: string(bytes.Repeat([]byte{'x'}, 1_000_000))}}})
		sent := 0
		for ; sent < 50; sent++ {
			if err := s.conn.Send(format.AppendImage(nil, big)); errors.Is(err, ErrBusy) {
				break
			}
		}
		closeWithFrame(s.conn, protocol.CloseDraining)
		for i := range sent {
			if _, err := c.ReadFrame(); err != nil {
				t.Fatalf("frame %d of %d: %v", i, sent, err)
			}
		}
		expectClose(t, c, s, protocol.CloseDraining)
	})
}

func TestClientCloseIsNoError(t *testing.T) {
	everyTransport(t, Options{}, func(t *testing.T, r *rig) {
		c, s := r.connect(t)
		sendPing(t, c, 1)
		wait(t, "the frame", s.frames)
		if err := c.Close(); err != nil {
			t.Fatal(err)
		}
		if err := wait(t, "the end", s.closed); err != nil && !errors.Is(err, io.EOF) {
			t.Errorf("the session got the error %v", err)
		}
	})
}

func TestAbruptDisconnectIsNoError(t *testing.T) {
	everyTransport(t, Options{}, func(t *testing.T, r *rig) {
		c, s := r.connect(t)
		if err := c.Close(); err != nil {
			t.Fatal(err)
		}
		if err := wait(t, "the end", s.closed); err != nil && !errors.Is(err, io.EOF) {
			t.Errorf("the session got the error %v", err)
		}
	})
}

func TestRefusedConnectionGetsReason(t *testing.T) {
	for _, name := range []string{"tcp", "tls", "ws/proto", "ws/json", "quic", "wt"} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t, name, Options{CloseWait: waitTimeout}, func(c Conn) Handler {
				closeWithFrame(c, protocol.CloseEdgeFull)
				return nil
			})
			expectClose(t, r.dial(t), nil, protocol.CloseEdgeFull)
		})
	}
}

func TestClosingTheListenerEndsItsConnections(t *testing.T) {
	need.Tier(t, need.Slow)
	everyTransport(t, Options{CloseWait: waitTimeout}, func(t *testing.T, r *rig) {
		c, s := r.connect(t)
		ended := make(chan struct{})
		go func() { defer close(ended); r.shut() }()
		expectClose(t, c, s, protocol.CloseDraining)
		_ = c.Close()
		wait(t, "the listener", ended)
		if _, err := Dial(t.Context(), r.url, r.opts); err == nil {
			t.Error("a closed listener accepted a connection")
		}
	})
}

// A client that connects and sends nothing.
func TestSilentClientIsClosed(t *testing.T) {
	everyTransportAtOnce(t, Options{HandshakeTimeout: safeLimit}, func(t *testing.T, r *rig) {
		c, s := r.connect(t)
		expectClose(t, c, s, protocol.CloseHandshakeTimeout)
	})
}

// A frame that arrives slowly, byte by byte. The deadline applies to the whole frame.
func TestTrickledFrameIsClosed(t *testing.T) {
	need.Tier(t, need.Slow)
	everyTransport(t, Options{FrameTimeout: 300 * time.Millisecond}, func(t *testing.T, r *rig) {
		c, s := r.connect(t)
		frame := r.image(protocol.AppendClient(nil, r.enc, &wire.ClientFrame{Id: 1, Command: &wire.ClientFrame_Leave{Leave: &wire.Leave{Room: fmt.Sprintf("%01000d", 1)}}}))
		write(t, c.nc, frame)
		wait(t, "the first frame", s.frames)
		done := make(chan struct{})
		defer close(done)
		go func() {
			tick := time.NewTicker(20 * time.Millisecond)
			defer tick.Stop()
			for _, b := range frame {
				select {
				case <-tick.C:
				case <-done:
					return
				}
				if _, err := c.nc.Write([]byte{b}); err != nil {
					return
				}
			}
		}()
		expectClose(t, c, s, protocol.CloseMalformed)
	})
}

func TestIdleClientIsNotClosed(t *testing.T) {
	need.Tier(t, need.Slow)
	everyTransportAtOnce(t, Options{HandshakeTimeout: safeLimit, FrameTimeout: safeLimit}, func(t *testing.T, r *rig) {
		c, s := r.connect(t)
		for i := range uint64(2) {
			image := r.image(ping(r.enc, i+1))
			for _, piece := range [][]byte{image[:3], image[3:]} {
				write(t, c.nc, piece)
			}
			wait(t, "the frame", s.frames)
			select {
			case err := <-s.closed:
				t.Fatalf("closed: %v", err)
			case <-time.After(safeLimit + 100*time.Millisecond):
			}
		}
	})
}

// Frames that the handler delays arrive later and in order, and the connection can be
// closed meanwhile.
func TestHoldDelaysReading(t *testing.T) {
	need.Tier(t, need.Slow)
	for _, name := range []string{"tcp", "tls", "ws/proto", "ws/json", "quic", "wt"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			sessions := make(chan *pausingHandler, 1)
			r := newRig(t, name, Options{FrameTimeout: 50 * time.Millisecond}, func(c Conn) Handler {
				h := &pausingHandler{recorder{c, make(chan []byte, 100), make(chan struct{}, 1), make(chan error, 1)}}
				sessions <- h
				return h
			})
			c := r.dial(t)
			s := wait(t, "a session", sessions)
			var frames []byte
			for id := range uint64(5) {
				frames = append(frames, ping(r.enc, id+1)...)
			}
			began := time.Now()
			write(t, c.nc, r.image(frames))
			for id := range uint64(5) {
				expectFrame(t, &s.recorder, id+1)
			}
			if took := time.Since(began); took < 4*40*time.Millisecond {
				t.Errorf("five frames in %v", took)
			}
			closeWithFrame(s.conn, protocol.CloseDraining)
			expectClose(t, c, &s.recorder, protocol.CloseDraining)
		})
	}
}

// pausingHandler is a Handler that pauses reading for 40 ms after every frame.
type pausingHandler struct{ recorder }

func (h *pausingHandler) OnFrame(f []byte) {
	h.recorder.OnFrame(f)
	h.conn.Hold(40 * time.Millisecond)
}

// Broken framing, on a byte stream and inside WebSocket messages.
func TestBrokenFramingIsClosed(t *testing.T) {
	cases := []struct {
		name  string
		bytes []byte
		code  protocol.Code
	}{
		{"length 0", []byte{0}, protocol.CloseMalformed},
		{"length 2^32-1", []byte{0xff, 0xff, 0xff, 0xff, 0x0f}, protocol.CloseTooLarge},
		{"length above the limit", []byte{0x81, 0x80, 0x04}, protocol.CloseTooLarge},
		{"length 2^63", []byte{0x80, 0x80, 0x80, 0x80, 0x80, 0x80, 0x80, 0x80, 0x80, 0x01}, protocol.CloseTooLarge},
		{"eleven bytes of length", bytes.Repeat([]byte{0x80}, 11), protocol.CloseTooLarge},
		{"not minimal", []byte{0x82, 0x00, 1, 2}, protocol.CloseMalformed},
		{"garbage after a frame", append(ping(Proto, 1), 0), protocol.CloseMalformed},
	}
	for _, name := range []string{"tcp", "tls", "ws/proto", "quic", "wt"} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t, name, Options{}, nil)
			for _, bad := range cases {
				t.Run(bad.name, func(t *testing.T) {
					c, s := r.connect(t)
					write(t, c.nc, r.image(bad.bytes))
					expectClose(t, c, s, bad.code)
				})
			}
		})
	}
}

// The buffer grows with the bytes received, not with the announced length.
func TestAnnouncedLengthTakesNoMemory(t *testing.T) {
	p := new(streamParser)
	c := &conn{opts: Options{}.withDefaults()}
	if err := p.parse(c, []byte{0x80, 0x80, 0x04, 'x'}); err != nil {
		t.Fatal(err)
	}
	if cap(p.rest) > 64 {
		t.Errorf("the buffer has %d bytes for 4 bytes received", cap(p.rest))
	}
	for range 100 {
		if err := p.parse(c, []byte("y")); err != nil {
			t.Fatal(err)
		}
	}
	if len(p.rest) != 104 || cap(p.rest) > 256 {
		t.Errorf("%d bytes are stored in a buffer of %d", len(p.rest), cap(p.rest))
	}
}

// onIdle calls do once, when a background write has finished and removes its deadline.
type onIdle struct {
	net.Conn
	do func()
}

func (c *onIdle) SetWriteDeadline(at time.Time) error {
	if do := c.do; at.IsZero() && do != nil {
		c.do = nil
		do()
	}
	return c.Conn.SetWriteDeadline(at)
}

// CloseWith may be called after a background write has finished, but before its goroutine
// has ended. That goroutine must not close the connection while another writes the last image.
func TestCloseWithDirectlyAfterAWriteSendsItsImage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		near, far := net.Pipe()
		defer far.Close()
		c := &conn{opts: Options{}.withDefaults()}
		c.nc = &onIdle{near, func() {
			c.mu.Unlock() // as the writer does in its next step
			defer c.mu.Lock()
			c.CloseWith([]byte("last"), protocol.CloseDraining)
		}}
		if err := c.Send([]byte("first")); err != nil {
			t.Fatal(err)
		}
		if _, err := io.ReadFull(far, make([]byte, len("first"))); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		if rest, err := io.ReadAll(far); err != nil || string(rest) != "last" {
			t.Errorf("the client got %q, %v; want the last image", rest, err)
		}
	})
}
