package cmd

import (
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/barrage-im/barrage/filter"
	"github.com/barrage-im/barrage/filter/corpus"
	"github.com/barrage-im/barrage/protocol/ops/human"
)

// maxReported is the number of remarks of one kind that are shown.
const maxReported = 20

// compileSet compiles and tests a set, and adds the problems that it finds to the set.
// maxHits is the percentage of ordinary messages that may match. It returns nil if the
// set cannot be compiled.
func (s *set) compileSet(maxHits float64) *report {
	if s.fatal > 0 {
		return nil
	}
	if len(s.entries) == 0 {
		s.fatal++
		s.problems = append(s.problems, "there are no entries, so nothing would match")
		return nil
	}

	start := time.Now()
	f, err := filter.Compile(s.entries, filter.Options{})
	r := &report{filter: f, built: time.Since(start)}
	if err != nil {
		s.reportUncompilable(err)
		return nil
	}

	s.checkOwnMatches(f)
	s.warnIfOnlyExceptions()
	r.Findings = corpus.CheckFalsePositives(f, s.entries)
	s.reportExcessHits(r.Languages, maxHits, "raise --max-hits")
	s.warnUntested(r.Gaps)
	return r
}

// compileOnly compiles a set without testing it, and prints its problems. It returns an
// error if one of them is fatal.
func (s *set) compileOnly(problems io.Writer) (f *filter.Filter, err error) {
	if s.fatal == 0 {
		if f, err = filter.Compile(s.entries, filter.Options{}); err != nil {
			s.reportUncompilable(err)
		}
	}
	return f, s.writeProblems(problems)
}

// reportUncompilable reports each entry that cannot be compiled. It compiles halves of the
// list: usually there are few such entries, so most halves need no further search.
func (s *set) reportUncompilable(setErr error) {
	reported := 0
	var bisect func(from, to int)
	bisect = func(from, to int) {
		if reported >= maxReported || from == to {
			return
		}

		_, err := filter.Compile(s.entries[from:to], filter.Options{})
		switch {
		case err == nil:
		case to-from == 1:
			e := s.entries[from]
			e.Line = 0 // the problem already begins with the line
			if _, err = filter.Compile([]filter.Entry{e}, filter.Options{}); err == nil {
				return
			}
			reported++
			s.problems = append(s.problems, fmt.Sprintf("%s: %v", s.where(uint32(from)), err))
		default:
			middle := (from + to) / 2
			bisect(from, middle)
			bisect(middle, to)
		}
	}

	bisect(0, len(s.entries))
	if reported == 0 { // the set is invalid although each entry is valid
		s.problems = append(s.problems, setErr.Error())
	}
	s.fatal += max(1, reported)
}

// checkOwnMatches scans every word with the filter and warns if it does not match its own
// entry: another entry counts as the same word, or an allowed word covers it.
func (s *set) checkOwnMatches(f *filter.Filter) {
	reported := 0
	var spans []filter.Span
	// finds reports whether entry i matches in word. It leaves the matches of all entries in spans, which is read below.
	finds := func(word string, i int) bool {
		spans = f.Scan(spans[:0], []byte(word))
		return slices.ContainsFunc(spans, func(m filter.Span) bool { return m.Entry == uint32(i) })
	}
	hasExceptions := slices.ContainsFunc(s.entries, func(e filter.Entry) bool { return e.Allow })

	for i := range s.entries {
		e := &s.entries[i]
		if e.Allow {
			continue
		}
		if finds(e.Word, i) {
			// An entry such as "(word)" finds itself, but not the word that its author means.
			if inner := withoutPlainEnds(e.Word); inner != "" && !finds(inner, i) && len(spans) == 0 {
				reported++
				if reported <= maxReported {
					s.problems = append(s.problems, fmt.Sprintf("%s: warning: %q: %q alone is not found; write only the word itself", s.where(uint32(i)), clip(e.Word, 40), clip(inner, 40)))
				}
			}
			continue
		}

		reported++
		if reported > maxReported {
			continue
		}

		remark := "it never matches, because all of its characters are skipped"
		if hasExceptions {
			remark = "an allowed word covers it, so it never matches alone"
		}
		if len(spans) > 0 {
			other := spans[0].Entry
			o := &s.entries[other]
			remark = fmt.Sprintf("counts as the same as %q (%s)", clip(o.Word, 40), s.where(other))
			if o.Action != e.Action || o.Severity != e.Severity {
				remark += fmt.Sprintf("; the stronger of the two applies: %s, severity %d, or %s, severity %d", o.Action, o.Severity, e.Action, e.Severity)
			}
		}
		s.problems = append(s.problems, fmt.Sprintf("%s: warning: %q: %s", s.where(uint32(i)), clip(e.Word, 40), remark))
	}

	if reported > maxReported {
		s.problems = append(s.problems, fmt.Sprintf("warning: and %d more words that do not match their own entry", reported-maxReported))
	}
}

// writeProblems prints the problems, and returns an error if one of them is fatal.
func (s *set) writeProblems(w io.Writer) error {
	for _, p := range s.problems {
		if _, err := fmt.Fprintln(w, asWritten(p)); err != nil {
			return err
		}
	}
	if s.fatal > 0 {
		return fmt.Errorf("found %s", human.Count(s.fatal, "mistake", "mistakes"))
	}
	return nil
}
