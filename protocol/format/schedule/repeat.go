package schedule

import (
	"cmp"
	"errors"
	"fmt"
	"iter"
	"slices"
	"strings"
	"time"
)

// How often an event repeats.
const (
	daily   = "daily"
	weekly  = "weekly"
	monthly = "monthly"
)

// longestGap is how far ahead the next occurrence is looked for. It is more than maxEvery months.
const longestGap = 5 * 366 * day

// A repeat says on which dates an event starts. Its times are those of the zone's wall clock.
type repeat struct {
	unit      string        // daily, weekly or monthly
	every     int           // the interval, in units
	days      []weekday     // empty if the day of the week does not matter
	first     time.Time     // the first date on which the event may start
	until     time.Time     // the last date on which it may start
	except    []time.Time   // dates on which it does not start
	startTime time.Duration // the start, as the time since midnight
	length    time.Duration // the length of one occurrence
	zone      *time.Location
}

// A weekday is a day of every week, or of one week of the month.
type weekday struct {
	day  time.Weekday
	week int // the week of the month: 1 to 4, or lastWeek; 0 means every week
}

const lastWeek = 5

var weeks = []string{"", "first", "second", "third", "fourth", lastWeek: "last"}

// newRepeat validates how an event repeats. start and end are wall clock times in the zone.
// dated says whether the start was written with a date.
func newRepeat(e Details, start, end time.Time, dated bool, zone *time.Location) (*repeat, error) {
	r := &repeat{
		unit:      cmp.Or(strings.ToLower(e.Repeat), weekly),
		every:     cmp.Or(e.Every, 1),
		first:     start.Truncate(day),
		until:     lastDate,
		startTime: start.Sub(start.Truncate(day)),
		length:    end.Sub(start),
		zone:      zone,
	}
	switch {
	case r.unit != daily && r.unit != weekly && r.unit != monthly:
		return nil, fmt.Errorf("repeat %.40q: use daily, weekly or monthly; for some days of the week, set days, such as [mon-fri]", e.Repeat)
	case r.every < 1 || r.every > maxEvery:
		return nil, fmt.Errorf("every %d: use 1 to %d", e.Every, maxEvery)
	case !dated && (r.every > 1 || r.unit != daily && len(e.Days) == 0):
		return nil, fmt.Errorf("start %q does not say on which days: add the first date, or set days and leave out every", e.Start)
	}

	for _, text := range e.Days {
		if err := r.addDays(text); err != nil {
			return nil, err
		}
	}
	if r.unit == weekly && len(r.days) == 0 {
		r.days = []weekday{{day: r.first.Weekday()}}
	}

	var err error
	if e.Until != "" {
		if r.until, err = r.parseDate("until", e.Until); err != nil {
			return nil, err
		}
	}
	if err := r.check(); err != nil {
		return nil, err
	}
	if dated && !r.startsOn(r.first) {
		return nil, fmt.Errorf("start is on %s, which is not one of its days: write the date of the first occurrence, or add that day to days", r.describe(r.first))
	}

	// r.except is set only after the loop. Otherwise startsOn would refuse a date that is listed twice.
	var except []time.Time
	for _, text := range e.Except {
		date, err := r.parseDate("except", text)
		if err != nil {
			return nil, err
		}
		if date.Before(r.first) || date.After(r.until) || !r.startsOn(date) {
			return nil, fmt.Errorf("except: the event does not start on %s: write a date on which it starts, or remove this one", r.describe(date))
		}
		except = append(except, date)
	}
	r.except = except
	return r, nil
}

func (r *repeat) describe(date time.Time) string {
	return fmt.Sprintf("%s (%s)", date.Format("Monday 2006-01-02"), r.zone)
}

// addDays reads "sat", "mon-fri" or "first sat".
func (r *repeat) addDays(text string) error {
	names := strings.ToLower(strings.TrimSpace(text))
	week := 0
	if which, rest, ok := strings.Cut(names, " "); ok && slices.Contains(weeks, which) {
		names = rest
		week = slices.Index(weeks, which)
	}

	left, right, isRange := strings.Cut(names, "-")
	if !isRange {
		right = left
	}
	from, to := dayNamed(left), dayNamed(right)
	switch {
	case from < 0 || to < 0:
		return fmt.Errorf("days: %.40q is not a day: write sat, mon-fri or, with repeat: monthly, first sat or last fri", text)
	case week != 0 && r.unit != monthly:
		return fmt.Errorf("days: %q needs repeat: monthly", text)
	}

	// A range may wrap around the end of the week, as in fri-mon.
	for d := from; d <= from+(to-from+7)%7; d++ {
		r.days = append(r.days, weekday{d % 7, week})
	}
	return nil
}

// dayNamed reads the name of a day, or at least two of its letters. It returns -1 for anything else.
func dayNamed(name string) time.Weekday {
	for d := range time.Weekday(7) {
		name = strings.TrimSpace(name)
		if len(name) >= 2 && strings.HasPrefix(strings.ToLower(d.String()), name) {
			return d
		}
	}
	return -1
}

func (r *repeat) parseDate(key, text string) (time.Time, error) {
	m, err := parseTime(key, text)
	if err != nil || !m.hasDate {
		return time.Time{}, fmt.Errorf("%s %.60q is not a date: write the year first, as in 2026-12-31", key, text)
	}
	if !m.hasTime {
		return m.wall, nil
	}
	return m.wallIn(r.zone).Truncate(day), nil
}

// check refuses an event that never starts, or that starts again before it has ended.
func (r *repeat) check() error {
	const maxStarts = 8 // occurrences: more than a week can have
	var starts []time.Time
	for date := r.first; len(starts) < maxStarts && date.Sub(r.first) < longestGap; date = date.Add(day) {
		if !r.startsOn(date) {
			continue
		}
		if len(starts) > 0 && date.Sub(starts[len(starts)-1]) < r.length {
			return errors.New("it starts again before it has ended: set end to the end of the first occurrence, and until to the last date")
		}
		starts = append(starts, date)
	}

	if len(starts) == 0 || starts[0].After(r.until) {
		return errors.New("it never starts: no date from start to until is one of its days")
	}
	return nil
}

// startsOn reports whether the event starts on a date. It does not check that the date is between r.first and r.until.
func (r *repeat) startsOn(date time.Time) bool {
	// Count the days since the first date, and convert them to the event's unit.
	unitsSinceFirst := int((date.Unix() - r.first.Unix()) / int64(day/time.Second))
	switch r.unit {
	case weekly: // weeks begin on Monday
		daysAfterMonday := int(r.first.Weekday()+6) % 7
		unitsSinceFirst = (unitsSinceFirst + daysAfterMonday) / 7
	case monthly:
		unitsSinceFirst = 12*(date.Year()-r.first.Year()) + int(date.Month()-r.first.Month())
	}
	if unitsSinceFirst%r.every != 0 || slices.ContainsFunc(r.except, date.Equal) {
		return false
	}

	if len(r.days) == 0 {
		return r.unit == daily || date.Day() == r.first.Day()
	}
	return slices.ContainsFunc(r.days, func(w weekday) bool {
		if w.week == lastWeek {
			return w.day == date.Weekday() && date.Add(7*day).Month() != date.Month()
		}
		weekOfMonth := (date.Day() + 6) / 7
		return w.day == date.Weekday() && (w.week == 0 || w.week == weekOfMonth)
	})
}

// occurrenceOn returns the occurrence that starts on a date.
func (r *repeat) occurrenceOn(date time.Time) Span {
	return wallClockSpan(date.Add(r.startTime), r.length, r.zone)
}

// spans returns the occurrences that overlap the interval [from, to], in order.
func (r Rule) spans(from, to time.Time) iter.Seq[Span] {
	return func(yield func(Span) bool) {
		// offer yields an occurrence if it is in the range, and reports whether to continue.
		offer := func(s Span) bool {
			if !s.End.After(from) || s.Start.After(to) {
				return true
			}
			return yield(s)
		}

		repeats := r.repeats
		if repeats == nil {
			offer(r.firstSpan)
			return
		}

		date := from.UTC().Add(-repeats.length - day).Truncate(day) // no zone is more than a day from UTC
		if date.Before(repeats.first) {
			date = repeats.first
		}
		for ; !date.After(repeats.until) && !date.After(to.Add(day)); date = date.Add(day) {
			if repeats.startsOn(date) && !offer(repeats.occurrenceOn(date)) {
				return
			}
		}
	}
}
