package policy

import "slices"

// All returns the effective policies in their order. The result is never changed.
func (t *Table) All() []*Effective { return t.effective }

// RetentionEdits returns the patterns of the policies that were added, removed, moved or given another retention. A room that
// matches none of them has the same retention under both lists.
func RetentionEdits(before, after []*Effective) (patterns []string) {
	for _, p := range after {
		i := slices.IndexFunc(before, p.hasSameRetention)
		if i < 0 {
			patterns = append(patterns, p.Pattern)
			continue
		}

		patterns = appendPatterns(patterns, before[:i])
		before = before[i+1:]
	}
	return appendPatterns(patterns, before)
}

func (e *Effective) hasSameRetention(other *Effective) bool {
	return e.Pattern == other.Pattern &&
		e.RetainMessages == other.RetainMessages &&
		e.RetainBytes == other.RetainBytes &&
		e.RetainAgeMs == other.RetainAgeMs
}

func appendPatterns(patterns []string, policies []*Effective) []string {
	for _, p := range policies {
		patterns = append(patterns, p.Pattern)
	}
	return patterns
}
