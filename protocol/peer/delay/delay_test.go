package delay_test

import (
	"errors"
	"io"
	"net"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/barrage-im/barrage/protocol/peer/delay"
)

const send, receive = 50 * time.Millisecond, 30 * time.Millisecond

// eachDirection runs a test in virtual time for both directions of a link. It does not
// close the link, so the bubble fails if a goroutine outlives the connections.
func eachDirection(t *testing.T, test func(t *testing.T, src, dst net.Conn, latency time.Duration)) {
	for _, direction := range []string{"send", "receive"} {
		t.Run(direction, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				conn, remote := net.Pipe()
				local := (&delay.Link{Send: send, Receive: receive}).Wrap(conn)
				defer time.Sleep(time.Second) // for the data in flight
				defer local.Close()
				defer remote.Close()
				if direction == "send" {
					test(t, local, remote, send)
				} else {
					test(t, remote, local, receive)
				}
			})
		})
	}
}

// expect reads want, which must be complete exactly at the given time.
func expect(t *testing.T, conn net.Conn, want string, at time.Time) {
	t.Helper()
	got := make([]byte, len(want))
	_, err := io.ReadFull(conn, got)
	if err != nil || string(got) != want || time.Since(at) != 0 {
		t.Errorf("read %.20q, %v, %v late; want %.20q", got, err, time.Since(at), want)
	}
}

func TestLinkDelaysDoNotAddUp(t *testing.T) {
	eachDirection(t, func(t *testing.T, src, dst net.Conn, latency time.Duration) {
		const text, interval = "abcdefghijklmnop", 10 * time.Millisecond
		first := time.Now().Add(latency)
		go func() {
			for _, letter := range text {
				_, _ = io.WriteString(src, string(letter))
				time.Sleep(interval)
			}
		}()
		for i, letter := range text {
			expect(t, dst, string(letter), first.Add(time.Duration(i)*interval))
		}
	})
}

func TestLinkDeliversDataBeforeEOF(t *testing.T) {
	eachDirection(t, func(t *testing.T, src, dst net.Conn, _ time.Duration) {
		_, _ = io.WriteString(src, "bye")
		src.Close()
		got, err := io.ReadAll(dst)
		if err != nil || string(got) != "bye" {
			t.Errorf("read %q, %v", got, err)
		}
	})
}

func TestLinkCarriesMegabytesBothWaysAtOnce(t *testing.T) {
	eachDirection(t, func(t *testing.T, src, dst net.Conn, latency time.Duration) {
		data, start := string(make([]byte, 3<<20)), time.Now()
		var wg sync.WaitGroup
		wg.Go(func() { _, _ = io.WriteString(src, data) })
		wg.Go(func() { _, _ = io.WriteString(dst, data) })
		wg.Go(func() { expect(t, src, data, start.Add(send+receive-latency)) })
		expect(t, dst, data, start.Add(latency))
		wg.Wait()
	})
}

func TestLinkBlocksSenderIfNobodyReads(t *testing.T) {
	eachDirection(t, func(t *testing.T, src, _ net.Conn, _ time.Duration) {
		_ = src.SetWriteDeadline(time.Now().Add(time.Minute))
		n, err := src.Write(make([]byte, 5<<20))
		if err == nil || n < 4<<20 {
			t.Errorf("wrote %d bytes, %v; want a timeout after 4 MiB", n, err)
		}
	})
}

func TestLinkCloseEndsOpenAndLaterConnections(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		link := &delay.Link{Send: send}
		for _, name := range []string{"open", "later"} {
			conn, remote := net.Pipe()
			local := link.Wrap(conn)
			_, _ = io.WriteString(local, "unread")
			link.Close()
			for _, end := range []net.Conn{local, remote} {
				if _, err := end.Read(make([]byte, 1)); !errors.Is(err, io.EOF) {
					t.Errorf("%s connection: %v, want EOF", name, err)
				}
			}
		}
	})
}

func TestLineKeepsOrderWhenDelayShrinks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var line delay.Line
		conn, remote := net.Pipe()
		_, _ = line.Write(conn, []byte("a"), send)
		_, _ = line.Write(conn, []byte("b"), 0)
		before := line.Pending()
		expect(t, remote, "ab", time.Now().Add(send))
		synctest.Wait()
		if !before || line.Pending() {
			t.Errorf("pending: %t before delivery, %t after it", before, line.Pending())
		}
		if err := line.Stop(conn.Close); err != nil {
			t.Error(err)
		}
		if _, err := line.Write(conn, []byte("c"), 0); !errors.Is(err, net.ErrClosed) {
			t.Errorf("write after Stop: %v", err)
		}
	})
}
