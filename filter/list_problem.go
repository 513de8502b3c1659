package filter

import (
	"cmp"
	"fmt"
	"slices"
)

// MaxProblems is how many problems of a list are reported one by one.
const MaxProblems = 100

// Problem is an error or a warning about a list. With warnings only, the list can be
// used.
type Problem struct {
	Line    int // from 1; 0: the list as a whole
	Fatal   bool
	Message string
}

func (p Problem) String() string {
	where := ""
	if p.Line > 0 {
		where = fmt.Sprintf("line %d: ", p.Line)
	}
	if !p.Fatal {
		where += "warning: "
	}
	return where + p.Message
}

// Fatal reports whether one of the problems is fatal.
func Fatal(problems []Problem) bool {
	return slices.ContainsFunc(problems, func(p Problem) bool { return p.Fatal })
}

// problems collects errors and warnings separately, so that many warnings do not hide an
// error.
type problems struct {
	fatal, warnings []Problem
	omitted         int
	omittedFatal    bool
}

func (p *problems) add(line int, fatal bool, format string, args ...any) {
	kind := &p.warnings
	if fatal {
		kind = &p.fatal
	}
	if len(*kind) < MaxProblems {
		*kind = append(*kind, Problem{Line: line, Fatal: fatal, Message: fmt.Sprintf(format, args...)})
		return
	}
	p.omitted++
	p.omittedFatal = p.omittedFatal || fatal
}

// all returns at most MaxProblems problems, sorted by line, and a last one that says how
// many were left out.
func (p *problems) all() []Problem {
	maxWarnings := MaxProblems - len(p.fatal)
	if excess := len(p.warnings) - maxWarnings; excess > 0 {
		p.warnings = p.warnings[:maxWarnings]
		p.omitted += excess
	}

	all := slices.Concat(p.fatal, p.warnings)
	slices.SortStableFunc(all, func(a, b Problem) int { return cmp.Compare(a.Line, b.Line) })
	if p.omitted > 0 {
		all = append(all, Problem{Fatal: p.omittedFatal, Message: fmt.Sprintf("and %d more", p.omitted)})
	}
	return all
}
