package transport

import (
	"bufio"
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"runtime"
	"sync"
	"testing"
	"time"

	"github.com/quic-go/quic-go"
	"github.com/quic-go/quic-go/http3"
	"github.com/quic-go/webtransport-go"
)

// Clients over QUIC need as much memory as the server's ends. So they run in a separate
// process, which uses this test's binary.
const (
	idleClientsOf = "BARRAGE_TEST_IDLE_CLIENTS_OF" // the URL that the clients connect to
	idleClients   = 300
)

// runIdleClients opens connections, sends one frame over each, and waits for the end of its
// input.
func runIdleClients(url string) int {
	for range idleClients {
		c, err := Dial(context.Background(), url, DialOptions{TLS: &tls.Config{InsecureSkipVerify: true}}) // the certificate is from the test that started this process
		if err == nil {
			err = c.WriteFrames(ping(Proto, 1))
		}
		if err != nil {
			fmt.Fprintln(os.Stderr, err)
			return 1
		}
	}
	fmt.Fprintln(os.Stdout, "there")
	_, _ = io.Copy(io.Discard, os.Stdin)
	return 0
}

// frameSignal is a Handler that signals its frames and needs no memory of its own.
type frameSignal chan struct{}

func (g frameSignal) OnFrame([]byte) { g <- struct{}{} }
func (frameSignal) OnWritable()      {}
func (frameSignal) OnClose(error)    {}

// idleLimits bound the memory of an idle connection, in bytes.
var idleLimits = map[string]int64{"quic": 48_000, "wt": 85_000}

// BenchmarkIdleBareQUIC measures the same for servers that use only quic-go or
// webtransport-go. "make bench" shows it beside the figures of this package.
func BenchmarkIdleBareQUIC(b *testing.B) {
	for name, scheme := range map[string]string{"quic": "quic://", "wt": "https://"} {
		b.Run(name, func(b *testing.B) {
			came := make(frameSignal, idleClients)
			b.ReportMetric(float64(idleUse(b, scheme+serveBare(b, came), came, idleLimits[name])), "B/connection")
		})
	}
}

// serveBare starts a server that opens one stream on each connection and reads another.
// It returns the address.
func serveBare(b *testing.B, came frameSignal) string {
	b.Helper()
	config, _ := certificates(b)
	config.NextProtos = []string{ALPN, http3.NextProtoH3}
	ln, err := quic.ListenAddr("127.0.0.1:0", config, quicConfig(time.Minute))
	if err != nil {
		b.Fatal(err)
	}
	var running sync.WaitGroup
	read := func(c carrier) {
		_, _ = c.open()
		in, err := c.accept()
		if err == nil {
			came.OnFrame(nil)
		}
		for buffer := make([]byte, 64); err == nil; {
			_, err = in.Read(buffer)
		}
	}
	web := &webtransport.Server{H3: &http3.Server{}}
	web.H3.Handler = http.HandlerFunc(func(rw http.ResponseWriter, r *http.Request) {
		if session, err := web.Upgrade(rw, r); err == nil {
			running.Go(func() { read(webCarrier{Session: session}) })
		}
	})
	running.Go(func() {
		for {
			conn, err := ln.Accept(b.Context())
			if err != nil {
				return
			}
			defer quicCarrier{conn}.shut()
			if conn.ConnectionState().TLS.NegotiatedProtocol == ALPN {
				running.Go(func() { read(quicCarrier{conn}) })
			} else {
				running.Go(func() { _ = web.ServeQUICConn(conn) })
			}
		}
	})
	b.Cleanup(func() {
		running.Wait()
		_, _ = web.Close(), ln.Close()
	})
	return ln.Addr().String()
}

// idleUse connects the clients to url, and returns the server's memory for each. It waits
// for a while if that is above limit.
func idleUse(t testing.TB, url string, came frameSignal, limit int64) int64 {
	t.Helper()
	before := settledUse()
	clients := exec.CommandContext(t.Context(), os.Args[0])
	clients.Env = append(os.Environ(), idleClientsOf+"="+url)
	clients.Stderr = os.Stderr
	in, err := clients.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	out, err := clients.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := clients.Start(); err != nil {
		t.Fatal(err)
	}
	if line, err := bufio.NewReader(out).ReadString('\n'); line != "there\n" {
		t.Fatalf("the client process printed %q, %v", line, err)
	}
	for range idleClients {
		wait(t, "a frame from every client", came)
	}
	per := (inUse() - before) / idleClients
	for tries := 0; per > limit && tries < 50; tries++ {
		time.Sleep(200 * time.Millisecond)
		per = (inUse() - before) / idleClients
	}
	t.Logf("heap and stacks: %d bytes per connection", per)
	_ = in.Close()
	if err := clients.Wait(); err != nil {
		t.Errorf("the client process failed: %v", err)
	}
	return per
}

// settledUse returns inUse once it no longer falls: connections of an earlier test are
// released some time after their end.
func settledUse() int64 {
	minimum := inUse()
	for since := time.Now(); time.Since(since) < 2*time.Second; time.Sleep(100 * time.Millisecond) {
		if now := inUse(); now < minimum-64<<10 {
			minimum, since = now, time.Now()
		}
	}
	return minimum
}

// inUse returns the memory of heap objects and stacks.
func inUse() int64 {
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc + m.StackInuse)
}
