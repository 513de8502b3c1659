package predictor

import (
	"context"
	"errors"
	"log/slog"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/testutil"

	"github.com/barrage-im/barrage/predictor/demand"
	"github.com/barrage-im/barrage/predictor/series"
	"github.com/barrage-im/barrage/protocol/ops/durable"
	"github.com/barrage-im/barrage/protocol/testkit/need"
)

// A fake is a source that a test controls.
type fake struct {
	mu sync.Mutex // guards the fields below

	load      func(at time.Time) float64
	err       error         // of Now
	past      error         // of History
	ahead     time.Duration // how far its clock is ahead of steadyNow
	requested int
	history   int

	respondedAt bool // since Ahead was called
}

// set changes what the source does, from a test.
func (f *fake) set(change func()) {
	f.mu.Lock()
	defer f.mu.Unlock()
	change()
}

func (f *fake) Now(_ context.Context, at time.Time) (float64, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.requested++
	if f.err != nil {
		return 0, f.err
	}
	f.respondedAt = true
	return f.load(at), nil
}

func (f *fake) Ahead() (time.Duration, bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	respondedAt := f.respondedAt
	f.respondedAt = false
	return f.ahead, respondedAt
}

func (f *fake) History(_ context.Context, start, end time.Time, step time.Duration) (points []series.Point, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.history++
	if f.past != nil {
		return nil, f.past
	}
	for at := start; !at.After(end); at = at.Add(step) {
		points = append(points, series.Point{At: at, Value: f.load(at)})
	}
	return points, nil
}

func (*fake) String() string { return "fake" }
func (*fake) Close()         {}

// daily is a load with a daily pattern.
func daily(at time.Time) float64 {
	return math.Round(1000 + 500*math.Sin(2*math.Pi*float64(at.Unix()%86400)/86400))
}

func testConfig() Config {
	cfg := Default()
	cfg.Mode = Publish
	cfg.History = 3 * day
	return cfg
}

// serviceOf returns a service that does not run yet.
func serviceOf(t *testing.T, cfg Config, source demand.Source) *service {
	t.Helper()
	s, err := newService(cfg, source, func() bool { return true }, slog.New(slog.DiscardHandler), prometheus.NewRegistry())
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// begin runs a service in a synctest bubble.
func begin(t *testing.T, cfg Config, source demand.Source) (*service, func()) {
	t.Helper()
	s := serviceOf(t, cfg, source)
	stop := inBackground(t, s.Run)
	synctest.Sleep(time.Second) // changes of the test fall between the ticks, when nothing reads the source
	return s, stop
}

// inBackground calls run in a goroutine. stop ends it and waits for it; it may be called
// more than once.
func inBackground(t *testing.T, run func(context.Context) error) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	var group sync.WaitGroup
	group.Go(func() {
		if err := run(ctx); err != nil {
			t.Error(err)
		}
	})
	return func() { cancel(); group.Wait() }
}

func writeFile(t *testing.T, path, text string) {
	t.Helper()
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

var errDown = &demand.Error{Kind: demand.Unreachable, Err: errors.New("down")}

func TestForecastIsPublished(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		source := &fake{load: daily}
		s, stop := begin(t, testConfig(), source)
		defer stop()
		synctest.Sleep(10 * time.Minute)
		now := daily(time.Now())
		if got := s.published(); got < now || got > 1.2*now {
			t.Errorf("published %v at a load of %v", got, now)
		}
		if n := testutil.ToFloat64(s.m.samples); n != 10 || source.requested != 41 || source.history != 1 {
			t.Errorf("%v samples, asked %d times and %d times for history; want 10, 41 with the one for the time, 1", n, source.requested, source.history)
		}
		if n := testutil.ToFloat64(s.m.finished); n != 9 {
			t.Errorf("%v forecasts were judged; want 9", n)
		}
		if n := testutil.CollectAndCount(s.m.mae); n != 9 {
			t.Errorf("%d distances have an error; want 9", n)
		}
	})
}

// The current load is published while it is known. After that there must be an error,
// because 0 would make an autoscaler scale down.
func TestCurrentLoadAvailability(t *testing.T) {
	need.Tier(t, need.Slow)
	synctest.Test(t, func(t *testing.T) {
		f := &fake{load: daily}
		s, stop := begin(t, testConfig(), f)
		defer stop()
		synctest.Sleep(5 * time.Minute)
		if load, known := s.current(); !known || load < 500 {
			t.Errorf("%v, %v", load, known)
		}
		f.set(func() { f.err = errDown })
		synctest.Sleep(5 * time.Minute)
		if load, known := s.current(); known {
			t.Errorf("%v of five minutes ago counts as known", load)
		}
	})
}

func TestForecastOnlyTellsNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cfg := testConfig()
		cfg.Mode = ForecastOnly
		s, stop := begin(t, cfg, &fake{load: daily})
		defer stop()
		synctest.Sleep(5 * time.Minute)
		if wanted := s.wantedLoad().load; s.published() != 0 || wanted < 1000 {
			t.Errorf("published %v, wanted %v", s.published(), wanted)
		}
	})
}

// Without new data, the published load is only lowered by its age, whatever the
// source does.
func TestMissingDataNeverLowersPublishedLoad(t *testing.T) {
	need.Tier(t, need.Slow)
	for name, err := range map[string]error{"down": errDown, "garbage": &demand.Error{Kind: demand.Garbage, Err: errors.New("garbage")}, "slow": context.DeadlineExceeded} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				falling := func(at time.Time) float64 { return 2000 - at.Sub(at.Truncate(day)).Minutes() } // the forecast expects a falling load
				source := &fake{load: falling}
				cfg := testConfig()
				s, stop := begin(t, cfg, source)
				defer stop()
				synctest.Sleep(5 * time.Minute)
				source.set(func() { source.err = err })
				before := s.published()
				slope := before / cfg.Ageing.Fade.Seconds()
				for at := time.Duration(0); at < cfg.Ageing.Fresh+cfg.Ageing.Fade; at += 5 * time.Second {
					synctest.Sleep(5 * time.Second)
					now := s.published()
					if at < cfg.Ageing.Fresh-time.Minute && now < before || before-now > 5*slope*1.2+1e-9 {
						t.Fatalf("after %v: from %v to %v at once", at, before, now)
					}
					before = now
				}
				synctest.Sleep(time.Minute)
				if now := s.published(); now != 0 {
					t.Errorf("published %v at the end", now)
				}
				kind := string(demand.KindOf(err))
				if n := testutil.ToFloat64(s.m.errors.WithLabelValues(kind)); n < 5 || n > 40 {
					t.Errorf("%v errors of kind %s", n, kind)
				}
				if n := testutil.ToFloat64(s.m.missing); n < 17 || n > 20 {
					t.Errorf("%v samples are missing", n)
				}
			})
		})
	}
}

func TestMissedSamplesAreBackfilled(t *testing.T) {
	need.Tier(t, need.Slow)
	synctest.Test(t, func(t *testing.T) {
		source := &fake{load: daily}
		s, stop := begin(t, testConfig(), source)
		defer stop()
		synctest.Sleep(3 * time.Minute)
		source.set(func() { source.err = errDown })
		synctest.Sleep(10 * time.Minute)
		if age := s.age(); age < 9*60 {
			t.Errorf("the newest sample is %v s old", age)
		}
		source.set(func() { source.err = nil })
		synctest.Sleep(3 * time.Minute)
		for i, y := range s.history.load {
			if at := s.history.begin().Add(time.Duration(i) * time.Minute); y != daily(at) {
				t.Fatalf("%v: %v; want %v", at, y, daily(at))
			}
		}
		// One fit at the start, one for the missed samples, and one more if the
		// source returned too late for the step that was due.
		if n := testutil.ToFloat64(s.m.fits); n != 2 && n != 3 {
			t.Errorf("%v fits; want 2 or 3", n)
		}
	})
}

// With a step of one second, learning takes longer than a step. Samples that are
// missed meanwhile must not start it again at once, in an endless loop.
func TestLearningLeavesTimeForTheRest(t *testing.T) {
	need.Tier(t, need.Slow)
	cfg := testConfig()
	cfg.Step, cfg.Tick, cfg.Horizon, cfg.Plan.Lead, cfg.History = time.Second, time.Second, time.Minute, time.Minute, 12*time.Hour
	s := serviceOf(t, cfg, &fake{load: daily})
	now := time.Now().Truncate(cfg.Step)
	s.open(t.Context(), now)
	took := time.Duration(testutil.ToFloat64(s.m.fitTime) * float64(time.Second))
	if delay := s.refillAt.Sub(now); took <= 0 || delay < learnCooldownFactor*(took-time.Nanosecond) { // the gauge is rounded
		t.Fatalf("learning took %v, and the pause after it is %v", took, delay)
	}
	s.refillAt = now.Add(time.Minute) // the same cooldown on every machine
	for range 3 {
		now = now.Add(3 * cfg.Step) // two samples are missed
		s.tick(t.Context(), now)
	}
	if fits := testutil.ToFloat64(s.m.fits); fits != 1 {
		t.Errorf("within its pause it learnt %v times", fits)
	}
	s.tick(t.Context(), now.Add(time.Minute))
	if fits := testutil.ToFloat64(s.m.fits); fits != 2 {
		t.Errorf("later it learnt %v times, want once more", fits)
	}
}

func TestServiceStartsWithoutHistory(t *testing.T) {
	for name, c := range map[string]struct {
		past error
		fits float64
	}{
		"edges":              {errNoPast, 1},
		"new Prometheus":     {&demand.Error{Kind: demand.Empty, Err: errors.New("nothing")}, 1},
		"Prometheus is down": {errDown, 1},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				source := &fake{load: daily, past: c.past, err: errDown}
				s, stop := begin(t, testConfig(), source)
				defer stop()
				synctest.Sleep(5 * time.Minute)
				if s.published() != 0 || !math.IsInf(s.age(), 1) {
					t.Errorf("published %v without a history", s.published())
				}
				source.set(func() { source.err = nil })
				synctest.Sleep(5 * time.Minute)
				if got, now := s.published(), daily(time.Now()); got < now {
					t.Errorf("published %v at a load of %v", got, now)
				}
				if n := testutil.ToFloat64(s.m.fits); n != c.fits {
					t.Errorf("%v fits; want %v", n, c.fits)
				}
				source.set(func() { source.past = nil })
				synctest.Sleep(5 * time.Minute)
				if want := name == "Prometheus is down"; (s.history.samples() > 4000) != want {
					t.Errorf("%d samples; the history was to come later: %v", s.history.samples(), want)
				}
			})
		})
	}
}

func TestStateSurvivesRestart(t *testing.T) {
	need.Tier(t, need.Slow)
	path := filepath.Join(t.TempDir(), "state")
	run := func(t *testing.T, source *fake) (samples int, errs float64) {
		synctest.Test(t, func(t *testing.T) {
			cfg := testConfig()
			cfg.State = path
			s, stop := begin(t, cfg, source)
			synctest.Sleep(10 * time.Minute)
			samples, errs = s.history.samples(), testutil.ToFloat64(s.m.errors.WithLabelValues(errorState))
			if s.published() < 1000 {
				t.Errorf("published %v", s.published())
			}
			stop()
		})
		return samples, errs
	}
	const all = 3*1440 + 10
	if n, errs := run(t, &fake{load: daily}); n < all-10 || errs != 0 {
		t.Fatalf("at first: %d samples, %v errors", n, errs)
	}
	// Each bubble starts at the same time, so the state that the first one stored is
	// from the future.
	if _, errs := run(t, &fake{load: daily}); errs != 1 {
		t.Errorf("a state of the future: %v errors", errs)
	}
	b, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	h, err := decodeHistory(b, "local fake", time.Minute, 0)
	if err != nil {
		t.Fatal(err)
	}
	h.next = h.next.Add(-15 * time.Minute) // as if the process had stopped earlier
	again := h.encode("local fake")
	if err := durable.Write(path, 0o600, again); err != nil {
		t.Fatal(err)
	}
	if n, errs := run(t, &fake{load: daily, past: errNoPast}); n < 4000 || errs != 0 {
		t.Errorf("after a restart: %d samples, %v errors", n, errs)
	}
	for name, damaged := range map[string][]byte{"cut": again[:len(again)/2], "empty": nil, "one bit": slices.Clone(again)} {
		if name == "one bit" {
			damaged[len(damaged)-3] ^= 4
		}
		writeFile(t, path, string(damaged))
		if n, errs := run(t, &fake{load: daily, past: errNoPast}); n > 20 || errs != 1 {
			t.Errorf("%s: %d samples, %v errors", name, n, errs)
		}
		writeFile(t, path, string(damaged))
		if n, errs := run(t, &fake{load: daily}); n < 4000 || errs != 1 {
			t.Errorf("%s, but Prometheus knows: %d samples, %v errors", name, n, errs)
		}
	}
	left, err := filepath.Glob(path + ".new*")
	if err != nil || len(left) > 0 {
		t.Errorf("left over: %v, %v", left, err)
	}
}

func TestScheduleIsInput(t *testing.T) {
	need.Tier(t, need.Slow)
	synctest.Test(t, func(t *testing.T) {
		path := filepath.Join(t.TempDir(), "events.yaml")
		writeFile(t, path, "events: []\n")
		cfg := testConfig()
		cfg.Events = path
		s, stop := begin(t, cfg, &fake{load: daily})
		defer stop()
		synctest.Sleep(2 * time.Minute)
		at := time.Now().Add(2 * time.Minute).UTC()
		writeFile(t, path, "events:\n- {name: final, start: "+at.Format(time.RFC3339)+", end: "+at.Add(time.Hour).Format(time.RFC3339)+", size: 5000}\n")
		synctest.Sleep(5 * time.Minute)
		if got := testutil.ToFloat64(s.m.scheduled); got != 5000 {
			t.Errorf("%v is scheduled; want 5000", got)
		}
		writeFile(t, path, "events: nonsense\n")
		synctest.Sleep(time.Minute)
		if got, errs := testutil.ToFloat64(s.m.scheduled), testutil.ToFloat64(s.m.errors.WithLabelValues(errorEvents)); got != 5000 || errs != 1 {
			t.Errorf("after nonsense: %v is scheduled, %v errors", got, errs)
		}
		stop() // the fields that Run owns can be read after this
		if last := s.history.scheduled[len(s.history.scheduled)-1]; last != 5000 || len(s.history.scheduled) != len(s.history.load) {
			t.Errorf("the history has %v, %d rows for %d steps", last, len(s.history.scheduled), len(s.history.load))
		}
	})
}

func TestConfigurationsThatCannotWork(t *testing.T) {
	for wantText, change := range map[string]func(*Config){
		"region:":        func(c *Config) { c.Region = "" },
		"mode":           func(c *Config) { c.Mode = "direct" },
		"timezone":       func(c *Config) { c.Timezone = "Europe/Berln" },
		"is a day":       func(c *Config) { c.Step = 7 * time.Minute },
		"tick":           func(c *Config) { c.Tick = 25 * time.Second },
		"horizon":        func(c *Config) { c.Horizon = 5 * time.Hour },
		"history":        func(c *Config) { c.History = 0 },
		"state_every":    func(c *Config) { c.StateEvery = 0 },
		"plan.lead":      func(c *Config) { c.Plan.Lead = time.Hour },
		"plan.per_pod":   func(c *Config) { c.Plan.Overloaded = "x" },
		"plan.max":       func(c *Config) { c.Plan.PerPod, c.Plan.Max = 2000, 60 },
		"events_url":     func(c *Config) { c.EventsURL = "federation:8090" },
		"events_share":   func(c *Config) { c.EventsShare = 50 },
		"plan.quantile":  func(c *Config) { c.Plan.Quantile = 95 },
		"a single late ": func(c *Config) { c.Ageing.Fresh = 10 * time.Second },
	} {
		cfg := testConfig()
		if err := cfg.Validate(); err != nil {
			t.Fatal(err)
		}
		change(&cfg)
		if err := cfg.Validate(); err == nil || !strings.Contains(err.Error(), wantText) {
			t.Errorf("%s: %v", wantText, err)
		}
	}
}

// With a step below five seconds, a week has too many steps to be a season. Then only the
// day is used, also by the capacity policy.
func TestShortStepWorksWithLoadPerPod(t *testing.T) {
	cfg := testConfig()
	cfg.Step, cfg.Tick, cfg.Horizon, cfg.Plan.PerPod = 2*time.Second, 2*time.Second, 2*time.Minute, 100
	if err := cfg.Validate(); err != nil {
		t.Error(err)
	}
}

// If the load per pod is configured, the published load is a whole number of pods.
// They are enough for the current load, there are more of them before a daily rise,
// and no fewer if the load is not known.
func TestPodsAreWantedAheadOfARise(t *testing.T) {
	cfg := Default()
	cfg.Step, cfg.Plan.PerPod, cfg.Plan.Lead = 15*time.Second, 10, 2*time.Minute
	cfg.Tick = cfg.Step
	e, err := newEngine(cfg)
	if err != nil {
		t.Fatal(err)
	}
	const perDay = 5760
	load := func(i int) float64 { return 300 - 250*math.Cos(2*math.Pi*float64(i)/perDay) + float64(i%3) }
	history := make([]float64, 2*perDay)
	for i := range history {
		history[i] = load(i)
	}
	e.plan.Fit(history)
	const rising = perDay / 4
	last := 0.0
	for i := range rising {
		last = e.plan.Want(load(i), 0, false)
		if last < load(i)-12 || math.Abs(last/10-math.Round(last/10)) > 1e-9 {
			t.Fatalf("tick %d: %v are wanted for a load of %.0f", i, last, load(i))
		}
	}
	if ahead := load(rising + 8); last < ahead {
		t.Errorf("%v are wanted, the load two minutes later is %.0f", last, ahead)
	}
	for range 100 {
		if got := e.plan.Want(math.NaN(), 0, false); got < last {
			t.Fatalf("%v are wanted when nothing is known, after %v", got, last)
		}
	}
	cfg.Plan.PerPod = -1
	if err := cfg.Validate(); err == nil || !strings.Contains(err.Error(), "load per pod") {
		t.Errorf("a negative load per pod: %v", err)
	}
}

// Pods that are overloaded below their configured load lead to more pods. This is
// learnt from the history at the start, and from every tick after it. Failed readings
// change nothing.
func TestPodCapacityIsLearnt(t *testing.T) {
	need.Tier(t, need.Slow)
	synctest.Test(t, func(t *testing.T) {
		cfg := testConfig()
		cfg.Plan.PerPod, cfg.Plan.Overloaded, cfg.Demand.Prometheus = 100, "overloaded", "http://127.0.0.1:1"
		published := func(overloaded func(at time.Time) float64, err error) (service *service, wanted float64) {
			f, open := openFleet(cfg)
			if open != nil {
				t.Fatal(open)
			}
			f.ready = &fake{load: func(time.Time) float64 { return 10 }, err: err, past: err}
			f.overloaded = &fake{load: overloaded, err: err, past: err}
			s := serviceOf(t, cfg, &fake{load: func(at time.Time) float64 { return 600 + float64(at.Unix()/60%7)*30 }})
			s.fleet = f
			stop := inBackground(t, s.Run)
			defer stop()
			synctest.Sleep(10*time.Minute + time.Second)
			return s, s.published()
		}
		never := func(time.Time) float64 { return 0 }
		above70 := func(at time.Time) float64 {
			if at.Unix()/60%7 >= 4 { // 720 over 10 pods
				return 1
			}
			return 0
		}
		s, without := published(never, nil)
		if got := s.fleet.perPod.Load(); got != 100 {
			t.Errorf("no pod was overloaded, and the load per pod is %.1f, want the configured 100", got)
		}
		s, with := published(above70, nil)
		if got := s.fleet.perPod.Load(); got < 66 || got > 72 {
			t.Errorf("a pod carries %.1f, want about 70", got)
		}
		if got := testutil.ToFloat64(s.m.perPod); got != s.fleet.perPod.Load() {
			t.Errorf("the metric says %v", got)
		}
		if with < 1.25*without || math.Mod(with, 100) != 0 {
			t.Errorf("%v is published, and %v if no pod is overloaded; want whole pods of 100, about 10/7 of the second value", with, without)
		}
		s, blind := published(above70, errDown)
		if blind != without || testutil.ToFloat64(s.m.errors.WithLabelValues(errorFleet)) < 10 {
			t.Errorf("%v is published if the fleet cannot be read, and %v if no pod is overloaded", blind, without)
		}
	})
}
