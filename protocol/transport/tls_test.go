//go:build unix

package transport

import (
	"bufio"
	"bytes"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"os/exec"
	"runtime/metrics"
	"strings"
	"testing"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/testkit/await"
	"github.com/barrage-im/barrage/protocol/testkit/need"
)

// everyTLSVersion runs body with a client that has finished its handshake.
func everyTLSVersion(t *testing.T, o Options, body func(t *testing.T, client *tls.Conn, s *recorder)) {
	t.Helper()
	for _, version := range []uint16{tls.VersionTLS12, tls.VersionTLS13} {
		t.Run(tls.VersionName(version), func(t *testing.T) {
			r := newRig(t, "tls", o, nil)
			client := tls.Client(dialTCP(t, r.address()), &tls.Config{RootCAs: r.opts.TLS.RootCAs, ServerName: "127.0.0.1", MaxVersion: version})
			if err := client.HandshakeContext(t.Context()); err != nil {
				t.Fatal(err)
			}
			body(t, client, wait(t, "a session", r.sessions))
		})
	}
}

// fill sends random bytes until the connection is busy, and returns them.
func fill(t *testing.T, c Conn, size int) (sent []byte) {
	t.Helper()
	_ = tcpOf(c.(*conn).nc).SetWriteBuffer(32 << 10)
	c.(*conn).secure.room = 1 << 30 // as if the kernel did not report its queue, so that a record is split
	random := rand.NewChaCha8([32]byte{})
	for {
		b := make([]byte, size)
		_, _ = random.Read(b)
		if err := c.Send(b); errors.Is(err, ErrBusy) {
			return sent
		} else if err != nil {
			t.Fatal(err)
		}
		sent = append(sent, b...)
	}
}

func unsent(c Conn) int {
	s := c.(*conn).secure
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.unsent)
}

func goroutinesCreated() uint64 {
	sample := []metrics.Sample{{Name: "/sched/goroutines-created:goroutines"}}
	metrics.Read(sample)
	return sample[0].Value.Uint64()
}

func TestWriteThatFitsStartsNoGoroutine(t *testing.T) {
	for _, name := range []string{"tcp", "tls", "wss/json", "quic"} {
		c, s := newRig(t, name, Options{}, nil).connect(t)
		const writes = 1000
		before, frame := goroutinesCreated(), pong(s.conn.Info().Format, 1)
		for range writes {
			send(t, s, frame)
			if _, err := c.ReadFrame(); err != nil {
				t.Fatalf("%s: %v", name, err)
			}
		}
		if n := goroutinesCreated() - before; n > writes/10 {
			t.Errorf("%s: %d writes started %d goroutines", name, writes, n)
		}
	}
}

func TestPartlyWrittenTLSRecordIsFinishedBeforeClose(t *testing.T) {
	for _, size := range []int{1001, 3 << 20} {
		everyTLSVersion(t, Options{CloseWait: waitTimeout, WriteStall: waitTimeout}, func(t *testing.T, client *tls.Conn, s *recorder) {
			sent := fill(t, s.conn, size)
			if n := unsent(s.conn); n > writeChunk+1000 {
				t.Errorf("the connection keeps %d encrypted bytes", n)
			}
			s.conn.CloseWith([]byte("last"), protocol.CloseDraining)
			if got, err := io.ReadAll(client); err != nil || !bytes.Equal(got, append(sent, "last"...)) {
				t.Errorf("%d bytes were sent and 4 at the close; the client read %d other bytes: %v", len(sent), len(got), err)
			}
		})
	}
}

func TestTLSClientThatDoesNotReadIsClosed(t *testing.T) {
	everyTLSVersion(t, Options{WriteStall: safeLimit / 20}, func(t *testing.T, _ *tls.Conn, s *recorder) {
		await.True(t, "the stall limit closes the connection", func() bool {
			for {
				if err := s.conn.Send(make([]byte, 1001)); err != nil {
					return !errors.Is(err, ErrBusy)
				}
			}
		})
		if err := wait(t, "the end", s.closed); !errors.Is(err, &protocol.Error{Code: protocol.CloseSlow}) {
			t.Errorf("closed with %v", err)
		}
	})
}

func TestResponsesToKeyUpdatesAreBounded(t *testing.T) {
	s := &tlsSocket{unblocked: true, unsent: make([]byte, writeChunk)}
	var err error
	for i := 0; err == nil && i < maxUnsent; i++ {
		_, err = s.Write(make([]byte, 27))
	}
	if !errors.Is(err, errUnsent) || len(s.unsent) > maxUnsent {
		t.Errorf("%d bytes wait: %v", len(s.unsent), err)
	}
}

// crypto/tls cannot request a key update, so the client is OpenSSL. It is behind a relay that stops
// reading from the server.
func TestKeysAreUpdatedWhileTheSocketIsFull(t *testing.T) {
	need.Tier(t, need.Slow)
	openssl := need.Program(t, "openssl")
	if version, _ := exec.CommandContext(t.Context(), openssl, "version").Output(); !bytes.HasPrefix(version, []byte("OpenSSL")) {
		t.Skipf("needs OpenSSL, and openssl is %s", version)
	}
	r := newRig(t, "tls", Options{WriteStall: waitTimeout}, nil)
	relay, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer relay.Close()
	client := exec.CommandContext(t.Context(), openssl, "s_client", "-connect", relay.Addr().String(), "-tls1_3", "-quiet", "-no_ign_eof")
	keys, _ := client.StdinPipe()
	out, _ := client.StdoutPipe()
	output, _ := client.StderrPipe()
	if err := client.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = client.Wait() })
	near, err := relay.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer near.Close()
	far := dialTCP(t, r.address())
	// Otherwise the kernel grows this buffer until it takes all that fill has sent.
	if err := tcpOf(far).SetReadBuffer(128 << 10); err != nil {
		t.Fatal(err)
	}
	go func() { _, _ = io.Copy(far, near) }()
	gate := make(chan struct{}, 1) // full: the relay does not go on
	go func() {
		for b := make([]byte, 4096); ; {
			n, err := far.Read(b)
			gate <- struct{}{}
			<-gate
			if _, late := near.Write(b[:n]); err != nil || late != nil {
				_ = near.Close()
				return
			}
		}
	}()
	s, lines := wait(t, "a session", r.sessions), bufio.NewScanner(output)
	for range 3 {
		gate <- struct{}{}
		sent := fill(t, s.conn, 1<<20)
		fmt.Fprintln(keys, "K")
		for lines.Scan() && !strings.Contains(lines.Text(), "KEYUPDATE") {
		}
		fmt.Fprint(keys, "\x02hi")
		if got := wait(t, "a frame with the new key", s.frames); string(got) != "hi" {
			t.Fatalf("the frame is %q", got)
		}
		if err := s.conn.Send([]byte("x")); !errors.Is(err, ErrBusy) {
			t.Fatalf("a send to the full socket: %v", err)
		}
		<-gate
		got := make([]byte, len(sent))
		if _, err := io.ReadFull(out, got); err != nil || !bytes.Equal(got, sent) {
			t.Fatalf("the client read other bytes than were sent: %v", err)
		}
		wait(t, "the end of the write", s.writable)
	}
}
