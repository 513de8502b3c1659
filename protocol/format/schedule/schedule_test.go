package schedule_test

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/barrage-im/barrage/protocol/format/schedule"
)

func read(t *testing.T, text string) ([]schedule.Rule, error) {
	t.Helper()
	path := filepath.Join(t.TempDir(), "events.yaml")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return schedule.ReadFile(path)
}

func utc(text string) time.Time {
	t, err := time.Parse("2006-01-02 15:04", text)
	if err != nil {
		panic(err)
	}
	return t
}

func TestOrdinarySpellingsOfTimes(t *testing.T) {
	for _, text := range []string{
		"2026-12-05T19:00:00Z", "2026-12-05T19:00:00.000Z", "2026-12-05T20:00:00+01:00", "2026-12-05 19:00:00Z", "2026-12-05t19:00z",
		"2026-12-05T19:00:00+0000", "2026-12-05 19:00:00+00", "2026-12-05 14:00 -0500", "2026-12-06 00:30 UTC+5:30", "2026-12-05 19:00 UTC",
		"2026-12-05 20:00", "2026/12/5 20:00:00", "2026-12-05, 8 pm", "2026-12-05 8:00\u202fPM", "20261205T190000Z",
		"2026-12-05 14:00 America/New_York", "2026-12-05T20:00+01:00[Europe/Berlin]", "2026-12-05 19:00:00 +0000 UTC", "Sat, 05 Dec 2026 19:00:00 GMT",
	} {
		r, err := schedule.Details{Start: text, End: "2026-12-05 23:00", Timezone: "Europe/Berlin", Size: 1}.Rule()
		if s, _ := r.Next(time.Unix(0, 0)); err != nil || !s.Start.Equal(utc("2026-12-05 19:00")) || !s.End.Equal(utc("2026-12-05 22:00")) {
			t.Errorf("%s: %v, %v", text, s, err)
		}
	}
}

func TestOccurrences(t *testing.T) {
	for _, c := range []struct{ event, from, want string }{ // from and want are in UTC; . means that no more follow
		{"start: 2026-12-05 23:00+01:00, end: 01:30", "2026-01-01", "12-05 22:00 2h30m0s, ."},
		{"start: 2027-01-01T11:00:00Z, end: 22:00, timezone: Asia/Tokyo", "2026-01-01", "01-01 11:00 2h0m0s, ."},
		{"start: 2027-01-01T16:00:00Z, end: 03:00, days: [sat], timezone: Asia/Tokyo", "2026-01-01", "01-01 16:00 2h0m0s, 01-08 16:00 2h0m0s"},
		{"start: 2027-01-01T11:00:00Z, end: 12:00Z, timezone: Asia/Tokyo", "2026-01-01", "01-01 11:00 1h0m0s, ."},
		{"start: 20:00, end: 22:00, repeat: daily, timezone: Europe/Berlin", "2026-03-28", "03-28 19:00 2h0m0s, 03-29 18:00 2h0m0s"},
		{"start: 2026-01-01T19:00:00Z, end: 2026-01-01T20:00:00Z, repeat: daily, timezone: Europe/Berlin", "2026-07-01", "07-01 18:00 1h0m0s"},
		{"start: 22:00, end: 06:00, repeat: daily, timezone: Europe/Berlin", "2026-10-24", "10-23 20:00 8h0m0s, 10-24 20:00 9h0m0s, 10-25 21:00 8h0m0s"},
		// 02:30 does not exist in spring, and exists twice in autumn.
		{"start: 02:30, end: 03:00, repeat: daily, timezone: Europe/Berlin", "2026-03-29", "03-29 01:30 30m0s, 03-30 00:30 30m0s"},
		{"start: 02:30, end: 02:45, repeat: daily, timezone: Europe/Berlin", "2026-10-25", "10-25 00:30 15m0s, 10-26 01:30 15m0s"},
		{"start: 02:30, end: 03:00, repeat: daily, timezone: America/New_York", "2026-03-08", "03-08 07:30 30m0s, 03-09 06:30 30m0s"},
		{"start: 01:30, end: 01:45, repeat: daily, timezone: America/New_York", "2026-11-01", "11-01 05:30 15m0s, 11-02 06:30 15m0s"},
		{"start: 00:00, end: 24:00, days: [sat-sun], timezone: Pacific/Auckland", "2026-12-01", "12-04 11:00 24h0m0s, 12-05 11:00 24h0m0s, 12-11 11:00 24h0m0s"},
		{"start: 2026-12-04 8pm, end: 9pm, repeat: weekly, until: 2026-12-25, except: [2026-12-11], timezone: America/Los_Angeles", "2026-01-01", "12-05 04:00 1h0m0s, 12-19 04:00 1h0m0s, 12-26 04:00 1h0m0s, ."},
		{"start: 2026-12-02 20:00Z, end: 21:00, days: [Monday, WE], every: 2", "2026-01-01", "12-02 20:00 1h0m0s, 12-14 20:00 1h0m0s, 12-16 20:00 1h0m0s"},
		{"start: 2026-01-31 20:00Z, end: 21:00, repeat: monthly", "2026-02-01", "03-31 20:00 1h0m0s, 05-31 20:00 1h0m0s"},
		{"start: 20:00 UTC, end: 21:00, repeat: monthly, days: [first sat, last fri]", "2026-10-01", "10-03 20:00 1h0m0s, 10-30 20:00 1h0m0s, 11-07 20:00 1h0m0s"},
	} {
		rules, err := read(t, "events: [{size: 7, "+c.event+"}]")
		if err != nil {
			t.Errorf("%s: %v", c.event, err)
			continue
		}
		var got []string
		now, all := utc(c.from+" 00:00"), schedule.New(rules, "eu", 1)
		for range strings.SplitSeq(c.want, ", ") {
			s, ok := rules[0].Next(now)
			if !ok {
				got = append(got, ".")
				break
			}
			if over, ends := rules[0].Over(); ends && over.Before(s.End) || all.At(s.Start) != 7 || all.At(s.End.Add(-1)) != 7 {
				t.Errorf("%s: during %v the load is %v, and it is over at %v", c.event, s, all.At(s.Start), over)
			}
			got, now = append(got, s.Start.UTC().Format("01-02 15:04 ")+s.End.Sub(s.Start).String()), s.End
		}
		if strings.Join(got, ", ") != c.want {
			t.Errorf("%s:\n got %s\nwant %s", c.event, strings.Join(got, ", "), c.want)
		}
	}
}

func TestListTimeZoneIsDefaultForEvents(t *testing.T) {
	for event, want := range map[string]string{ // on 8 March, only New York has summer time
		"start: 20:00, end: 21:00, days: [sat]":                             "2026-03-14 19:00",
		"start: 20:00Z, end: 21:00, days: [sat]":                            "2026-03-14 20:00",
		"start: 2026-01-03 20:00 America/New_York, end: 21:00, days: [sat]": "2026-03-15 00:00",
		"start: 2025-07-05T20:00+02:00, end: 21:00, days: [sat]":            "2026-03-14 19:00",
	} {
		rules, err := read(t, "timezone: Europe/Berlin\nevents: [{size: 7, "+event+"}]")
		if err != nil {
			t.Errorf("%s: %v", event, err)
		} else if s, _ := rules[0].Next(utc("2026-03-10 00:00")); !s.Start.Equal(utc(want)) {
			t.Errorf("%s starts at %v, want %s", event, s.Start.UTC(), want)
		}
	}
}

func TestEventsAddUpOnlyWhileTheyOverlap(t *testing.T) {
	rules, err := read(t, `
timezone: UTC
events:
- {start: 2026-12-05 20:00, end: 21:00, size: 100}
- {start: 2026-12-05 21:00, end: 22:00, size: 30, region: eu}
- {start: 2026-12-05 21:30, end: 23:00, size: 0.1}
- {start: 2026-12-05 20:00, end: 23:00, size: 5000, region: us}`)
	if err != nil {
		t.Fatal(err)
	}
	s := schedule.New(rules, "eu", 1)
	for at, want := range map[string]float64{"19:57": 0, "19:58": 100, "20:59": 100, "21:00": 30, "21:28": 30.1, "22:00": 0.1, "23:00": 0} {
		if got := s.Peak(utc("2026-12-05 "+at), 2*time.Minute); got != want {
			t.Errorf("%s: %v, want %v", at, got, want)
		}
	}
	if got := schedule.New(rules, "us", 0.5).AppendRows(nil, utc("2026-12-05 19:00"), time.Hour, 3); !slices.Equal(got, []float64{0, 2550, 2500}) {
		t.Errorf("half of us: %v", got)
	}
}

func TestErrorsSayWhatToWrite(t *testing.T) {
	const evening = "size: 3, timezone: UTC, start: 2026-03-04 20:00, "
	for event, says := range map[string]string{
		"size: 3":                                                   "set start and end",
		"begin: 20:00":                                              "unknown key",
		"start: tomorrow, end: x":                                   "write the year first",
		"start: 04/03/2026 20:00, end: 21:00":                       "write the year first",
		"start: 2026-02-30 20:00, end: 21:00":                       "no such date",
		"start: '0 20 * * *', end: 21:00":                           "repeat: daily",
		"start: 2026-03-04 20:00, end: 21:00":                       "set timezone",
		"start: 2026-03-04 20:00 EST, end: 21:00":                   "America/New_York",
		"start: 20:00, end: 21:00, timezone: Local":                 "Europe/Berlin",
		"start: 20:00Z, end: 21:00":                                 "or set repeat",
		"start: 20:00Z, end: 21:00, size: 1, repeat: weekly":        "on which days",
		"start: 2026-03-04 20:00Z, end: 21:00":                      "above 0",
		"start: 2026-12 20:00Z, end: 21:00":                         "write the year first",
		"start: 2026111 20:00Z, end: 21:00":                         "no such date",
		"start: 24:00Z, end: 02:00, days: [fri]":                    "write 00:00",
		evening + "end: 21:00, days: [fri], until: 2027-12":         "is not a date",
		evening + "end: 21:00, days: [fri]":                         "start is on Wednesday 2026-03-04",
		evening + "end: 21:00, days: [wed], except: [2026-03-12]":   "does not start on Thursday",
		evening + "end: 21:00, repeat: daily, except: [2025-03-12]": "does not start on",
		"size: '72,000'":                                            "write 72000",
		evening + "end: 20:00":                                      "after the start",
		evening + "end: 2026-03-05":                                 "time of day",
		evening + "end: 21:00+02:00":                                "second time zone",
		evening + "end: 21:00, until: 2026-04-01":                   "need repeat",
		evening + "end: 21:00, repeat: hourly":                      "daily, weekly or monthly",
		evening + "end: 21:00, days: [5]":                           "mon-fri",
		evening + "end: 21:00, days: [last fri]":                    "needs repeat: monthly",
		evening + "end: 21:00, days: [fri], until: 2026-03-05":      "never starts",
		evening + "end: 2026-03-20 21:00, repeat: daily":            "until to the last date",
	} {
		if _, err := read(t, "events:\n- {"+event+"}\n"); err == nil || !strings.Contains(err.Error(), says) || !strings.Contains(err.Error(), "events.yaml:2") {
			t.Errorf("%s: %v; want %q and the line", event, err, says)
		}
	}
}

// FuzzEvent checks that an accepted event announces its size while it is on, and that times in
// RFC 3339 mean what they say.
func FuzzEvent(f *testing.F) {
	f.Add("2026-03-04T20:00:00+23:59", "2026-03-04T20:00:00-23:59", "", "", "", 0, 1.0)
	f.Add("0000-01-01T00:00:00Z", "9999-12-31T23:59:59Z", "", "", "", 0, 1e15)
	f.Add("2026-03-04T20:00:00,5Z", "2026-03-04T20:00:01Z", "", "", "", 0, 1e-300)
	f.Add("2026-03-29 02:30", "24:00", "Europe/Berlin", "monthly", "last sun", 3, 12.0)
	f.Fuzz(func(t *testing.T, start, end, zone, repeat, days string, every int, size float64) {
		e := schedule.Details{Start: start, End: end, Timezone: zone, Repeat: repeat, Every: every, Size: size}
		if days != "" {
			e.Days = []string{days}
		}
		r, err := e.Rule()
		if err != nil {
			return
		}
		s, ok := r.Next(utc("2026-01-01 00:00"))
		if got := schedule.New([]schedule.Rule{r}, "", 1).At(s.Start); ok && got < size {
			t.Fatalf("%v at the start of %v", got, s)
		}
		if want, err := time.Parse(time.RFC3339, start); err == nil && ok && repeat+days == "" && !s.Start.Equal(want) {
			t.Fatalf("starts at %v", s.Start)
		}
	})
}
