package handshake

import (
	"context"
	"net/netip"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/barrage-im/barrage/edge-node/overload"
)

// A steadyCPU admits one handshake in each interval.
type steadyCPU struct {
	slots         <-chan time.Time
	behind        bool
	shed, starved atomic.Int32
}

func (s *steadyCPU) Admit(ctx context.Context, _ overload.Class, _ time.Duration) error {
	select {
	case <-s.slots:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (*steadyCPU) Yield()                                          {}
func (s *steadyCPU) ShedHandshake(overload.Class, overload.Reason) { s.shed.Add(1) }
func (s *steadyCPU) ReportStarved()                                { s.starved.Add(1) }
func (s *steadyCPU) Behind() bool                                  { return s.behind }

func clientAt(port int) netip.AddrPort {
	return netip.AddrPortFrom(netip.IPv6Loopback(), uint16(port))
}

func TestScreenRefusesOnlyWhatWouldWaitTooLong(t *testing.T) {
	const clientTimeout = 2500 * time.Millisecond
	for name, tc := range map[string]struct {
		arrivals           int
		handshake, between time.Duration
		forged             bool // the senders cannot prove their addresses
		wantRefusals       bool
		maxDropped         int32 // the queue's speed is unknown when a wave begins, so it may get too long once
	}{
		"burst below capacity": {arrivals: 900, handshake: time.Millisecond, between: 10 * time.Microsecond},
		"wave above capacity":  {arrivals: 3000, handshake: 20 * time.Millisecond, between: 2 * time.Millisecond, wantRefusals: true, maxDropped: 45},
		"slightly too many":    {arrivals: 3000, handshake: 20 * time.Millisecond, between: 15 * time.Millisecond, wantRefusals: true},
		"forged addresses":     {arrivals: 3000, handshake: 20 * time.Millisecond, between: 5 * time.Millisecond, forged: true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				cpu := &steadyCPU{slots: time.Tick(tc.handshake)}
				gate := NewGate(Options{Scheduler: cpu, MaxBytes: MaxBytes})
				gate.queue.free = scheduledPerCPU // steadyCPU is one CPU, whatever this machine has
				screen := gate.Screen()

				var handshakes sync.WaitGroup
				var refused int32
				var dropped atomic.Int32
				for i := range tc.arrivals {
					time.Sleep(tc.between)
					switch {
					case tc.forged && !screen.RefusesAll() && screen.WantsProof():
					case screen.Refuses(clientAt(i)):
						refused++
					default:
						handshakes.Go(func() {
							began := time.Now()
							if !gate.admitQUIC(t.Context()) {
								dropped.Add(1)
							} else if waited := time.Since(began); waited > clientTimeout {
								t.Errorf("a handshake got its slot after %v, when its client had given up", waited)
							}
						})
					}
				}
				handshakes.Wait()

				if (refused > 0) != tc.wantRefusals {
					t.Errorf("%d of %d were refused, want refusals: %v", refused, tc.arrivals, tc.wantRefusals)
				}
				if got := dropped.Load(); got > tc.maxDropped {
					t.Errorf("%d handshakes had begun and got no slot, want at most %d", got, tc.maxDropped)
				}
				if got, want := cpu.starved.Load(), refused+dropped.Load(); got != want {
					t.Errorf("%d were reported as starved, want %d", got, want)
				}
				if screen.Refuses(clientAt(0)) {
					t.Error("a client is refused after the wave")
				}
			})
		})
	}
}

func TestScreenCountsEachAttemptOnce(t *testing.T) {
	cpu := &steadyCPU{behind: true}
	screen := NewGate(Options{Scheduler: cpu}).Screen()

	for _, port := range []int{1, 1, 1, 2, 2} {
		if !screen.Refuses(clientAt(port)) {
			t.Error("a client is admitted while connected ones wait")
		}
	}

	if got := cpu.shed.Load(); got != 2 {
		t.Errorf("%d were shed, want 2", got)
	}
}

// quic-go drops most refusals of a burst, so the whole wave sends its datagrams again.
func TestScreenCountsEachAttemptOfWaveOnce(t *testing.T) {
	const clients = 3000
	synctest.Test(t, func(t *testing.T) {
		cpu := &steadyCPU{behind: true}
		screen := NewGate(Options{Scheduler: cpu}).Screen()

		for _, pause := range []time.Duration{0, 200 * time.Millisecond, 400 * time.Millisecond, 800 * time.Millisecond} {
			time.Sleep(pause)
			for port := range clients {
				screen.Refuses(clientAt(port))
			}
		}
		if got := cpu.shed.Swap(0); got != clients {
			t.Errorf("%d were shed, want %d", got, clients)
		}

		time.Sleep(time.Minute)
		screen.Refuses(clientAt(clients - 1))
		if got := cpu.shed.Load(); got != 1 {
			t.Errorf("a later attempt from the same port counts %d times, want once", got)
		}
	})
}
