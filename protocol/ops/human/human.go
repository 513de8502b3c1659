// Package human formats times, durations, sizes and counts for people, in the same way in all commands.
package human

import (
	"fmt"
	"strings"
	"time"
)

// Time formats a time of day: local time with its offset, as in RFC 3339.
func Time(t time.Time) string { return t.Local().Format(time.RFC3339) }

// Duration formats d exactly and without parts that are zero: 24h, 1h30m, 1.5s. Flags accept the result.
func Duration(d time.Duration) string {
	text := d.String()
	if strings.HasSuffix(text, "m0s") {
		text = strings.TrimSuffix(text, "0s")
	}
	return strings.Replace(text, "h0m", "h", 1)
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
