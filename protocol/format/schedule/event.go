// Package schedule reads announced events, such as a show every Friday at 20:00 in Berlin,
// and tells which load they announce at a time. Files, the admin API and the description of
// a fleet all have events in this form. The package has no clock.
package schedule

import (
	"cmp"
	"errors"
	"fmt"
	"time"
)

// Limits of a schedule.
const (
	MaxEvents = 10_000   // of one source
	MaxSize   = 1e15     // the largest load that the predictor accepts
	maxLength = 31 * day // of one occurrence
	maxEvery  = 52       // a year of weeks
	day       = 24 * time.Hour
)

// An Event is an announcement, as people write it.
type Event struct {
	Name string `yaml:"name" json:"name,omitempty" help:"name of the event, for display" doc:"as in the path"`

	Details `yaml:",inline"`
}

// Details say when and where an event is, and how large.
type Details struct {
	Start    string  `yaml:"start" json:"start" help:"start time, such as 2026-12-05 20:00 or 2026-12-05T19:00:00Z; with repeat, 20:00 is enough" doc:"start time, such as 2026-12-05 20:00 or 2026-12-05T19:00:00Z; with repeat, 20:00 is enough"`
	End      string  `yaml:"end" json:"end" help:"end time, written like the start or as a time of day such as 22:00; with repeat, the end of the first occurrence" doc:"end time, written like the start or as a time of day such as 22:00; with repeat, the end of the first occurrence"`
	Timezone string  `yaml:"timezone" json:"timezone,omitempty" help:"time zone, such as Europe/Berlin; needed unless start has an offset" doc:"time zone, such as Europe/Berlin; needed unless start has an offset"`
	Size     float64 `yaml:"size" json:"size" help:"expected load of a region, such as the number of connections" doc:"expected load of a region, such as the number of connections"`
	Region   string  `yaml:"region" json:"region,omitempty" help:"region of the event; empty: every region" doc:"region of the event; absent: every region"`

	Repeat string   `yaml:"repeat" json:"repeat,omitempty" help:"daily, weekly or monthly; empty: once, or weekly with days" doc:"daily, weekly or monthly; absent: once, or weekly with days"`
	Every  int      `yaml:"every" json:"every,omitempty" help:"repeat interval; 2 means every second day, week or month" doc:"repeat interval; 2 means every second day, week or month"`
	Days   []string `yaml:"days" json:"days,omitempty" help:"days of the week, such as sat or mon-fri; with monthly also first sat or last fri; empty: the day of start" doc:"days of the week, such as sat or mon-fri; with monthly also first sat or last fri; absent: the day of start"`
	Until  string   `yaml:"until" json:"until,omitempty" help:"last date on which it starts; empty: no end" doc:"last date on which it starts; absent: no end"`
	Except []string `yaml:"except" json:"except,omitempty" help:"dates on which it does not start" doc:"dates on which it does not start"`
}

// A Rule is an event that has been checked. It never changes.
type Rule struct {
	region      string
	size        float64
	firstSpan   Span    // start and end as written; the only occurrence unless the event repeats
	repeats     *repeat // nil if the event does not repeat
	label       string  // the name of the event in warnings
	sizeWarning error   // why the size may be a mistake, or nil
}

// A Span is one occurrence of an event. It does not include End.
type Span struct{ Start, End time.Time }

// Rule validates an event and converts it to a Rule. An error names the invalid key, and says what to write instead.
func (e Details) Rule() (Rule, error) {
	if e.Start == "" || e.End == "" {
		return Rule{}, errors.New("set start and end, such as 2026-03-04T20:00:00Z")
	}
	start, err := parseTime("start", e.Start)
	if err != nil {
		return Rule{}, err
	}
	end, err := parseTime("end", e.End)
	if err != nil {
		return Rule{}, err
	}

	zone := start.zone
	if e.Timezone != "" {
		if zone, err = LoadZone(e.Timezone); err != nil {
			return Rule{}, fmt.Errorf("timezone %w", err)
		}
	}

	// A time of day such as "20:00+01:00" must not compete with the zone that is given elsewhere.
	startHasSecondZone := !start.hasDate && start.zone != nil && e.Timezone != ""
	endHasSecondZone := !end.hasDate && end.zone != nil && end.zone.String() != cmp.Or(start.zone, zone).String()

	repeats := e.Repeat != "" || len(e.Days) > 0
	switch {
	case zone == nil:
		return Rule{}, fmt.Errorf("start %q has no time zone: set timezone, such as Europe/Berlin or UTC, or add an offset such as Z or +01:00", e.Start)
	case !start.hasTime || !end.hasTime:
		return Rule{}, errors.New("start and end need a time of day, such as 2026-03-04 20:00")
	case !start.hasDate && !repeats:
		return Rule{}, fmt.Errorf("start %q has no date: add one, or set repeat", e.Start)
	case !start.hasDate && end.hasDate:
		return Rule{}, fmt.Errorf("end %q has a date, but start has none: write only the time of day, and the last date in until", e.End)
	case startHasSecondZone || endHasSecondZone:
		return Rule{}, errors.New("a time without a date has a second time zone: keep only timezone")
	case repeats && start.endOfDay:
		return Rule{}, fmt.Errorf("start %q is on the next day: write 00:00, and that day in start, days, until and except", e.Start)
	case !repeats && (e.Every != 0 || e.Until != "" || len(e.Except) > 0):
		return Rule{}, errors.New("every, until and except need repeat: set it to daily, weekly or monthly")
	}

	if !end.hasDate {
		end = addDateToEnd(start, end, zone)
	}

	r := Rule{region: e.Region, size: e.Size, firstSpan: Span{start.in(zone), end.in(zone)}}
	if start.zone == nil && end.zone == nil {
		// Both are wall clock times. If a change to summer time skips the start, the end must move with it.
		r.firstSpan = wallClockSpan(start.wall, end.wall.Sub(start.wall), zone)
	}

	if length := r.firstSpan.End.Sub(r.firstSpan.Start); length <= 0 || length > maxLength {
		return Rule{}, fmt.Errorf("end %q: use a time after the start, and at most %d days later", e.End, maxLength/day)
	}
	validSize := e.Size > 0 && e.Size <= MaxSize // false for NaN
	if !validSize {
		return Rule{}, fmt.Errorf("size %v: use the load that is expected, above 0", e.Size)
	}

	if repeats {
		r.repeats, err = newRepeat(e, start.wallIn(zone), end.wallIn(zone), start.hasDate, zone)
	}
	return r, err
}

// addDateToEnd completes an end that is only a time of day: it is the next such time after the start.
// For example, an event from Friday 23:00 to 01:00 ends on Saturday.
func addDateToEnd(start, end moment, zone *time.Location) moment {
	// Either both times have a zone of their own, or neither has.
	if start.zone == nil {
		end.zone = nil
	} else if end.zone == nil {
		end.zone = zone
	}

	startWall := start.wallIn(cmp.Or(end.zone, zone))
	sinceMidnight := end.wall.Sub(firstDate) // a time without a date is parsed as a time on firstDate
	end.wall = startWall.Truncate(day).Add(sinceMidnight)
	if end.wall.Before(startWall) {
		end.wall = end.wall.Add(day)
	}
	return end
}

// Next returns the first occurrence that has not ended at a time. ok is false if there is none.
func (r Rule) Next(now time.Time) (next Span, ok bool) {
	// Search up to longestGap beyond now, or beyond the first start if that is still ahead.
	from := now
	if r.firstSpan.Start.After(now) {
		from = r.firstSpan.Start
	}
	for s := range r.spans(now, from.Add(longestGap)) {
		return s, true
	}
	return Span{}, false
}

// Over returns a time by which the last occurrence has ended. ok is false if the event repeats for ever.
func (r Rule) Over() (at time.Time, ok bool) {
	if r.repeats == nil {
		return r.firstSpan.End, true
	}

	// An event without a last date has until == lastDate.
	return r.repeats.occurrenceOn(r.repeats.until).End, r.repeats.until != lastDate
}
