package outage

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/barrage-im/barrage/protocol/peer/delay"
	"github.com/barrage-im/barrage/protocol/peer/dialer"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// A process in eu has a connection to each other region when a drill between eu and us
// begins. It has reached us by a remembered IP address.
func TestLinkDrillAffectsOnlyThatLink(t *testing.T) {
	const length, delay = 10 * time.Second, 300 * time.Millisecond
	for part, delayMS := range map[string]uint32{rpc.PartPartition: 0, rpc.PartSlow: uint32(delay.Milliseconds())} {
		synctest.Test(t, func(t *testing.T) {
			state := &rpc.ControlState{
				Nodes: []*rpc.Node{{Region: "us", Address: "us:1"}, {Region: "ap", Address: "ap:1"}},
				Drill: &rpc.Drill{Part: part, Name: "us", Other: "eu", BeginsMs: 1, ForMs: uint32(length.Milliseconds()), DelayMs: delayMS},
			}
			var s Switch
			arrived := make(chan byte, 10)
			dial := s.Dial(func(_ context.Context, address string) (net.Conn, error) {
				if address == "us:1" {
					return nil, io.ErrUnexpectedEOF
				}
				near, far := net.Pipe()
				go func() {
					for b := make([]byte, 1); ; arrived <- b[0] {
						if _, err := far.Read(b); err != nil {
							return
						}
					}
				}()
				return near, nil
			})
			connect := func(addresses ...string) net.Conn {
				c, err := dialer.Race(t.Context(), dial, addresses...)
				if err != nil {
					t.Fatal(err)
				}
				t.Cleanup(func() { _ = c.Close() })
				return c
			}
			us, ap := connect("us:1", "10.0.0.1:1"), connect("ap:1")
			watch := func() (*rpc.ControlState, <-chan struct{}) { return state, nil }
			go s.Follow(t.Context(), Process{
				Region: "eu", Part: rpc.PartCore, Name: "c1", Watch: watch, Now: func() int64 { return 1 }, Supervise: neverAbort, Log: slog.New(slog.DiscardHandler),
			})
			synctest.Wait()

			began := time.Now()
			expect := func(want string, after time.Duration) {
				t.Helper()
				for i := range want {
					if got := <-arrived; got != want[i] || time.Since(began) != after {
						t.Errorf("%s: %c after %v, want %c after %v", part, got, time.Since(began), want[i], after)
					}
				}
			}
			for _, b := range "123" {
				_, _ = us.Write([]byte{byte(b)})
			}
			_, _ = ap.Write([]byte("a"))
			expect("a", 0)
			if part == rpc.PartSlow {
				expect("123", delay)
				synctest.Sleep(length - delay)
			} else {
				us = connect("us:1", "10.0.0.1:1") // waits for the end of the drill
			}
			_, _ = us.Write([]byte("4"))
			expect("4", length)
		})
	}
}

// The bubble fails if a goroutine is left.
func TestCloseEndsDelayedWrites(t *testing.T) {
	const latency = time.Second
	for _, closeAfter := range []time.Duration{0, 2 * latency} { // before the first write is due, and while it blocks
		synctest.Test(t, func(t *testing.T) {
			var s Switch
			s.link.Store(&linkFault{addresses: map[string]bool{"us:1": true}, delay: latency})
			near, _ := net.Pipe() // nobody reads
			c := s.conn(near, "us:1")
			failed := make(chan error, 1)
			go func() {
				var err error
				for i := 0; err == nil && i < 2*delay.MaxQueued; i++ {
					_, err = c.Write([]byte("x"))
				}
				failed <- err
			}()
			synctest.Sleep(closeAfter)
			began := time.Now()
			if err := errors.Join(c.Close(), c.Close()); err != nil {
				t.Error(err)
			}
			if err := <-failed; !errors.Is(err, net.ErrClosed) || time.Since(began) != 0 {
				t.Errorf("the waiting sender got %v after %v", err, time.Since(began))
			}
		})
	}
}
