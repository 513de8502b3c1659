package fold

// leetGroups are the leetspeak characters that share a class; the first class is 1. In
// many fonts I and l look alike, in some also 1 and !.
var leetGroups = [leetClasses]string{"o0", "il1|!", "e3", "a4@", "s5$", "t7", "b8", "g9"}

// StandsFor reports whether r, a rune of a text, may stand for p, a rune of a listed word.
// p must already be folded with Fine.
//
// The result leet is true if r matches only as leetspeak: a digit or symbol stands for a letter, or
// "O", "I" or "l" stands for a digit. Writing "l" for "i", or "I" for "l", counts as a
// look-alike and not as leetspeak.
func StandsFor(r, p rune) (ok, leet bool) {
	class := Coarse(r)
	if class == 0 || class != Coarse(p) {
		return false, false
	}

	folded := Fine(r)
	if folded == p && folded != 0 {
		return true, false
	}
	if class > leetClasses {
		return false, false
	}

	// The two runes differ, but are in the same leetspeak group.
	switch {
	case folded == 'l' && p == 'i', folded == 'i' && p == 'l' && drawnAsI(r):
		return true, false
	case folded >= '0' && folded <= '9', folded == 0: // a digit or a symbol
		isLetter := p >= 'a'
		return isLetter, isLetter
	case p == '0', p == '1' && (folded == 'l' || drawnAsI(r)):
		return true, true
	default:
		return false, false
	}
}

// LeetSymbol reports whether r is a symbol that may stand for a letter, such as @. The scan
// reads a text with such symbols twice: once it skips them, once it reads them as
// letters.
func LeetSymbol(r rune) bool {
	switch r {
	case '@', '$', '!', '|':
		return true
	}
	return r >= 0x80 && find(symbols, r) != 0
}

// drawnAsI reports whether r is a capital I in some style, and not an i.
func drawnAsI(r rune) bool {
	if r < 0x80 {
		return r == 'I'
	}
	lo, hi := 0, len(capitalI)
	for lo < hi {
		mid := int(uint(lo+hi) >> 1)
		if capitalI[mid].to <= r {
			lo = mid + 1
		} else {
			hi = mid
		}
	}
	return lo < len(capitalI) && r >= capitalI[lo].from
}
