package filter

import (
	"strings"

	"github.com/barrage-im/barrage/filter/fold"
)

// splitByPunctuation reports whether a match has ordinary punctuation that the word does not have, and no
// other symbols. Punctuation between all of three or more letters is a disguise.
// So "he'll" is not "hell", but "h'e'l'l" is.
func splitByPunctuation(found []byte, word string) bool {
	// Each pair of neighbouring letters counts as at most one of these.
	var breaks int // ordinary punctuation is between them
	var others int // another symbol is between them
	var joined int // nothing is between them, or a mark that the word has too

	var before rune // the previous letter
	var mark rune   // the first punctuation mark since that letter
	var last rune   // the most recent character that is not a letter
	gap := false
	for len(found) > 0 {
		var r rune
		r, found = nextRune(found)
		switch kind := fold.KindOf(r); {
		case kind == fold.Invisible:
		case fold.Fine(r) == 0:
			gap = true
			// Dots in a row count as an ellipsis.
			if mark == '.' && r == '.' && last == '.' {
				mark = '…'
			} else if mark == 0 && kind != fold.Space && !encloses(r) {
				mark = r
			}
			last = r
		default:
			switch {
			case before == 0: // the first letter ends no pair
			case !gap || mark != 0 && strings.ContainsRune(word, mark):
				joined++
			case separates(before, mark, r):
				breaks++
			case mark != 0:
				others++
			}
			before = r
			mark = 0
			gap = false
		}
	}

	// Several breaks without any joined pair mean that every letter is set apart, which is a disguise.
	return breaks > 0 && others == 0 && (joined > 0 || breaks == 1) &&
		breaks > strings.Count(word, " ") // a text may have punctuation for the spaces of a phrase
}

// encloses reports whether r is a bracket or a quotation mark, which may stand before the mark
// that ends a clause.
func encloses(r rune) bool { return strings.ContainsRune(`"”“()（）「」『』《》【】`, r) }

const (
	apostrophes = "'’‘ʼ`´"
	clauseMarks = "、。，！？；：…‥．､｡・,!?;:"
)

// separates reports whether a mark between two letters is ordinary punctuation: the end of a
// clause in a script without spaces, an apostrophe, or the separator in a number or a time.
func separates(before, mark, after rune) bool {
	switch a, b := fold.KindOf(before), fold.KindOf(after); {
	case a == fold.Ideograph || b == fold.Ideograph:
		return strings.ContainsRune(clauseMarks, mark)
	case a == fold.Digit && b == fold.Digit:
		return mark == '.' || mark == ',' || mark == ':'
	}
	return strings.ContainsRune(apostrophes, mark)
}
