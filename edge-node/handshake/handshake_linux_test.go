package handshake

import (
	"context"
	"errors"
	"io"
	"net"
	"os"
	"runtime"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/barrage-im/barrage/edge-node/overload"
	"github.com/barrage-im/barrage/protocol/testkit/await"
)

// hello is a whole handshake record.
const hello = "\x16\x03\x01\x00\x05hello"

// fixture is a listener, and its Scheduler.
type fixture struct {
	net.Listener
	gate                  *Gate
	slots                 chan struct{}
	accepted              chan net.Conn
	waiting, shed, failed atomic.Int32
	starved               atomic.Int32
}

func (f *fixture) Admit(ctx context.Context, _ overload.Class, _ time.Duration) error {
	f.waiting.Add(1)
	select {
	case <-f.slots:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (*fixture) Behind() bool                                    { return false }
func (*fixture) Yield()                                          {}
func (f *fixture) ShedHandshake(overload.Class, overload.Reason) { f.shed.Add(1) }
func (f *fixture) ReportStarved()                                { f.starved.Add(1) }

func start(t *testing.T, places int64, wait time.Duration) *fixture {
	t.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	f := &fixture{slots: make(chan struct{}), accepted: make(chan net.Conn, 10)}
	f.gate = NewGate(Options{Scheduler: f, MaxBytes: places * tcpBytes})
	f.gate.maxWait = wait
	f.Listener = f.gate.Listener(ln, func() { f.failed.Add(1) })
	go func() {
		for nc, err := f.Accept(); err == nil; nc, err = f.Accept() {
			f.accepted <- nc
		}
	}()
	t.Cleanup(func() {
		_ = f.Close()
		if f.gate.bytes != 0 || f.gate.places.Len() != 0 || len(f.accepted) != 0 {
			t.Errorf("left over: %d bytes, %d pending and %d accepted connections", f.gate.bytes, f.gate.places.Len(), len(f.accepted))
		}
	})
	return f
}

func (f *fixture) dial(t *testing.T, first string) net.Conn {
	t.Helper()
	nc, err := new(net.Dialer).DialContext(t.Context(), "tcp", f.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = nc.Close() })
	_, _ = io.WriteString(nc, first) // the listener may have closed it
	return nc
}

func wantCount(t *testing.T, what string, n *atomic.Int32, want int32) {
	t.Helper()
	await.True(t, "the count of "+what, func() bool { return n.Load() == want })
}

func wantClosed(t *testing.T, nc net.Conn) {
	t.Helper()
	_ = nc.SetReadDeadline(time.Now().Add(30 * time.Second))
	if _, err := nc.Read(make([]byte, 1)); err == nil || errors.Is(err, os.ErrDeadlineExceeded) {
		t.Fatalf("the connection is open: %v", err)
	}
}

func TestPartialHelloTakesNoSlot(t *testing.T) {
	f := start(t, 10, time.Hour)
	slow := f.dial(t, hello[:7])
	_ = f.dial(t, hello[:7]).Close()
	wantCount(t, "failures", &f.failed, 1)
	wantCount(t, "waiters", &f.waiting, 0)
	_, _ = io.WriteString(slow, hello[7:])
	wantCount(t, "waiters", &f.waiting, 1)
	if len(f.accepted) > 0 {
		t.Fatal("accepted before its slot")
	}
	close(f.slots)
	nc := <-f.accepted
	defer nc.Close()
	_ = slow.Close()
	if got, _ := io.ReadAll(nc); string(got) != hello {
		t.Errorf("the server read %q", got)
	}
}

// The work of a handshake begins only after Accept. If slots were given out meanwhile, all that work would begin at once.
func TestNoSlotsAreGivenWhileTheServerDoesNotAccept(t *testing.T) {
	f := start(t, 1000, time.Hour)
	close(f.slots)

	// The fixture stops calling Accept when its channel is full, and it holds one more connection.
	accepted := cap(f.accepted) + 1
	scheduled := scheduledPerCPU * runtime.GOMAXPROCS(0)
	const surplus = 5
	for range accepted + scheduled + surplus {
		f.dial(t, hello)
	}

	await.True(t, "the surplus waits in the gate", func() bool {
		f.gate.queue.mu.Lock()
		defer f.gate.queue.mu.Unlock()
		return f.gate.queue.waiters.Len() == surplus && int(f.waiting.Load()) == accepted+scheduled
	})

	for range accepted + scheduled + surplus {
		_ = (<-f.accepted).Close()
	}
}

func TestClosedClientIsShed(t *testing.T) {
	f := start(t, 10, time.Hour)
	nc := f.dial(t, hello)
	wantCount(t, "waiters", &f.waiting, 1)
	_ = nc.Close()
	close(f.slots)
	wantCount(t, "shed handshakes", &f.shed, 1)
}

func TestLongWaitIsShed(t *testing.T) {
	f := start(t, 10, 50*time.Millisecond)
	wantClosed(t, f.dial(t, hello))
	wantCount(t, "shed handshakes", &f.shed, 1)
}

func TestFullGateClosesTheOldest(t *testing.T) {
	f := start(t, 1, time.Hour)
	silent, older := f.dial(t, ""), f.dial(t, hello)
	wantClosed(t, silent)
	wantCount(t, "waiters", &f.waiting, 1)
	f.dial(t, hello)
	wantClosed(t, older)
	wantCount(t, "waiters", &f.waiting, 2)
	wantCount(t, "shed handshakes", &f.shed, 2)
}

func TestOnlyWaitingInVainIsStarvation(t *testing.T) {
	yes := func() bool { return true }
	no := func() bool { return false }

	for name, tc := range map[string]struct {
		arrive  func(context.Context, *Gate)
		starved int32
	}{
		"no slot in time": {func(ctx context.Context, g *Gate) { g.admit(ctx, g.tcpTerms(), 0, no, yes) }, 1},
		"gave up waiting": {func(ctx context.Context, g *Gate) {
			g.admit(ctx, g.tcpTerms(), time.Second, yes, yes)
		}, 1},
		"a scanner": {func(ctx context.Context, g *Gate) { g.admit(ctx, g.tcpTerms(), 0, yes, yes) }, 0},
		"idle sockets": {func(ctx context.Context, g *Gate) {
			g.reserve(ctx, tcpBytes)
			time.Sleep(time.Second)
			g.reserve(ctx, tcpBytes)
		}, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			f := &fixture{}
			tc.arrive(t.Context(), NewGate(Options{Scheduler: f, MaxBytes: tcpBytes}))

			if got := f.shed.Load(); got != 1 {
				t.Errorf("%s: %d handshakes were shed, want 1", name, got)
			}
			if got := f.starved.Load(); got != tc.starved {
				t.Errorf("%s: %d handshakes have starved, want %d", name, got, tc.starved)
			}
		})
	}
}

// backEndPort is a SharedPort on which every connection has priority.
type backEndPort struct{}

func (backEndPort) HasPriority(net.Addr) bool { return true }
func (backEndPort) CanIdentify() bool         { return false }

func TestBackEndPassesStalledGateOfFullEdge(t *testing.T) {
	ln, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}

	// Clients get no slot.
	clients := NewGate(Options{Scheduler: &fixture{}, Full: func() (overload.Reason, bool) { return overload.Memory, true }})
	clients.rejections.SetBurst(0)
	f := &fixture{slots: make(chan struct{})}
	close(f.slots)
	f.Listener = clients.SharedListener(ln, func() {}, backEndPort{}, NewGate(Options{Scheduler: f, MaxBytes: MaxBytes}))
	defer f.Close()
	timeout := time.AfterFunc(30*time.Second, func() { _ = f.Close() })
	defer timeout.Stop()

	f.dial(t, hello)
	nc, err := f.Accept()
	if err != nil {
		t.Fatalf("the back end was not accepted: %v", err)
	}
	_ = nc.Close()
}

func TestUrgentConnectionOvertakes(t *testing.T) {
	ln, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	f := &fixture{Listener: ln}
	var last net.Conn
	for _, first := range []string{"a", "b", "!", "c"} {
		last = f.dial(t, first)
	}

	sorted := Overtaking(ln, nil, MaxBytes, func(start []byte) bool { return string(start) == "!" })
	await.True(t, "all connections are sorted", func() bool { return len(sorted.(*overtakingListener).others) == 3 })

	got := make([]byte, 3)
	for i := range got {
		nc, err := sorted.Accept()
		if err != nil {
			t.Fatal(err)
		}
		_, _ = nc.Read(got[i : i+1])
		_ = nc.Close()
	}
	if string(got) != "!ab" {
		t.Errorf("accepted %q, want !ab", got)
	}

	_ = sorted.Close()
	wantClosed(t, last)
}
