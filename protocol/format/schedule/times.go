package schedule

import (
	"cmp"
	"fmt"
	"regexp"
	"strings"
	"time"
)

// Times on a wall clock and dates are time.Times in UTC, where every day has 24 hours.
var (
	firstDate = time.Date(1970, 1, 1, 0, 0, 0, 0, time.UTC) // of a time without a date
	lastDate  = time.Date(9999, 12, 31, 0, 0, 0, 0, time.UTC)
)

// A moment is a time as it was written.
type moment struct {
	wall        time.Time
	zone        *time.Location // nil: none was written
	hasDate     bool           // whether a date was written
	hasTime     bool           // whether a time of day was written
	hasZoneName bool           // whether the zone is a name, and not only an offset
	endOfDay    bool           // 24:00
}

// spelling matches a date, a time of day, an offset and the name of a zone. Each may be missing.
// An example with all four is "2026-03-04 20:00 +01:00 Europe/Berlin".
var spelling = regexp.MustCompile(`^(?:(\d{4})([-/.]\d\d?[-/.]|\d\d)(\d\d?))??` +
	`(?:(?:^|[Tt]|,? +)(\d\d?(?::\d\d(?::\d\d(?:[.,]\d+)?)?)?(?: ?[AaPp][Mm]\b)?|\d{6}))?` +
	` *(?:([Zz])|(?:UTC|GMT)?([-+]\d\d?(?::?\d\d)?))? *(?:\[?([A-Za-z][-+\w/]+)\]?)?$`)

// The capture groups of spelling.
const (
	yearGroup  = iota + 1
	monthGroup // includes the separators around the month
	dayGroup
	clockGroup
	utcGroup // the offset Z
	offsetGroup
	zoneGroup
)

var clocks = []string{"15:04:05", "15:04", "3:04:05PM", "3:04PM", "3PM", "150405"}

// parseTime reads the value of a key.
func parseTime(key, text string) (m moment, err error) {
	text = strings.Join(strings.Fields(text), " ")
	errNotATime := fmt.Errorf("%s %.60q is not a time: write the year first, as in 2026-03-04 20:00 or 2026-03-04T20:00:00+01:00", key, text)
	if strings.Contains(text, "*") {
		return m, fmt.Errorf("%s %.60q: cron expressions are not read; write a time of day such as 20:00, with repeat: daily or days: [mon-fri]", key, text)
	}
	if t, err := time.Parse(time.RFC1123Z, strings.Replace(text, " GMT", " +0000", 1)); err == nil { // as in mail and HTTP
		text = t.Format(time.RFC3339)
	}

	part := spelling.FindStringSubmatch(text)
	if part == nil || part[yearGroup]+part[clockGroup] == "" {
		return m, errNotATime
	}

	m = moment{wall: firstDate, hasDate: part[yearGroup] != "", hasTime: part[clockGroup] != ""}
	if m.hasDate {
		layout := "20060102"
		if month := strings.Trim(part[monthGroup], "-/."); month != part[monthGroup] {
			layout = "2006-1-2"
			part[monthGroup] = "-" + month + "-"
		}
		if m.wall, err = time.Parse(layout, strings.Join(part[yearGroup:dayGroup+1], "")); err != nil {
			return m, fmt.Errorf("%s %q: there is no such date; write the year, the month, then the day", key, text)
		}
	}

	if m.hasTime {
		since, ok := parseClock(part[clockGroup])
		if !ok {
			return m, errNotATime
		}
		m.wall = m.wall.Add(since)
		m.endOfDay = since == day
	}

	switch {
	case part[utcGroup] != "":
		m.zone = time.UTC
	case part[offsetGroup] != "":
		m.zone = parseOffset(part[offsetGroup])
		if m.zone == nil {
			return m, errNotATime
		}
	}
	if part[zoneGroup] != "" {
		named, err := LoadZone(part[zoneGroup])
		if err != nil {
			return m, fmt.Errorf("%s: time zone %w", key, err)
		}
		m.wall = m.wallIn(named)
		m.zone = named
		m.hasZoneName = true
	}
	return m, nil
}

// parseClock returns the time since midnight.
func parseClock(text string) (since time.Duration, ok bool) {
	if text == "24:00" || text == "24:00:00" {
		return day, true
	}
	for _, layout := range clocks {
		if t, err := time.Parse(layout, strings.ToUpper(strings.ReplaceAll(text, " ", ""))); err == nil {
			return t.Sub(t.Truncate(day)), true
		}
	}
	return 0, false
}

// parseOffset reads +1, +01, +0100 or +01:00. It returns nil for anything else.
func parseOffset(text string) *time.Location {
	digits := strings.ReplaceAll(text[1:], ":", "")
	if len(digits)%2 == 1 {
		digits = "0" + digits
	}
	text = text[:1] + (digits + "00")[:4]
	t, err := time.Parse("-0700", text)
	if err != nil {
		return nil
	}
	_, seconds := t.Zone()
	return time.FixedZone(text, seconds)
}

// in returns the instant of a moment. zone applies if the moment has none.
func (m moment) in(zone *time.Location) time.Time { return Instant(m.wall, cmp.Or(m.zone, zone)) }

// wallIn returns what the clocks of a zone show at a moment.
func (m moment) wallIn(zone *time.Location) time.Time {
	if m.zone == nil || m.zone == zone {
		return m.wall
	}
	return wallAt(m.in(zone), zone)
}

func wallAt(t time.Time, zone *time.Location) time.Time {
	_, offset := t.In(zone).Zone()
	return t.UTC().Add(time.Duration(offset) * time.Second)
}

// Instant returns the instant at which the clocks of a zone show a wall clock time, which is given in UTC.
// It treats changes of summer time as calendars do (RFC 5545, 3.3.5): a time that occurs twice means the first one,
// and a time that is skipped uses the offset from before the change. time.Date promises neither.
func Instant(wall time.Time, zone *time.Location) time.Time {
	// Try the zone's offsets of a day earlier and a day later. The later one is used only if it alone is right.
	withOffsetAt := func(t time.Time) time.Time { return wall.Add(t.Sub(wallAt(t, zone))) }
	before := withOffsetAt(wall.Add(-day))
	after := withOffsetAt(wall.Add(day))
	if !wallAt(before, zone).Equal(wall) && wallAt(after, zone).Equal(wall) {
		return after.In(zone)
	}
	return before.In(zone)
}

// wallClockSpan returns the occurrence that starts at a time and has a length, both by the wall clock. If
// the clocks skip its start, it moves as a whole.
func wallClockSpan(wall time.Time, length time.Duration, zone *time.Location) Span {
	start := Instant(wall, zone)
	return Span{start, Instant(wallAt(start, zone).Add(length), zone)}
}
