package schedule

import (
	"math/big"
	"slices"
	"sort"
	"sync/atomic"
	"time"
)

// A Schedule is the load that events announce for one region. The sizes of events that
// overlap add up. It is safe for concurrent use. A nil Schedule has no events.
type Schedule struct {
	rules  []Rule
	share  float64
	cached atomic.Pointer[timeline] // callers mostly move forward in small steps
}

// New returns the schedule of a region. share is the part of each size that counts, up to 1.
func New(rules []Rule, region string, share float64) *Schedule {
	elsewhere := func(r Rule) bool { return r.region != "" && r.region != region }
	return &Schedule{rules: slices.DeleteFunc(slices.Clone(rules), elsewhere), share: share}
}

// Len returns the number of events.
func (s *Schedule) Len() int {
	if s == nil {
		return 0
	}
	return len(s.rules)
}

// At returns the announced load at a time.
func (s *Schedule) At(t time.Time) float64 { return s.Peak(t, 0) }

// Peak returns the highest announced load in the interval [from, from+lead]. For example, with a lead of
// 5 minutes, an event that starts at 20:00 counts from 19:55 until its end.
func (s *Schedule) Peak(from time.Time, lead time.Duration) (load float64) {
	if s.Len() == 0 {
		return 0
	}

	to := from.Add(lead)
	line := s.cached.Load()
	if line == nil || from.Before(line.from) || to.After(line.to) {
		line = s.timeline(from.Add(-time.Hour), to.Add(day))
		s.cached.Store(line)
	}

	// Begin with the step that is in effect at the start of the interval.
	next := sort.Search(len(line.steps), func(i int) bool { return line.steps[i].at.After(from) })
	for _, step := range line.steps[max(next-1, 0):] {
		if step.at.After(to) {
			break
		}
		load = max(load, step.load)
	}
	return load
}

// AppendRows appends the announced load at n times: from, from+step, from+2*step and so on.
func (s *Schedule) AppendRows(rows []float64, from time.Time, step time.Duration, n int) []float64 {
	for i := range n {
		rows = append(rows, s.At(from.Add(time.Duration(i)*step)))
	}
	return rows
}

// A timeline has every change of the announced load between two times.
type timeline struct {
	from, to time.Time
	steps    []step // in order; the load is 0 before the first
}

type step struct {
	at   time.Time
	load float64
}

func (s *Schedule) timeline(from, to time.Time) *timeline {
	// In this list, load is a difference. In the result it is the running total.
	var changes []step
	for _, r := range s.rules {
		for o := range r.spans(from, to) {
			changes = append(changes, step{o.Start, r.size}, step{o.End, -r.size})
		}
	}
	slices.SortFunc(changes, func(a, b step) int { return a.at.Compare(b.at) })

	line := &timeline{from: from, to: to}
	// With 1200 bits, sums of sizes are exact. With float64, a rounding error could remain after an event has ended.
	sum := new(big.Float).SetPrec(1200)
	for i, c := range changes {
		sum.Add(sum, big.NewFloat(c.load))
		// Changes at the same time become one step.
		if i+1 == len(changes) || !changes[i+1].at.Equal(c.at) {
			load, _ := sum.Float64()
			line.steps = append(line.steps, step{c.at, min(load, MaxSize) * s.share})
		}
	}
	return line
}
