package filter

import (
	"bytes"
	"strings"
	"unicode/utf8"

	"github.com/barrage-im/barrage/filter/alphabet"
	"github.com/barrage-im/barrage/filter/fold"
)

// letterRules selects the checks that distinguish an entry's word from other words with the same
// folded form. The zero value selects no checks.
type letterRules struct {
	alphabet alphabet.Alphabet
	checks   uint8
}

const (
	checkMarks      = 1 << iota // compare the letters in the alphabet
	checkUnmarked               // do so even if the match has no Latin letter with a mark
	checkSpaces                 // the word has Korean letters
	checkL                      // the word has an i, for which a text may have an l
	checkSpelledOut             // the word is short, and must be a whole word
)

// newLetterRules returns the rules of an entry. word is its composed form.
func newLetterRules(e *Entry, word string) (l letterRules) {
	// The values above Exact are Loose and Legacy, which accept every spelling.
	if e.IgnoreAlphabet || e.Match > Exact {
		return l
	}

	l.alphabet = alphabet.Of(e.Language)
	if e.Match == Exact && !l.alphabet.DotlessI() {
		l.alphabet = alphabet.Unknown // every mark counts
	}

	for _, r := range word {
		if fold.KindOf(r) == fold.Letter && !l.alphabet.IgnoresMarks() {
			l.checks |= checkMarks
		}
		l.checks |= flagIf(r >= utf8.RuneSelf || l.alphabet.DotlessI(), checkUnmarked)
		l.checks |= flagIf(hangul(fold.Fine(r)), checkSpaces)
	}

	if e.Allow && l.alphabet == alphabet.Unknown && hasAccent(word) {
		l.checks &^= checkUnmarked // !Zürich also allows zurich
	}
	l.checks |= flagIf(strings.ContainsAny(word, "iI"), checkL)
	shortWholeWord := e.Left && e.Right && countLetters(word) < shortWord && !strings.Contains(word, " ")
	l.checks |= flagIf(shortWholeWord, checkSpelledOut)
	return l
}

// otherWord reports whether a verified match is ordinary writing of something else.
func (l letterRules) otherWord(text []byte, start, end int, word string) bool {
	// A very long match is a disguise, unless its tail is one byte that is repeated.
	if limit := start + 2*len(word) + maxPadding; end > limit {
		if tail := text[limit-len(word) : end]; bytes.Count(tail, tail[:1]) < len(tail) {
			return false // a disguise
		}
		end = limit // only the last letter is stretched, as in điiii
	}

	found := text[start:end]
	switch {
	case l.checks&checkSpaces != 0 && acrossWords(text, start, end, word),
		l.checks&checkL != 0 && realL(found, word),
		l.checks&checkSpelledOut != 0 && len(found) > len(word) && inSpelledOutWord(text, start, end):
		return true
	// Comparing the letters is unnecessary if marks do not matter, or if neither the word nor the match has any.
	case l.checks&checkMarks == 0,
		l.checks&checkUnmarked == 0 && unmarked(found) && !alphabet.StartsWithMark(text[end:]):
		return false
	}

	var buf [MaxWordBytes]byte
	return !l.alphabet.SameWord(text[start:], end-start, append(buf[:0], word...))
}

// realL reports whether a match differs from the word only by an "l" that is meant as an "l", and not
// as a disguised "i". That is assumed if it replaces the "i" of a short word ("pls" is not "pis"),
// or if it is added beside the "i" ("silkmek" is not "sikmek").
func realL(found []byte, word string) bool {
	extra := len(found) - len(word)
	if extra != 1 && (extra != 0 || len(word) >= shortWord) {
		return false
	}

	// Find the first difference. Setting the bit 0x20 turns an ASCII letter into lower case.
	at := 0
	for at < len(word) && found[at]|0x20 == word[at]|0x20 {
		at++
	}
	if at == len(found) || found[at]|0x20 != 'l' || at > 0 && found[at-1]|0x20 == 'l' {
		return false
	}
	// The rest must be equal. An added "l" uses no letter of the word, and a replacing one uses one.
	return equalFoldASCII(found[at+1:], word[at+1-extra:])
}

// inSpelledOutWord reports whether a match with spaces is a part of a longer word with spaces, as
// "a s s" is of "c l a s s". That takes two more letters, because one may be a word by itself.
func inSpelledOutWord(text []byte, start, end int) bool {
	if bytes.IndexByte(text[start:end], ' ') < 0 {
		return false
	}

	// Count the single letters before the match, and then those after it.
	neighbours := 0
	for neighbours < 2 && start > 0 && text[start-1] == ' ' {
		r, size := utf8.DecodeLastRune(text[:start-1])
		start -= 1 + size
		if fold.KindOf(r) != fold.Letter || fold.Fine(visibleBefore(text, start)) != 0 {
			break
		}
		neighbours++
	}

	for neighbours < 2 && end < len(text) && text[end] == ' ' {
		r, size := utf8.DecodeRune(text[end+1:])
		end += 1 + size
		if fold.KindOf(r) != fold.Letter || fold.Fine(visibleAfter(text, end)) != 0 {
			break
		}
		neighbours++
	}
	return neighbours == 2
}

func countLetters(word string) (n int) {
	for _, r := range word {
		if fold.Fine(r) != 0 {
			n++
		}
	}
	return n
}

// unmarked reports whether a text surely has no combining accent and no Latin letter with a mark.
func unmarked(text []byte) bool {
	for _, b := range text {
		if b >= 0xc3 && b <= 0xcd || b == 0xe1 { // their first bytes
			return false
		}
	}
	return true
}
