package habit

import (
	"math"
	"math/rand/v2"
	"testing"
	"time"
	_ "time/tzdata"
)

const base, crowd = 1000.0, 9000.0

// A schedule reports whether a show of an hour begins at a local time.
type schedule func(local time.Time) bool

func nightly(local time.Time) bool { return local.Hour() == 20 && local.Minute() == 0 }
func weekly(local time.Time) bool  { return nightly(local) && local.Weekday() == time.Sunday }
func workdays(local time.Time) bool {
	return nightly(local) && local.Weekday() != time.Saturday && local.Weekday() != time.Sunday
}

// watch feeds a Finder with days of minutes. It returns, for each show, whether it was expected a lead before it, and
// the minutes in which something was expected although no show was near.
func watch(f *Finder, start time.Time, days int, begins schedule, rampMinutes int) (prepared []bool, inVain int) {
	random := rand.New(rand.NewPCG(1, 2))
	at := func(minute int) time.Time { return start.Add(time.Duration(minute) * time.Minute) }
	since := math.MaxInt32
	for i := range days * 1440 {
		since++
		if begins(at(i)) {
			since = 0
		}
		load := base
		if since < 60 {
			load += crowd * min(1, float64(since+1)/float64(rampMinutes))
		}
		f.Add(load * (1 + 0.02*random.NormFloat64()))
		expected := f.Expected()
		if begins(at(i + 3)) { // the crowd begins to arrive just after the sample before that
			prepared = append(prepared, expected >= base+crowd && expected < 1.2*(base+crowd))
		}
		near := since < 15
		for ahead := range 10 {
			near = near || begins(at(i+ahead))
		}
		if expected > 0 && !near {
			inVain++
		}
	}
	return prepared, inVain
}

func TestShowsAreExpected(t *testing.T) {
	for name, c := range map[string]struct {
		zone, start string
		days        int
		begins      schedule
		ramp        int
		undated     bool
		missed      int // shows
		maxWasted   int // minutes
	}{
		"every night":                 {"UTC", "2026-01-05", 10, nightly, 1, false, 3, 0},
		"the crowd takes 5 minutes":   {"UTC", "2026-01-05", 10, nightly, 5, false, 3, 0},
		"clocks change elsewhere":     {"Asia/Tokyo", "2026-03-02", 35, nightly, 1, false, 3, 0},
		"every week":                  {"UTC", "2026-01-05", 35, weekly, 1, false, 2, 0},
		"on workdays":                 {"UTC", "2026-01-05", 14, workdays, 1, false, 3, 40},
		"spring in Europe":            {"Europe/London", "2026-03-20", 20, nightly, 1, false, 3, 100},
		"autumn in America":           {"America/Chicago", "2026-10-26", 14, nightly, 1, false, 3, 100},
		"autumn in Australia":         {"Australia/Melbourne", "2026-03-30", 14, nightly, 1, false, 3, 100},
		"every week, through spring":  {"Europe/Paris", "2026-03-09", 42, weekly, 1, false, 2, 60},
		"autumn without dates":        {"Europe/London", "2026-10-15", 20, nightly, 1, true, 3, 100},
		"spring without dates misses": {"Europe/London", "2026-03-20", 20, nightly, 1, true, 4, 100},
	} {
		zone, err := time.LoadLocation(c.zone)
		if err != nil {
			t.Fatal(err)
		}
		start, err := time.ParseInLocation(time.DateOnly, c.start, zone)
		if err != nil {
			t.Fatal(err)
		}
		known := start.UTC()
		if c.undated {
			known = time.Time{}
		}
		prepared, inVain := watch(New(known, zone, time.Minute, 2*time.Minute), start, c.days, c.begins, c.ramp)
		missed := 0
		for _, ok := range prepared {
			if !ok {
				missed++
			}
		}
		if missed != c.missed || inVain > c.maxWasted {
			t.Errorf("%s: prepared %v, and for %d minutes in vain", name, prepared, inVain)
		}
	}
}

func TestEndedShowExpires(t *testing.T) {
	start := time.Date(2026, 1, 5, 0, 0, 0, 0, time.UTC)
	f := New(start, time.UTC, time.Minute, 2*time.Minute)
	never := func(time.Time) bool { return false }
	watch(f, start, 10, nightly, 1)
	watch(f, start, 5, never, 1)
	if _, inVain := watch(f, start, 21, never, 1); inVain > 90 { // three of its weekdays have had it twice
		t.Errorf("it was expected for %d more minutes", inVain)
	}
	if _, inVain := watch(f, start, 7, never, 1); inVain > 0 || len(f.stepsFrom(f.n-f.samples(week))) > 0 {
		t.Errorf("it was still expected for %d minutes", inVain)
	}
}

func TestStepsAtRandomAreNoHabit(t *testing.T) {
	random := rand.New(rand.NewPCG(3, 4))
	f, expected := New(time.Time{}, nil, time.Minute, 2*time.Minute), 0
	const days = 28
	for i, until := 0, 0; i < days*1440; i++ {
		if random.IntN(120) == 0 {
			until = i + 2 + random.IntN(13)
		}
		load := base
		if i < until {
			load *= 4
		}
		f.Add(load)
		if f.Expected() > 0 {
			expected++
		}
	}
	if len(f.steps) < 200 || expected > 3*days {
		t.Errorf("%d steps, and something was expected in %d minutes", len(f.steps), expected)
	}
}

func TestCeiling(t *testing.T) {
	for name, tc := range map[string]struct {
		loads                      []float64 // after a day at 100
		announced, mayAdd, mayKeep float64
	}{
		"steady":                {[]float64{100}, 0, 120, 120},
		"a jump":                {[]float64{200}, 0, 240, 240},
		"a rise":                {[]float64{200, 300}, 0, 480, 360},
		"before an event":       {[]float64{100}, 300, 300, 120},
		"an announced rise":     {[]float64{200, 300}, 300, 360, 360},
		"larger than announced": {[]float64{200, 300}, 150, 480, 360},
		"a fall":                {[]float64{90}, 0, 90, 120},
	} {
		ceiling := NewCeiling(time.Minute, time.Minute)
		for range 24 * 60 {
			ceiling.Observe(100)
		}
		for _, load := range tc.loads {
			ceiling.Observe(load)
			ceiling.Announce(tc.announced)
		}

		mayAdd, mayKeep := ceiling.Limits(0)
		if math.Round(mayAdd) != tc.mayAdd {
			t.Errorf("%s: may add up to %v, want %v", name, mayAdd, tc.mayAdd)
		}
		if math.Round(mayKeep) != tc.mayKeep {
			t.Errorf("%s: may keep %v, want %v", name, mayKeep, tc.mayKeep)
		}
	}
}
