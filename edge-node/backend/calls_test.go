package backend

import (
	"context"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/testutil"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/barrage-im/barrage/edge-node/overload"
)

var (
	final    = overload.Source{Class: overload.Chat, Room: "final"}
	quiet    = overload.Source{Class: overload.Chat, Room: "quiet"}
	paid     = overload.Source{Class: overload.Site, Room: "final"}
	imported = overload.Source{Class: overload.Bulk, Room: "video"}
)

// A service responds after a delay, and records the calls.
type service struct {
	calls *Calls
	delay time.Duration

	mu                      sync.Mutex
	order                   []overload.Source
	running, peak, failures int
	outcomes                [Overloaded + 1]int
}

func newService(inFlight int, delay time.Duration) *service {
	s := &service{delay: delay}
	s.calls = NewCalls(Limits{Deadline: 300 * time.Millisecond, InFlight: inFlight}, s, nil)
	return s
}

func (s *service) record(f func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	f()
}

func (s *service) Failed(string, error) { s.record(func() { s.failures++ }) }
func (s *service) Paused(error)         {}
func (s *service) Resumed()             {}

func (s *service) send(ctx context.Context, from overload.Source, n int) {
	then := func(o Outcome) { s.record(func() { s.outcomes[o]++ }) }
	for range n {
		if !s.calls.Go(ctx, from, func(ctx context.Context) error {
			s.record(func() { s.order, s.running, s.peak = append(s.order, from), s.running+1, max(s.peak, s.running+1) })
			defer s.record(func() { s.running-- })
			select {
			case <-time.After(s.delay):
			case <-ctx.Done():
			}
			return ctx.Err()
		}, then) {
			then(Overloaded)
		}
	}
}

func TestOutcomes(t *testing.T) {
	for name, tt := range map[string]struct {
		from             overload.Source
		calls            int
		delay            time.Duration
		peak             int
		responded, fails int
	}{
		"a burst waits for its places":          {final, 1000, 70 * time.Millisecond, 256, 1000, 0},
		"the excess is no failure":              {final, 5000, 250 * time.Millisecond, 256, 1024, 0},
		"a few calls cannot congest a service":  {final, fewCalls, time.Hour, fewCalls, 0, fewCalls},
		"an import leaves most places free":     {imported, 1000, 70 * time.Millisecond, 64, 1000, 0},
		"an import speeds up at a slow service": {imported, 1000, 180 * time.Millisecond, 64, 1000, 0},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newService(256, tt.delay)
				s.send(t.Context(), tt.from, tt.calls)
				s.calls.Wait()
				want := [...]int{Responded: tt.responded, Failed: tt.fails, Overloaded: tt.calls - tt.responded - tt.fails}
				if s.outcomes != want || s.peak != tt.peak || s.failures != tt.fails {
					t.Errorf("outcomes %v, %d at once, %d failures; want %v, %d, %d", s.outcomes, s.peak, s.failures, want, tt.peak, tt.fails)
				}
				if p := &s.calls.places; p.used != 0 || p.waiting[tt.from.Class].Peek() != nil || s.calls.shares.Total() != 0 {
					t.Error("places have leaked")
				}
			})
		})
	}
}

func TestPlacesGoByClassThenByRoom(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newService(1, time.Millisecond)
		s.send(t.Context(), final, 4)
		for _, from := range []overload.Source{imported, quiet, paid} {
			s.send(t.Context(), from, 1)
		}
		s.calls.Wait()
		if want := []overload.Source{final, paid, final, quiet, final, final, imported}; !slices.Equal(s.order, want) {
			t.Errorf("order %v, want %v", s.order, want)
		}
	})
}

func TestOwnBurstIsNoFailure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newService(256, 0)
		free := time.Now() // the service needs 2.5 ms for each call, also for an abandoned one
		for range 900 {
			s.calls.Go(t.Context(), final, func(ctx context.Context) error {
				var wait time.Duration
				s.record(func() {
					wait = max(time.Until(free), 0) + 2501*time.Microsecond
					free = time.Now().Add(wait)
				})
				select {
				case <-time.After(wait):
				case <-ctx.Done():
				}
				return ctx.Err()
			}, func(o Outcome) { s.record(func() { s.outcomes[o]++ }) })
		}
		s.calls.Wait()
		if s.outcomes[Failed] > 0 || s.outcomes[Responded] < 100 {
			t.Errorf("outcomes %v, want no failure", s.outcomes)
		}
	})
}

// A service that shares its CPU among all calls responds to none of a burst in time.
func TestBurstAfterIdleTimeIsNoFailure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newService(256, 0)
		var running atomic.Int64
		call := func(ctx context.Context) error {
			running.Add(1)
			defer running.Add(-1)
			time.Sleep(time.Microsecond) // until the others have started
			select {
			case <-time.After(time.Duration(running.Load()) * 5 * time.Millisecond):
			case <-ctx.Done():
			}
			return ctx.Err()
		}
		for _, when := range []string{"at the start", "after idle time"} {
			s.outcomes = [...]int{0, 0, 0}
			for range 900 {
				s.calls.Go(t.Context(), final, call, func(o Outcome) { s.record(func() { s.outcomes[o]++ }) })
			}
			s.calls.Wait()
			burst := s.outcomes
			for range 256 { // the window opens again
				s.send(t.Context(), final, 1)
				s.calls.Wait()
			}
			if later := s.outcomes[Responded] - burst[Responded]; s.outcomes[Failed] > 0 || later != 256 {
				t.Errorf("%s: outcomes %v, then %d responses; want no failure, then 256", when, burst, later)
			}
			time.Sleep(time.Minute)
		}
	})
}

// Until then, it may only be working off the burst.
func TestHangingServiceFailsAfterGracePeriod(t *testing.T) {
	for _, from := range []overload.Source{final, imported} {
		synctest.Test(t, func(t *testing.T) {
			s := newService(256, time.Hour)
			began := time.Now()
			for failed := false; !failed && time.Since(began) < time.Minute; {
				s.send(t.Context(), from, 10)
				synctest.Sleep(100 * time.Millisecond)
				s.record(func() { failed = s.outcomes[Failed] > 0 })
			}
			if took := time.Since(began); took < aliveFor || took > aliveFor+3*s.calls.limits.Deadline {
				t.Errorf("class %v: the first failure came after %v", from.Class, took)
			}
			s.calls.Wait()
			s.outcomes = [...]int{0, 0, 0}
			s.send(t.Context(), from, 1000)
			s.calls.Wait()
			if s.outcomes[Failed] != 1000 {
				t.Errorf("class %v: outcomes %v, want only failures", from.Class, s.outcomes)
			}
		})
	}
}

func TestBusyResponses(t *testing.T) {
	for name, tt := range map[string]struct {
		capacity int
		err      error
	}{
		"429":            {20, new(Client).statusError(http.StatusTooManyRequests)},
		"503":            {20, new(Client).statusError(http.StatusServiceUnavailable)},
		"gRPC":           {20, status.Error(codes.ResourceExhausted, "busy")},
		"503 while down": {0, new(Client).statusError(http.StatusServiceUnavailable)},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newService(256, 0)
				workers := make(chan struct{}, tt.capacity)
				for range 900 {
					s.calls.Go(t.Context(), final, func(context.Context) error {
						time.Sleep(time.Millisecond)
						select {
						case workers <- struct{}{}:
							time.Sleep(20 * time.Millisecond)
							<-workers
							return nil
						default:
							return tt.err
						}
					}, func(o Outcome) { s.record(func() { s.outcomes[o]++ }) })
				}
				s.calls.Wait()
				if s.outcomes[Failed] > 0 || s.outcomes[Responded] < tt.capacity {
					t.Errorf("outcomes %v, want no failure", s.outcomes)
				}
				if s.failures == 0 {
					t.Error("the observer was not told")
				}
				for range 3 {
					s.calls.Go(t.Context(), final, func(context.Context) error { return tt.err }, func(Outcome) {})
					time.Sleep(time.Second)
				}
				s.calls.Go(t.Context(), final, func(context.Context) error { return tt.err }, func(o Outcome) {
					if tt.capacity == 0 && o != Failed {
						t.Errorf("outcome %v after 3 s without a verdict, want a failure", o)
					}
				})
				s.calls.Wait()
			})
		})
	}
}

func TestWindowRecoversFromRejections(t *testing.T) {
	w, now := newWindow(Limits{Deadline: 300 * time.Millisecond, InFlight: 256}), time.Now()
	if !w.rejected(1, now) {
		t.Error("the first rejection after a start counts as a failure")
	}
	w.recordResponse(false, 5*time.Millisecond, now)
	w.rejected(5, now)
	for range 10 {
		w.recordResponse(false, 180*time.Millisecond, now.Add(3*time.Second))
	}
	if w.all != fewCalls+10 {
		t.Errorf("%d calls at once after ten slow verdicts, want %d", w.all, fewCalls+10)
	}
}

func TestWindowIgnoresIdleTimeBetweenRejections(t *testing.T) {
	w, now := newWindow(Limits{Deadline: 300 * time.Millisecond, InFlight: 256}), time.Now()
	w.rejected(60, now)
	if !w.timedOut(false, 60, now.Add(200*time.Millisecond)) {
		t.Error("a timeout at a service that sheds load counts as a failure")
	}
	for i, want := range []bool{true, true, false, false} {
		now = now.Add(10 * time.Second)
		if got := w.rejected(60, now); got != want {
			t.Errorf("burst %d without a verdict: congested is %t, want %t", i+2, got, want)
		}
	}
}

func TestOpenGaugeEndsWithoutCalls(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newService(1, time.Hour)
		gauge := s.calls.OpenGauge(prometheus.GaugeOpts{Name: "open"})
		fail := func() {
			s.send(t.Context(), final, 1)
			s.calls.Wait()
		}
		expect := func(when string, want float64) {
			t.Helper()
			if got := testutil.ToFloat64(gauge); got != want {
				t.Errorf("%s: got %v, want %v", when, got, want)
			}
		}

		for range breakAfter {
			fail()
		}
		time.Sleep(time.Minute)
		expect("a minute after the failures", 1)

		time.Sleep(failureLasts)
		expect("long after the last call", 0)

		fail()
		expect("after one more failure", 1)
	})
}
