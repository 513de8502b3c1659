package human_test

import (
	"testing"
	"time"

	"github.com/barrage-im/barrage/protocol/ops/human"
)

func TestTimesHaveAZone(t *testing.T) {
	noon := time.Date(2026, 11, 1, 12, 0, 0, 0, time.FixedZone("elsewhere", 4*3600))
	text := human.Time(noon)
	if got, err := time.Parse(time.RFC3339, text); err != nil || !got.Equal(noon) {
		t.Errorf("%s is not %s with its zone: %v", text, noon, err)
	}
	if want := noon.Local().Format(time.RFC3339); text != want {
		t.Errorf("%s is not in the zone of this machine; want %s", text, want)
	}
}

func TestDurations(t *testing.T) {
	for _, want := range []string{"0s", "250ms", "1.5s", "10s", "10m", "1m30s", "24h", "1h30m", "1h5s", "-2h"} {
		d, err := time.ParseDuration(want)
		if got := human.Duration(d); got != want || err != nil {
			t.Errorf("got %s, want %s: %v", got, want, err)
		}
	}
}

func TestParseDurationReadsDays(t *testing.T) {
	for text, want := range map[string]time.Duration{
		"7d":      168 * time.Hour,
		"1.5d":    36 * time.Hour,
		"1d12h5m": 36*time.Hour + 5*time.Minute,
		"90s":     90 * time.Second,
	} {
		got, err := human.ParseDuration(text)
		if got != want || err != nil {
			t.Errorf("%s: got %s, %v; want %s", text, got, err, want)
		}
	}

	for _, text := range []string{"d", "7", "7days", "1d5", "1d-5h", "1h1d", "1d1d", "106752d", "106751d24h"} {
		if got, err := human.ParseDuration(text); err == nil {
			t.Errorf("%s: got %s, want an error", text, got)
		}
	}
}

func TestSizes(t *testing.T) {
	for bytes, want := range map[uint64]string{0: "0 B", 1023: "1023 B", 1536: "1.5 KiB", 1<<20 - 1: "1 MiB", 10 << 30: "10 GiB", 1 << 50: "1024 TiB"} {
		if got := human.Size(bytes); got != want {
			t.Errorf("%d: got %s, want %s", bytes, got, want)
		}
	}
}
