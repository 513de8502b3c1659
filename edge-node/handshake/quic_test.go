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
	turns         <-chan time.Time
	behind        bool
	shed, starved atomic.Int32
}

func (s *steadyCPU) Admit(ctx context.Context, _ overload.Class, _ time.Duration) error {
	select {
	case <-s.turns:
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
	const arrivals = 900
	for name, tc := range map[string]struct {
		handshake, between time.Duration
		forged             bool // the senders cannot prove their addresses
		wantRefusals       bool
	}{
		"burst below capacity": {handshake: time.Millisecond, between: 10 * time.Microsecond},
		"wave above capacity":  {handshake: 20 * time.Millisecond, between: 2 * time.Millisecond, wantRefusals: true},
		"forged addresses":     {handshake: 20 * time.Millisecond, between: 5 * time.Millisecond, forged: true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				cpu := &steadyCPU{turns: time.Tick(tc.handshake)}
				gate := NewGate(Options{Scheduler: cpu, MaxBytes: MaxBytes})
				screen := gate.Screen()

				var handshakes sync.WaitGroup
				var refused int32
				for i := range arrivals {
					time.Sleep(tc.between)
					switch {
					case tc.forged && screen.WantsProof():
					case screen.Refuses(clientAt(i)):
						refused++
					default:
						handshakes.Go(func() {
							if !gate.admit(t.Context(), quicCost, 0, func() bool { return false }) {
								t.Error("a handshake that had begun got no turn")
							}
						})
					}
				}
				handshakes.Wait()

				if (refused > 0) != tc.wantRefusals {
					t.Errorf("%d of %d were refused, want refusals: %v", refused, arrivals, tc.wantRefusals)
				}
				if got := cpu.starved.Load(); got != refused {
					t.Errorf("%d were reported as starved, want %d", got, refused)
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
