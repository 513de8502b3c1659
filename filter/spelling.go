package filter

import (
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/barrage-im/barrage/filter/alphabet"
	"github.com/barrage-im/barrage/filter/fold"
)

// Folding also makes some ordinary writing equal to a listed word: "he'll" folds to "hell".
// So a verified match of a Normal entry is compared with the word as the list has it. This
// runs only for matches, so it costs other texts nothing.

// maxPadding limits the length of ordinary writing. A match with more than 2*len(word)+maxPadding bytes
// is taken for a disguise without further checks.
const maxPadding = 24

// spelled reports whether a verified match counts for an entry with these flags.
func (e *engine) spelled(text []byte, start, end int32, flags uint8, entry uint32) bool {
	if flags&metaChecked == 0 {
		return true
	}

	m := &e.rules.meta[entry]
	word := e.rules.word(entry)
	// The usual case: the text has exactly the listed word, and no combining mark changes its last letter.
	if m.match == Normal && string(text[start:end]) == word && (m.letters.checks&checkMarks == 0 || !alphabet.StartsWithMark(text[end:])) {
		return true
	}

	// checkUnmarked only modifies checkMarks, so by itself it is no reason to call otherWord.
	if m.letters.checks&^checkUnmarked != 0 && m.letters.otherWord(text, int(start), int(end), word) {
		return false
	}
	return countsAsWord(text, int(start), int(end), word, m.match, flags&metaAllow != 0, e.sound)
}

// countsAsWord reports whether a match counts for a word that is Normal or Exact. sound says that the
// match has the word's syllables instead of its letters.
func countsAsWord(text []byte, start, end int, word string, match Match, allow, sound bool) bool {
	found := text[start:end]
	exact := match == Exact && !sound
	if len(found) > 2*len(word)+maxPadding {
		return !exact
	}

	if word[0] >= utf8.RuneSelf || !isWord[word[0]] { // a match begins at a letter; symbols before it were compared already
		word = strings.TrimLeftFunc(word, func(r rune) bool { return fold.Fine(r) == 0 })
	}
	if exact {
		return asWritten(text, start, end, word)
	}

	// Each check below recognises one kind of ordinary writing. The hints skip those that cannot apply.
	var has uint8
	for _, b := range found {
		has |= hints[b]
	}
	switch {
	case (has&hintMark != 0 || has&hintSeparator != 0 && has&(hintDigit|hintWide) != 0) && splitByPunctuation(found, word):
		return false
	case sound:
		return true
	case hints[found[0]]&hintDigit != 0 && isNumberWithUnit(found, word),
		len(found) > len(word) && (camelCase(found, word) || len(found) <= len(word)+2 && hasDoubledLetter(found, word)),
		(hints[found[0]]|hints[word[0]])&hintAlphabet != 0 && foreign(found, word),
		has&hintHan != 0 && otherHan(found, word),
		has&hintKana != 0 && otherKana(text, start, end, word, allow):
		return false
	}
	return true
}

// Hints say which checks a byte of a match makes necessary, so that a text full of disguised
// words is not much slower than others.
const (
	hintDigit     = 1 << iota
	hintSeparator // punctuation that counts only next to digits or ideographs
	hintMark      // an apostrophe, or the first byte of other punctuation
	hintAlphabet  // the first byte of a letter of two bytes
	hintWide      // the first byte of a longer one
	hintHan
	hintKana
)

var hints = func() (h [256]uint8) {
	for b := range h {
		h[b] = flagIf(b >= '0' && b <= '9', hintDigit) | flagIf(b >= 0xc3 && b < 0xe0, hintAlphabet) | flagIf(b >= 0xe0, hintWide) |
			flagIf(b >= 0xe4 && b <= 0xe9, hintHan) | flagIf(b == 0xe3 || b == 0xef, hintKana)
	}

	for _, r := range apostrophes + clauseMarks + "." {
		if r < utf8.RuneSelf && !strings.ContainsRune(apostrophes, r) {
			h[r] |= hintSeparator
		} else {
			h[string(r)[0]] |= hintMark
		}
	}
	return h
}()

// equalFoldASCII reports whether a text equals a word, ignoring the case of ASCII letters.
func equalFoldASCII(text []byte, word string) bool {
	if len(text) != len(word) {
		return false
	}
	for i, b := range text {
		if lower := b | 0x20; b != word[i] && (lower != word[i]|0x20 || lower < 'a' || lower > 'z') {
			return false
		}
	}
	return true
}

// nextRune returns the first rune of a text, and the rest. A loop over string(text) would
// allocate.
func nextRune(text []byte) (rune, []byte) {
	r, size := utf8.DecodeRune(text)
	return r, text[size:]
}

// hasDoubledLetter reports whether a match differs from the word by one doubled letter, as "rapping"
// does from "raping". Only a doubling that could be ordinary spelling counts: never that of the
// first letter, and that of the last letter only if words often end with it doubled.
func hasDoubledLetter(found []byte, word string) bool {
	extra, plausible := 0, false
	var last, beforeLast rune
	for len(found) > 0 {
		var r rune
		r, found = nextRune(found)
		want, size := utf8.DecodeRuneInString(word)
		r = unicode.ToLower(r)
		switch {
		case r == unicode.ToLower(want):
			word = word[size:]
		case r == last && r != beforeLast && fold.KindOf(r) == fold.Letter:
			extra++
			plausible = beforeLast != 0 && (word != "" || strings.ContainsRune("eflmnorstzлмнст", r))
		default:
			return false
		}
		last, beforeLast = r, last
	}
	return word == "" && extra == 1 && plausible
}

// camelCase reports whether a longer match is a name in camel case whose prefix repeats the first
// letter of the word, as in the emote ppPoof.
func camelCase(found []byte, word string) bool {
	n := len(found) - len(word)
	return len(word) > 1 && word[0] >= 'a' && word[0] <= 'z' && found[n-1] == word[0] && found[n] == word[0]-('a'-'A') &&
		string(found[n+1:]) == word[1:]
}

// units are what follows a number in chat, besides single letters and ideographs.
var units = []string{"am", "pm", "ms", "sec", "min", "hr", "st", "nd", "rd", "th", "mm", "cm", "km", "mg", "kg", "ml", "kb", "mb", "gb", "tb", "hp", "xp"}

// isNumberWithUnit reports whether a match is a number with a unit, while the word begins with a
// letter: "45s" for "ass", and 9点 for g点.
func isNumberWithUnit(found []byte, word string) bool {
	digits := 0
	for digits < len(found) && (found[digits] >= '0' && found[digits] <= '9' || digits > 0 && strings.IndexByte(".,: ", found[digits]) >= 0) {
		digits++
	}
	if first, _ := utf8.DecodeRuneInString(word); digits == len(found) || fold.KindOf(first) == fold.Digit {
		return false
	}

	unit := found[digits:]
	first, rest := nextRune(unit)
	return fold.KindOf(first) == fold.Ideograph || len(rest) == 0 ||
		slices.ContainsFunc(units, func(u string) bool { return equalFoldASCII(unit, u) })
}
