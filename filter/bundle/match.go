package bundle

import (
	"bytes"
	"fmt"
	"slices"

	"github.com/barrage-im/barrage/filter"
)

// Releases 0.1 and 0.2 do not know the option match, and treat every entry as filter.Legacy.
// Their bundles must keep that meaning, and their edges must not be left without rules during
// an upgrade. So a stored list ends with a comment, which they skip. It has one digit for
// each entry: its filter.Match. A list without the comment is Legacy.
//
// For example, "#match 002" stands for two Normal entries and a Loose one.
const matchComment = "\n#match "

// In the same way, releases up to 0.3 ignore alphabets. A list that respects them has this comment
// before the other one, which release 0.3 requires to be last.
const alphabetComment = "\n#alphabets"

// ignoresAlphabet reports whether a list's entries have IgnoreAlphabet, as in bundles of releases up to 0.3.
func ignoresAlphabet(l *filter.List) (bool, error) {
	ignores := len(l.Entries) > 0 && l.Entries[0].IgnoreAlphabet
	if slices.ContainsFunc(l.Entries, func(e filter.Entry) bool { return e.IgnoreAlphabet != ignores }) {
		return false, fmt.Errorf("only some entries of list %s have IgnoreAlphabet: put them into a list of their own", l.Name)
	}
	return ignores, nil
}

// formatOf returns the oldest format for the lists. Older edges would find far more than an
// exact entry requires, so they must refuse its bundle.
func formatOf(lists []*filter.List) uint16 {
	for _, l := range lists {
		if slices.ContainsFunc(l.Entries, func(e filter.Entry) bool { return e.Match == filter.Exact }) {
			return 2
		}
	}
	return 1
}

// appendStored appends a list as a bundle stores it. It overwrites the Match of the entries.
func appendStored(dst []byte, l *filter.List, ignoreAlphabet bool) []byte {
	digits := make([]byte, len(l.Entries))
	for i := range l.Entries {
		digits[i] = '0' + byte(l.Entries[i].Match)
		l.Entries[i].Match = filter.Normal // which needs no option
	}

	dst = bytes.TrimSuffix(filter.AppendList(dst, l), []byte("\n"))
	if !ignoreAlphabet {
		dst = append(dst, alphabetComment...)
	}
	dst = append(dst, matchComment...)
	dst = append(dst, digits...)
	return append(dst, '\n')
}

// restoreMatches sets Match and IgnoreAlphabet of the entries that were parsed from a stored
// list. It returns false if the comment does not fit them.
func restoreMatches(l *filter.List, stored []byte) bool {
	list, digits, hasComment := bytes.Cut(stored, []byte(matchComment))
	// digits has one byte for each entry, and the final newline.
	if hasComment && len(digits) != len(l.Entries)+1 {
		return false
	}

	for i := range l.Entries {
		e := &l.Entries[i]
		e.IgnoreAlphabet = !bytes.HasSuffix(list, []byte(alphabetComment))
		e.Match = filter.Legacy
		if hasComment {
			e.Match = filter.Match(digits[i] - '0')
		}
		if e.Match > filter.Legacy {
			return false
		}
	}
	return true
}
