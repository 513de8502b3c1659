package schedule

import (
	"fmt"
	"regexp"
	"strings"
	"time"
)

var grouped = regexp.MustCompile(`^\+?[1-9]\d{0,2}([.,]\d{3})+$`)

// CheckSize returns an error if a size is written like 72.000, which is 72000 in many countries.
func CheckSize(text string) error {
	if !grouped.MatchString(text) {
		return nil
	}
	return fmt.Errorf("size %s is ambiguous: for thousands, write %s", text, strings.NewReplacer(".", "", ",", "").Replace(text))
}

// Named returns the rule with a name for warnings.
func (r Rule) Named(label string) Rule {
	r.label = label
	return r
}

// Warnings describes what is valid but probably a mistake: an ambiguous size, and two events of a
// region whose next occurrences at a time have the same times and size.
func Warnings(rules []Rule, now time.Time) (warnings []string) {
	type show struct {
		start, end int64
		size       float64
	}
	seen := map[show][]Rule{}
	for _, r := range rules {
		if len(warnings) >= maxProblems {
			break
		}
		if r.sizeWarning != nil {
			warnings = append(warnings, fmt.Sprintf("%s: %v; it counts as %v", r.label, r.sizeWarning, r.size))
		}
		next, ok := r.Next(now)
		if !ok {
			continue
		}
		key := show{next.Start.Unix(), next.End.Unix(), r.size}
		for _, other := range seen[key] {
			if r.region == other.region || r.region == "" || other.region == "" {
				warnings = append(warnings, fmt.Sprintf("%s has the same times and size as %s, and their sizes add up; if they are one show, remove one", r.label, other.label))
				break
			}
		}
		seen[key] = append(seen[key], r)
	}
	return warnings
}

// Ended returns the names of the events that have no occurrence left at a time.
func Ended(rules []Rule, now time.Time) (labels []string) {
	for _, r := range rules {
		if _, ok := r.Next(now); !ok {
			labels = append(labels, r.label)
		}
	}
	return labels
}
