package cmd

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/barrage-im/barrage/filter"
	"github.com/barrage-im/barrage/filter/alphabet"
	"github.com/barrage-im/barrage/filter/fold"
)

// leftovers finds what remains of a format that tidy does not know: separators, markup, a number
// or a remark beside the word, or many words in one line.
var leftovers = regexp.MustCompile(`[,;，；、：<>"={}(\[]|:[^/]|\s[-–]\s|\S\s+\d+$|^\d+[.)]\s|^/.+/[a-z]*$|(\S+\s+){5}`)

// wideOption finds an option behind a full-width or no-break space. The parser accepts that as a
// phrase, and must go on doing so for rules that are in force.
var wideOption = regexp.MustCompile(`[^\PZ ][a-z]+=\S`)

// warnIfUseless warns of a list that is valid, but would not find what its author means.
func (s *set) warnIfUseless(path string, l *filter.List) {
	s.warnOfUselessMarks(path, l)
	s.warnOfUnknownAlphabets(path, l)

	var rowLike []*filter.Entry
	numbered, options := 0, 0
	for i := range l.Entries {
		e := &l.Entries[i]
		onlyLetters := !strings.ContainsFunc(e.Word, func(r rune) bool { return !unicode.IsLetter(r) })
		if onlyLetters || !strings.ContainsFunc(e.Word, unicode.IsLetter) {
			continue
		}

		if leftovers.MatchString(strings.Trim(e.Word, plainEnds)) {
			rowLike = append(rowLike, e)
		}

		if wideOption.MatchString(e.Word) {
			options++
			if options <= maxReported {
				s.addProblem(path, filter.Problem{Line: e.Line, Message: fmt.Sprintf("%q is searched as one phrase; options need a tab before them", clip(e.Word, 40))})
			}
		}

		// Look for a number, a mark and a space before the word, as in "12. word".
		if m := rowNumber.FindStringSubmatch(e.Word); m != nil && m[2] != "" && strings.Contains(m[0], m[2]+" ") {
			numbered++
			if numbered <= maxReported {
				s.addProblem(path, filter.Problem{Line: e.Line, Message: fmt.Sprintf("%q is found only with its number; write only the word itself", clip(e.Word, 40))})
			}
		}
	}

	if len(rowLike)*2 > len(l.Entries) {
		s.addProblem(path, filter.Problem{Line: rowLike[0].Line, Message: fmt.Sprintf("%d of %d entries look like rows or code, such as %q. Each is searched as one phrase, "+
			"so the list may find nothing; write one word per line, or call a table's column with the words \"word\"", len(rowLike), len(l.Entries), clip(rowLike[0].Word, 40))})
	}

	if len(l.Entries) > 1 && indexOfName([]string{l.Entries[0].Word}, wordNames) == 0 {
		s.addProblem(path, filter.Problem{Line: l.Entries[0].Line, Message: fmt.Sprintf("%q is read as an entry; if it is a header, remove it", l.Entries[0].Word)})
	}
}

// warnOfUnknownAlphabets warns once of each language that selects no alphabet, such as vn for vi.
func (s *set) warnOfUnknownAlphabets(path string, l *filter.List) {
	reported := map[string]bool{}
	for i := range l.Entries {
		e := &l.Entries[i]
		if e.Language == "" || reported[e.Language] || len(reported) == maxReported || alphabet.Of(e.Language) != alphabet.Unknown {
			continue
		}
		reported[e.Language] = true
		s.addProblem(path, filter.Problem{Line: e.Line, Message: fmt.Sprintf("the alphabet of language %q is not known, so every accent makes a different word; "+
			"check the tag, or list each spelling", e.Language)})
	}
}

// warnOfUselessMarks warns of marks that do not do what their author expects.
func (s *set) warnOfUselessMarks(path string, l *filter.List) {
	uselessBars, fullWidthMarks := 0, 0
	for i := range l.Entries {
		e := &l.Entries[i]
		first, _ := utf8.DecodeRuneInString(e.Word)
		last, _ := utf8.DecodeLastRuneInString(e.Word)
		if e.Left && fold.KindOf(first) == fold.Ideograph || e.Right && fold.KindOf(last) == fold.Ideograph {
			uselessBars++
			if uselessBars == 1 { // one is enough: they are harmless, and may be meant
				s.addProblem(path, filter.Problem{Line: e.Line, Message: fmt.Sprintf("| does not keep %q from matching inside a longer word of its script; "+
					"list the longer words as exceptions (!word)", clip(e.Word, 40))})
			}
		}

		// Look for a full-width form of a mark. !, # and % are marks only at the start of a word, * and | at either end.
		mark := first
		if !strings.ContainsRune("！＊｜＃％", mark) {
			mark = last
		}
		looksLikeMark := mark == first && strings.ContainsRune("！＃％", mark) || mark == '＊' || mark == '｜'
		if looksLikeMark && strings.ContainsFunc(e.Word, unicode.IsLetter) {
			fullWidthMarks++
			if fullWidthMarks <= maxReported {
				// Full-width forms are in the same order as ASCII, so a fixed offset gives the ordinary mark.
				s.addProblem(path, filter.Problem{Line: e.Line, Message: fmt.Sprintf("the full-width %c is searched as a part of %q; if it is meant as a mark, write %c",
					mark, clip(e.Word, 40), mark-'！'+'!')})
			}
		}
	}
}

// warnIfOnlyExceptions warns of a set without a listed word.
func (s *set) warnIfOnlyExceptions() {
	if len(s.entries) > 0 && !slices.ContainsFunc(s.entries, func(e filter.Entry) bool { return !e.Allow }) {
		s.problems = append(s.problems, `warning: all entries are exceptions, so nothing would match; for a word that begins with !, write \!`)
	}
}
