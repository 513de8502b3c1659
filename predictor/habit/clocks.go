package habit

import (
	"slices"
	"sync"
	"time"
	_ "time/tzdata" // the image has no files of time zones
)

// zones has a time zone for each set of dates on which clocks change. An audience may live in any of them. To prepare
// in vain costs some minutes of pods on a few days of the year, so nobody has to configure the right one.
var zones = sync.OnceValue(func() (list []*time.Location) {
	for _, name := range []string{
		"Europe/Berlin", "America/New_York", "Australia/Sydney", "Pacific/Auckland", "America/Santiago", "Africa/Cairo",
		"Asia/Jerusalem", "Africa/Casablanca",
	} {
		if zone, err := time.LoadLocation(name); err == nil {
			list = append(list, zone)
		}
	}
	return list
})

// clocksWentBack reports whether the clocks of some zone were set back by a duration, which may be negative, between
// two times.
func clocksWentBack(from, to time.Time, by time.Duration) bool {
	return slices.ContainsFunc(zones(), func(zone *time.Location) bool {
		_, before := from.In(zone).Zone()
		_, after := to.In(zone).Zone()
		return time.Duration(before-after)*time.Second == by
	})
}
