package predictor

import (
	"math"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/barrage-im/barrage/protocol/testkit/need"
)

// inEveryMode runs a test for each way to plan.
func inEveryMode(t *testing.T, test func(*testing.T, Config)) {
	t.Helper()
	for name, change := range map[string]func(*Config){
		"quantile":  func(*Config) {},
		"per pod":   func(c *Config) { c.Plan.PerPod = 2000 },
		"emd-arima": func(c *Config) { c.Forecast.Method = EMDARIMA },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			cfg := Default()
			change(&cfg)
			test(t, cfg)
		})
	}
}

// follow lets an engine learn a load from start until from, and then follow it in ticks. It calls seen with what is wanted.
func follow(t *testing.T, cfg Config, start, from, until time.Time, load func(time.Time) float64, seen func(at time.Time, wanted float64)) {
	t.Helper()
	e, err := newEngine(cfg)
	if err != nil {
		t.Fatal(err)
	}
	random := rand.New(rand.NewPCG(1, 2))
	noisy := func(at time.Time) float64 { return load(at) * (1 + 0.01*random.NormFloat64()) }
	h := &history{step: cfg.Step, limit: cfg.length(), next: start}
	for h.next.Before(from) {
		h.add(noisy(h.next), nil)
	}
	if err := e.fit(h, nil); err != nil {
		t.Fatal(err)
	}
	for at := from; at.Before(until); at = at.Add(cfg.Tick) {
		y := noisy(at)
		if at.Truncate(cfg.Step).Equal(at) {
			e.step(y, at, nil)
		}
		seen(at, e.want(y, 0))
	}
}

// The clocks have changed in the night before the eighth show.
func TestNightlyShowIsPreparedFor(t *testing.T) {
	need.Tier(t, need.Slow)
	berlin, err := time.LoadLocation("Europe/Berlin")
	if err != nil {
		t.Fatal(err)
	}
	load := func(at time.Time) float64 {
		local := at.In(berlin)
		since := local.Sub(time.Date(local.Year(), local.Month(), local.Day(), 20, 0, 0, 0, berlin))
		if since < 0 || since > 2*time.Hour {
			return 8000
		}
		return 8000 + 72_000*min(1, since.Minutes())
	}
	show := time.Date(2026, 3, 29, 20, 0, 0, 0, berlin).UTC()
	inEveryMode(t, func(t *testing.T, cfg Config) {
		cfg.Timezone = berlin.String()
		follow(t, cfg, show.Add(-7*day-6*time.Hour), show.Add(-time.Hour), show.Add(2*time.Hour), load, func(at time.Time, wanted float64) {
			lowest, limit := 0.0, 1.3*80_000
			if at.Before(show.Add(-10 * time.Minute)) {
				limit = 2 * 8000
			} else if !at.Before(show.Add(-cfg.Plan.Lead)) {
				lowest = 0.9 * 80_000
			}
			if wanted < lowest || wanted > limit {
				t.Fatalf("%v after the start, %.0f are wanted", at.Sub(show), wanted)
			}
		})
	})
}

// One wrong scrape is read for a minute, either while the predictor runs or as part of its history.
func TestSingleOutlierIsIgnored(t *testing.T) {
	need.Tier(t, need.Slow)
	wrong := time.Date(2026, 1, 8, 12, 0, 0, 0, time.UTC)
	load := func(at time.Time) float64 {
		if at.Truncate(time.Minute).Equal(wrong) {
			return 1e12
		}
		return 8000 + 1000*math.Sin(float64(at.Unix())*2*math.Pi/day.Seconds())
	}
	inEveryMode(t, func(t *testing.T, cfg Config) {
		for _, from := range []time.Time{wrong.Add(-10 * time.Minute), wrong.Add(day - time.Hour)} {
			follow(t, cfg, wrong.Add(-3*day), from, from.Add(75*time.Minute), load, func(at time.Time, wanted float64) {
				if now := load(at); wanted > 1.5*now || wanted < 0.9*min(now, 1e9) {
					t.Fatalf("%v after the sample, %.0f are wanted for a load of %.0f", at.Sub(wrong), wanted, now)
				}
			})
		}
	})
}
