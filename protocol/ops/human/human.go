// Package human formats times, durations, sizes and counts for people, in the same way in all commands. It
// also reads the durations that people write.
package human

import (
	"cmp"
	"fmt"
	"math"
	"regexp"
	"strings"
	"time"
)

// Time formats a wall-clock time: local time with its offset, as in RFC 3339.
func Time(t time.Time) string { return t.Local().Format(time.RFC3339) }

// Duration formats d exactly and without parts that are zero: 24h, 1h30m, 1.5s. Flags accept the result.
func Duration(d time.Duration) string {
	text := d.String()
	if strings.HasSuffix(text, "m0s") {
		text = strings.TrimSuffix(text, "0s")
	}
	return strings.Replace(text, "h0m", "h", 1)
}

// leadingDays splits a duration such as "1d12h" into "1" and "12h".
var leadingDays = regexp.MustCompile(`^([0-9]+(?:\.[0-9]+)?)d([0-9].*)?$`)

// ParseDuration is time.ParseDuration, but the text may begin with days of 24 hours: 7d, 1.5d, 1d12h.
func ParseDuration(text string) (time.Duration, error) {
	const hoursPerDay = 24

	parts := leadingDays.FindStringSubmatch(text)
	if parts == nil {
		return time.ParseDuration(text)
	}

	daysAsHours, daysErr := time.ParseDuration(parts[1] + "h")
	rest, restErr := time.ParseDuration(cmp.Or(parts[2], "0"))
	if daysErr != nil || restErr != nil || daysAsHours > (math.MaxInt64-rest)/hoursPerDay {
		return 0, fmt.Errorf("invalid duration %q", text)
	}
	return daysAsHours*hoursPerDay + rest, nil
}

// Size formats a number of bytes with at most one decimal: 512 B, 64 KiB, 1.5 GiB.
func Size[N int | int64 | uint32 | uint64](bytes N) string {
	const roundsTo1024 = 1023.95 // with one decimal

	value := float64(bytes)
	units := []string{"B", "KiB", "MiB", "GiB", "TiB"}
	for value >= roundsTo1024 && len(units) > 1 {
		value /= 1024
		units = units[1:]
	}
	return strings.TrimSuffix(fmt.Sprintf("%.1f", value), ".0") + " " + units[0]
}

// Count formats a number with its noun: 1 policy, 2 policies.
func Count[N int | int64 | uint32 | uint64](n N, one, many string) string {
	if n == 1 {
		return "1 " + one
	}
	return fmt.Sprintf("%d %s", n, many)
}
