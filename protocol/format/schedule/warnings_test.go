package schedule_test

import (
	"strings"
	"testing"

	"github.com/barrage-im/barrage/protocol/format/schedule"
)

func TestLikelyMistakesAreWarnedOf(t *testing.T) {
	const show = "{start: 2027-01-01T11:00:00Z, end: 2027-01-01T13:00:00Z, size: "
	for events, want := range map[string]string{
		show + "72.000}": "write 72000; it counts as 72",
		show + "72.5}, " + show + "0.125}, " + show + "72000.000}":                                      "",
		show + "9}, {start: 20:00, end: 22:00, days: [fri], timezone: Asia/Tokyo, size: 9, region: eu}": "same times and size",
		show + "9, region: us}, " + show + "9, region: eu}":                                             "",
	} {
		rules, err := read(t, "events: ["+events+"]")
		got := strings.Join(schedule.Warnings(rules, utc("2026-12-27 00:00")), "\n")
		if err != nil || !strings.Contains(got, want) || want == "" && got != "" {
			t.Errorf("%s: %q, %v; want %q", events, got, err, want)
		}
	}
}

func TestEventListOutputIsValidInput(t *testing.T) {
	rules, err := read(t, `[
  {"name": "fri", "start": "20:00", "end": "22:00", "timezone": "Asia/Tokyo", "size": 72000, "days": ["fri"],
    "next": {"start": "2027-01-01T20:00:00+09:00", "end": "2027-01-01T22:00:00+09:00"}}
]
`)
	if got := schedule.New(rules, "", 1).At(utc("2027-01-08 11:00")); err != nil || got != 72000 {
		t.Error(got, err)
	}
}

func TestUnknownZoneGetsSuggestion(t *testing.T) {
	for _, name := range []string{"JST", "asia/tokyo", "+09:00", "UTC+9", "Tokyo"} {
		if _, err := schedule.LoadZone(name); err == nil || !strings.Contains(err.Error(), "such as Asia/Tokyo") {
			t.Errorf("%s: %v", name, err)
		}
	}
}
