package transport

import (
	"bytes"
	"io"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/barrage-im/barrage/protocol/testkit/need"
)

func TestSlowReaderRetainsLittleMemory(t *testing.T) {
	// Without TLS, the kernel fills its last segment beyond the limit.
	for name, limit := range map[string]int{"tcp": sendQueue + 64<<10, "tls": sendQueue + 1<<10} {
		t.Run(name, func(t *testing.T) {
			var meter Meter
			client, session := newRig(t, name, Options{Meter: &meter}, nil).connect(t)
			c, sent := session.conn.(*conn), bytes.Repeat([]byte("0123456"), 1<<20)
			if err := c.Send(sent); err != nil {
				t.Fatal(err)
			}
			if n := notSent(c.socket()); n > limit {
				t.Errorf("%d bytes wait in the socket, want at most %d", n, limit)
			}
			if sockets, queued := meter.Measure(1); sockets != 1 || queued == 0 || queued > 512<<10 {
				t.Errorf("measured %d sockets with %d bytes", sockets, queued)
			}
			if buffered := c.Held(); buffered < len(sent)/2 {
				t.Errorf("Held() = %d during a write of %d bytes", buffered, len(sent))
			}
			got := make([]byte, len(sent))
			if _, err := io.ReadFull(client.nc, got); err != nil || !bytes.Equal(got, sent) {
				t.Fatalf("the bytes did not arrive unchanged: %v", err)
			}
		})
	}
}

func TestReceiveQueueDoesNotGrow(t *testing.T) {
	release, conns := make(chan struct{}), make(chan *conn, 1)
	defer close(release)
	r := newRig(t, "tcp", Options{}, func(c Conn) Handler {
		_, _ = io.CopyN(io.Discard, c.(*conn).nc, 32<<20) // fast reading makes the kernel grow the queue
		conns <- c.(*conn)
		<-release
		return nil
	})
	nc, flood := dialTCP(t, r.address()), make([]byte, 32<<20)
	write(t, nc, flood)
	c := wait(t, "the connection", conns)
	_ = nc.SetWriteDeadline(time.Now().Add(100 * time.Millisecond))
	_, _ = nc.Write(flood)
	if buffered := c.Held(); buffered > 3*receiveQueue {
		t.Errorf("the socket buffers %d bytes", buffered)
	}
}

func TestDrainingAFullQueueIsProgress(t *testing.T) {
	need.Tier(t, need.Slow)
	const stall = 2 * time.Second
	client, session := newRig(t, "tcp", Options{WriteStall: stall}, nil).connect(t)
	c, sent := session.conn.(*conn), make([]byte, 16<<20)
	_ = tcpOf(client.nc).SetReadBuffer(64 << 10)
	_ = c.raw.Control(func(fd uintptr) { // like a last segment that exceeds the limit, at the scale of loopback
		_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_NOTSENT_LOWAT, 2<<20)
	})
	_ = c.nc.SetWriteDeadline(time.Now().Add(stall / 10))
	_, _ = c.nc.Write(sent)
	_ = c.nc.SetWriteDeadline(time.Time{})
	limitQueues(c.raw)
	if err := c.Send(sent); err != nil {
		t.Fatal(err)
	}
	step := int64(notSent(c.raw) / 20)
	for range 15 {
		_, _ = io.CopyN(io.Discard, client.nc, step)
		time.Sleep(stall / 10)
	}
	if _, err := io.CopyN(io.Discard, client.nc, int64(len(sent))-15*step); err != nil {
		t.Errorf("a client that kept reading was closed: %v", err)
	}
}
