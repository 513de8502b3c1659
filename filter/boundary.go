package filter

import (
	"unicode/utf8"

	"github.com/barrage-im/barrage/filter/fold"
)

// startsWord reports whether a word of the text may begin at a byte offset.
func startsWord(text []byte, at int) bool {
	for at > 0 {
		r, size := utf8.DecodeLastRune(text[:at])
		switch fold.KindOf(r) {
		case fold.Invisible:
			at -= size
			continue
		case fold.Letter, fold.Digit:
			return false
		default:
			return true
		}
	}
	return true
}

// maxNumber is how many digits may follow a word. Users often add a 1 or a year to a word
// to get around a filter.
const maxNumber = 4

// endsWord reports whether a word with these letters may end at a byte offset.
func endsWord(text []byte, at int, letterRuns []letterRun) bool {
	digits := 0
	for at < len(text) {
		r, size := utf8.DecodeRune(text[at:])
		switch fold.KindOf(r) {
		case fold.Invisible:
			at += size
			continue
		case fold.Digit:
			digits++
			// Only a word whose last letter has the flag numbered may be followed by digits, as in "idiot123".
			if digits > maxNumber || letterRuns[len(letterRuns)-1].flags&numbered == 0 {
				return false
			}
			at += size
			continue
		case fold.Letter:
			return false
		default:
			return true
		}
	}
	return true
}

// visibleBefore returns the last character with a width before a byte offset.
func visibleBefore(text []byte, at int) rune {
	for range maxInvisible {
		r, size := utf8.DecodeLastRune(text[:at])
		if fold.KindOf(r) != fold.Invisible {
			return r
		}
		at -= size
	}
	return 0
}

// visibleAfter returns the first character with a width from a byte offset.
func visibleAfter(text []byte, at int) rune {
	for range maxInvisible {
		r, size := utf8.DecodeRune(text[at:])
		if fold.KindOf(r) != fold.Invisible {
			return r
		}
		at += size
	}
	return 0
}
