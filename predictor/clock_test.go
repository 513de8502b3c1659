package predictor

import (
	"fmt"
	"math"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"

	"github.com/barrage-im/barrage/predictor/demand"
	"github.com/barrage-im/barrage/protocol/testkit/need"
)

var errNoPast = &demand.Error{Kind: demand.Empty, Err: demand.ErrNoHistory}

// slowly is a configuration with few steps, which are learnt quickly.
func slowly(t *testing.T) Config {
	cfg := testConfig()
	cfg.Step, cfg.Ageing.Fresh = 5*time.Minute, 10*time.Minute
	cfg.State, cfg.StateEvery = filepath.Join(t.TempDir(), "state"), time.Minute
	return cfg
}

// wholeHistory checks that each step of a history has the load of its time.
func wholeHistory(t *testing.T, s *service, missing int) {
	t.Helper()
	holes := 0
	for i, y := range s.history.load {
		at := s.history.begin().Add(time.Duration(i) * s.cfg.Step)
		if math.IsNaN(y) {
			holes++
		} else if y != daily(at) {
			t.Fatalf("%v: %v; want %v", at, y, daily(at))
		}
	}
	if holes > missing || len(s.history.load) < s.cfg.length() {
		t.Errorf("%d of %d steps are missing; want %d at most", holes, len(s.history.load), missing)
	}
}

// Whatever the machine's clock says at the start, a predictor continues with the stored
// history and forecasts by the clock of the load's source.
func TestWrongClockAtStart(t *testing.T) {
	need.Tier(t, need.Slow)
	for _, off := range []time.Duration{10 * time.Second, time.Hour, 25 * time.Hour, 30 * 365 * day} {
		for _, ahead := range []time.Duration{off, -off} {
			for _, down := range []bool{false, true} {
				t.Run(fmt.Sprintf("the world is %v ahead, source down: %v", ahead, down), func(t *testing.T) {
					synctest.Test(t, func(t *testing.T) {
						cfg := slowly(t)
						source := &fake{load: daily, ahead: ahead}
						_, stop := begin(t, cfg, source)
						synctest.Sleep(2 * time.Minute)
						stop()
						source.set(func() {
							source.past = errNoPast // the stored history is all there is
							if down {
								source.err = errDown
							}
						})
						s, stop := begin(t, cfg, source)
						defer stop()
						if down {
							synctest.Sleep(2 * time.Minute)
							if got := s.published(); off > maxClockError && got != 0 {
								t.Errorf("published %v before the source reported its time", got)
							}
							source.set(func() { source.err = nil })
						}
						synctest.Sleep(2 * time.Minute)
						now := daily(time.Now().Add(ahead))
						if got := s.published(); got < now || got > 1.2*now {
							t.Errorf("published %v at a load of %v", got, now)
						}
						stop() // the fields that Run owns can be read after this
						wholeHistory(t, s, 5)
					})
				})
			}
		}
	}
}

// The difference from the source's clock can change while a predictor runs, if its
// machine is suspended or the source's clock is set.
func TestClockChangesAtRuntime(t *testing.T) {
	need.Tier(t, need.Slow)
	for _, c := range []struct {
		ahead   time.Duration
		missing int
	}{{8 * time.Hour, 100}, {-8 * time.Hour, 0}, {30 * day, 3 * 288}} {
		t.Run(c.ahead.String(), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				cfg := slowly(t)
				source := &fake{load: daily}
				s, stop := begin(t, cfg, source)
				defer stop()
				synctest.Sleep(5 * time.Minute)
				source.set(func() { source.ahead, source.past = c.ahead, errNoPast })
				for range 20 {
					before := s.published()
					synctest.Sleep(5 * time.Second)
					if got := s.published(); got < before/2 {
						t.Fatalf("published %v after %v", got, before)
					}
				}
				synctest.Sleep(10 * time.Minute)
				if got, now := s.published(), daily(time.Now().Add(c.ahead)); got < now {
					t.Errorf("published %v at a load of %v", got, now)
				}
				if errs := testutil.ToFloat64(s.m.errors.WithLabelValues(errorState)); errs != 0 {
					t.Errorf("%v errors of the stored state", errs)
				}
				stop()           // the fields that Run owns can be read after this
				if c.ahead < 0 { // only the steps after the new time are removed
					if n := s.history.samples(); n < 3*288-100 {
						t.Errorf("%d samples are left", n)
					}
					return
				}
				wholeHistory(t, s, c.missing)
			})
		})
	}
}
