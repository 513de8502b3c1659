package transport

import (
	"bufio"
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"os"
	"os/exec"
	"runtime"
	"testing"
	"time"
)

// Clients over QUIC need as much memory as the server's ends. So they run in a separate
// process, which uses this test's binary.
const (
	guestsOf = "BARRAGE_TEST_GUESTS_OF" // the URL that the clients connect to
	guests   = 300
)

// beGuests opens connections, sends one frame over each, and waits for the end of its
// input.
func beGuests(url string) int {
	for range guests {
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

// guest is a Handler that signals its frames and needs no memory of its own.
type guest chan struct{}

func (g guest) OnFrame([]byte) { g <- struct{}{} }
func (guest) OnWritable()      {}
func (guest) OnClose(error)    {}

// TestAnIdleQUICConnectionIsBounded checks the memory of an idle QUIC connection against
// a limit: about thirty times that of a TCP connection. Operators need to know this number.
func TestAnIdleQUICConnectionIsBounded(t *testing.T) {
	if testing.Short() || RaceDetector {
		t.Skip("measures memory, with hundreds of connections; the race detector needs extra memory")
	}
	for name, limit := range map[string]int64{"quic": 48_000, "wt": 85_000} {
		t.Run(name, func(t *testing.T) {
			came := make(guest, guests)
			r := newRig(t, name, Options{HandshakeTimeout: time.Minute}, func(Conn) Handler { return came })
			before := settledUse()
			clients := exec.CommandContext(t.Context(), os.Args[0])
			clients.Env = append(os.Environ(), guestsOf+"="+r.url)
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
			for range guests {
				wait(t, "a frame from every client", came)
			}
			per := (inUse() - before) / guests
			for deadline := time.Now().Add(10 * time.Second); per > limit && time.Now().Before(deadline); time.Sleep(200 * time.Millisecond) {
				per = (inUse() - before) / guests
			}
			t.Logf("heap and stacks: %d bytes per connection", per)
			if per > limit || per < 10<<10 {
				t.Errorf("an idle connection takes %d bytes; want 10,240 to %d", per, limit)
			}
			_ = in.Close()
			if err := clients.Wait(); err != nil {
				t.Errorf("the client process failed: %v", err)
			}
		})
	}
}

// settledUse returns inUse once it no longer falls: connections of an earlier test are
// released some time after their end.
func settledUse() int64 {
	least := inUse()
	for since := time.Now(); time.Since(since) < 2*time.Second; time.Sleep(100 * time.Millisecond) {
		if now := inUse(); now < least-64<<10 {
			least, since = now, time.Now()
		}
	}
	return least
}

// inUse returns the memory of heap objects and stacks.
func inUse() int64 {
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc + m.StackInuse)
}
