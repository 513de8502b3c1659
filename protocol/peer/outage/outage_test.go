package outage

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"os"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/barrage-im/barrage/protocol/rpc"
)

// waitTimeout is how long a test waits for an expected event.
const waitTimeout = 30 * time.Second

func listen(t *testing.T) net.Listener {
	t.Helper()
	ln, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = ln.Close() })
	return ln
}

// transfer writes a word and checks that it arrives at the other end, or that nothing does.
func transfer(t *testing.T, from, to net.Conn, heard bool) {
	t.Helper()
	if _, err := from.Write([]byte("word")); err != nil {
		t.Fatal(err)
	}
	wait := waitTimeout
	if !heard {
		wait = 50 * time.Millisecond
	}
	if err := to.SetReadDeadline(time.Now().Add(wait)); err != nil {
		t.Fatal(err)
	}
	n, err := to.Read(make([]byte, 10))
	if heard && (n != 4 || err != nil) || !heard && (n != 0 || !errors.Is(err, os.ErrDeadlineExceeded)) {
		t.Errorf("%d bytes, %v", n, err)
	}
}

func TestOutageIsSilent(t *testing.T) {
	var s Switch
	after := 0
	s.After(func() { after++ })
	inside, outside := s.Listener(listen(t)), listen(t)
	dial := s.Dial(nil)
	pair := func() (in, out net.Conn) {
		t.Helper()
		out, err := (&net.Dialer{}).DialContext(t.Context(), "tcp", inside.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		if in, err = inside.Accept(); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _, _ = in.Close(), out.Close() })
		return in, out
	}
	before, peer := pair()
	dialled, err := dial(t.Context(), outside.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer dialled.Close()
	there, err := outside.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer there.Close()
	transfer(t, before, peer, true)
	transfer(t, peer, before, true)
	transfer(t, there, dialled, true)

	s.beginOutage()
	s.beginOutage() // must not begin a second outage
	transfer(t, before, peer, false)
	transfer(t, peer, before, false)
	transfer(t, dialled, there, false)
	newcomer, knocks := pair()
	transfer(t, knocks, newcomer, false)
	if err := before.Close(); err != nil {
		t.Error(err)
	}
	transfer(t, peer, newcomer, false) // the peer must not notice Close during an outage
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Millisecond)
	defer cancel()
	if _, err := dial(ctx, outside.Addr().String()); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("a dial during an outage should wait: %v", err)
	}

	s.endOutage()
	s.endOutage()
	for name, c := range map[string]net.Conn{"accepted": peer, "dialled": there, "accepted during the outage": knocks} {
		if err := c.SetReadDeadline(time.Now().Add(waitTimeout)); err != nil {
			t.Fatal(err)
		}
		if n, err := c.Read(make([]byte, 10)); n != 0 || err == nil || errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("%s: %d bytes, %v; the connection should be closed", name, n, err)
		}
	}
	if after != 1 || s.Active() {
		t.Errorf("After's function ran %d times, want 1; outage still active: %v", after, s.Active())
	}
	again, peer := pair()
	transfer(t, again, peer, true)
	if len(s.conns) != 1 {
		t.Errorf("the switch tracks %d connections, want 1", len(s.conns))
	}
}

func neverAbort(ctx context.Context, _ *rpc.Drill, confirm func()) {
	confirm()
	<-ctx.Done()
}

func edgeInEU(watch func() (*rpc.ControlState, <-chan struct{}), supervise func(context.Context, *rpc.Drill, func())) Process {
	return Process{
		Region: "eu", Part: rpc.PartEdge, Name: "e1", Watch: watch, Now: func() int64 { return time.Now().UnixMilli() },
		Supervise: supervise, Log: slog.New(slog.DiscardHandler),
	}
}

func TestOutageLastsFromConfirmationToAbort(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		state := &rpc.ControlState{Drill: &rpc.Drill{Part: rpc.PartRegion, Name: "eu", BeginsMs: time.Now().UnixMilli(), ForMs: 60_000}}
		watch := func() (*rpc.ControlState, <-chan struct{}) { return state, nil }
		supervise := func(_ context.Context, _ *rpc.Drill, confirm func()) {
			time.Sleep(3 * time.Second)
			confirm()
			time.Sleep(2 * time.Second)
		}
		var s Switch
		go s.Follow(t.Context(), edgeInEU(watch, supervise))

		for i, want := range []bool{false, true, false, false} {
			time.Sleep(2 * time.Second)
			if got := s.Active(); got != want {
				t.Errorf("after %d s: outage is %v, want %v", 2*(i+1), got, want)
			}
		}
	})
}

func TestFollowMeasuresTheOutageWithItsOwnClock(t *testing.T) {
	for name, c := range map[string]struct {
		drill *rpc.Drill // BeginsMs is relative to when the process learns of the drill
		from  time.Duration
		to    time.Duration // both 0: no outage, because the drill is over or excludes this process
	}{
		"its region":                  {&rpc.Drill{Part: "region", Name: "eu", ForMs: 5000, BeginsMs: 1000}, time.Second, 6 * time.Second},
		"itself":                      {&rpc.Drill{Part: "edge", Name: "e1", ForMs: 5000, BeginsMs: 1000}, time.Second, 6 * time.Second},
		"another region":              {&rpc.Drill{Part: "region", Name: "us", ForMs: 5000, BeginsMs: 1000}, 0, 0},
		"a core node":                 {&rpc.Drill{Part: "core", Name: "e1", ForMs: 5000, BeginsMs: 1000}, 0, 0},
		"over":                        {&rpc.Drill{Part: "region", Name: "eu", ForMs: 5000, BeginsMs: -5000}, 0, 0},
		"started in the middle":       {&rpc.Drill{Part: "region", Name: "eu", ForMs: 5000, BeginsMs: -2000}, 0, 3 * time.Second},
		"its clock is an hour behind": {&rpc.Drill{Part: "region", Name: "eu", ForMs: 5000, BeginsMs: 3_600_000}, maxLead, maxLead + 5*time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				const checkEvery = 100 * time.Millisecond
				var s Switch
				var state atomic.Pointer[rpc.ControlState]
				changed := make(chan struct{}, 1)
				watch := func() (*rpc.ControlState, <-chan struct{}) { return state.Load(), changed }
				ctx, cancel := context.WithCancel(t.Context())
				defer cancel()
				ended := make(chan struct{})
				go func() {
					defer close(ended)
					s.Follow(ctx, edgeInEU(watch, neverAbort))
				}()
				time.Sleep(checkEvery)
				began := time.Now()
				c.drill.BeginsMs += began.UnixMilli()
				state.Store(&rpc.ControlState{Drill: c.drill})
				changed <- struct{}{}
				var from, to time.Duration
				for t := time.Duration(0); t < 20*time.Second; t += checkEvery / 2 {
					time.Sleep(checkEvery / 2)
					switch at := time.Since(began); {
					case s.Active() && to != 0:
						to = time.Hour // a second outage
					case s.Active() && from == 0:
						from = at
					case !s.Active() && from != 0 && to == 0:
						to = at
					}
				}
				if near := 2 * checkEvery; (from-c.from).Abs() > near || (to-c.to).Abs() > near {
					t.Errorf("outage from %v to %v, want %v to %v", from, to, c.from, c.to)
				}
				cancel()
				<-ended
			})
		})
	}
}
