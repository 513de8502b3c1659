package filter

import (
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/unicode/norm"

	"github.com/barrage-im/barrage/filter/fold"
)

// In many languages, words are compared without accents. So an exception that differs from a
// listed word only by an accent (mama, !mamá) would disable that word. Such an exception applies
// only where the text has its accents.

// accents finds these exceptions while entries are compiled.
type accents struct {
	exceptions map[string][]uint32 // indexes of the exceptions, by folded word
	marked     bool                // at least one exception has metaAccents
}

// addExceptions adds the exceptions that have an accent.
func (a *accents) addExceptions(entries []Entry) {
	for i := range entries {
		e := &entries[i]
		if !e.Allow || !hasAccent(e.Word) {
			continue
		}

		if p, err := newPattern(composedWord(e.Word)); err == nil && len(p.letterRuns) > 0 {
			if a.exceptions == nil {
				a.exceptions = map[string][]uint32{}
			}
			a.exceptions[p.key()] = append(a.exceptions[p.key()], uint32(i))
		}
	}
}

// markExceptions marks the exceptions that fold to the same as a listed word.
func (a *accents) markExceptions(p pattern, r *rules) {
	if len(a.exceptions) == 0 || len(p.letterRuns) == 0 {
		return
	}

	for _, i := range a.exceptions[p.key()] {
		r.meta[i].flags |= metaAccents
		a.marked = true
	}
}

// key is equal for words that fold to the same.
func (p *pattern) key() string {
	key := make([]byte, 0, 8*len(p.letterRuns))
	for i := range p.letterRuns {
		key = utf8.AppendRune(key, p.letterRuns[i].letter)
		key = append(key, p.letterRuns[i].count)
	}
	return string(key)
}

// hasAccent reports whether a word has a Latin letter with an accent, and no other letters
// beyond ASCII.
func hasAccent(word string) bool {
	if !strings.ContainsFunc(word, func(r rune) bool { return r >= utf8.RuneSelf }) {
		return false
	}

	for _, r := range norm.NFD.String(word) {
		if r >= utf8.RuneSelf && !unicode.Is(unicode.Mn, r) && !strings.ContainsRune(accentedWhole, r) {
			return false
		}
	}
	return true
}

// accentedWhole are the accented letters that Unicode does not decompose.
const accentedWhole = "ıłŁøØđĐ"

// dropWithoutAccents removes the exceptions whose accents are missing in the text, in
// place.
func (f *Filter) dropWithoutAccents(spans []Span, text []byte) []Span {
	kept := spans[:0]
	for _, s := range spans {
		m := &f.rules.meta[s.Entry]
		word := f.rules.text[m.at : m.at+uint32(m.size)]
		needsAccents := m.flags&metaAccents != 0
		if !needsAccents || withAccents(string(text[s.Start:s.End])) == withAccents(word) {
			kept = append(kept, s)
		}
	}
	return kept
}

// withAccents returns a word in lower case with its accents, and without the characters that
// a scan skips. A letter that is repeated in a row is written only once.
func withAccents(word string) string {
	last := rune(-1)
	return strings.Map(func(r rune) rune {
		if r == last || fold.Fine(r) == 0 {
			return -1
		}
		last = r
		return r
	}, strings.ToLower(norm.NFC.String(word)))
}
