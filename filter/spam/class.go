package spam

import (
	"sync"
	"unicode"

	"github.com/barrage-im/barrage/filter/fold"
)

// A class is the category of a character, such as letter or emoji, by which the spam rules count it.
type class uint8

const (
	classSymbol    class = iota
	classLetter          // a letter of an alphabet that is not a capital
	classCapital         // a capital letter
	classIdeograph       // of a script without spaces between words
	classDigit
	classVowel // a combining mark that takes space of its own, and so does not pile up
	classMark  // a combining mark that is drawn on the previous character, such as an accent
	classSpace
	classBreak  // a line break
	classHidden // an invisible character
	classEmoji
)

func (c class) inWord() bool { return c >= classLetter && c <= classDigit }

type classTable struct {
	basic [1 << 16]class // the class of each rune of Unicode's basic plane
	steps [1 << 8]step   // what each byte adds to a text's hash and letter counts
}

// classes is built at first use, because most processes never need it.
var classes = sync.OnceValue(func() *classTable {
	var t classTable
	for r := range t.basic {
		t.basic[r] = classify(rune(r))
	}
	for b := range t.steps {
		t.steps[b] = stepOf(rune(b), t.basic[b])
	}
	return &t
})

func (t *classTable) of(r rune) class {
	if uint32(r) < uint32(len(t.basic)) {
		return t.basic[r]
	}
	return classify(r)
}

func classify(r rune) class {
	switch {
	case r >= 0x1f000 && r <= 0x1faff && (r < 0x1f100 || r >= firstFlagLetter), r >= 0x2600 && r <= 0x27bf,
		r == 0x231a, r == 0x231b, r >= 0x23e9 && r <= 0x23fa, r >= 0x2b05 && r <= 0x2b07, r == 0x2b1b, r == 0x2b1c, r == 0x2b50, r == 0x2b55:
		return classEmoji
	case r >= 0x3400 && r <= 0x9fff, r >= 0xac00 && r <= 0xd7a3: // Han characters and Hangul syllables
		return classIdeograph
	case r >= '\n' && r <= '\r', r == 0x85, r == 0x2028, r == 0x2029:
		return classBreak
	case unicode.IsSpace(r):
		return classSpace
	case r == 0x2800, // the empty Braille pattern
		unicode.In(r, unicode.Cc, unicode.Cf, unicode.Variation_Selector, unicode.Other_Default_Ignorable_Code_Point):
		return classHidden
	case unicode.In(r, unicode.Mn, unicode.Me):
		return classMark
	case unicode.Is(unicode.Mc, r):
		return classVowel
	case unicode.IsUpper(r):
		return classCapital
	}
	switch fold.KindOf(r) {
	case fold.Letter:
		return classLetter
	case fold.Ideograph:
		return classIdeograph
	case fold.Digit:
		return classDigit
	default:
		return classSymbol
	}
}

const (
	joiner          = 0x200d
	blackFlag       = 0x1f3f4 // followed by invisible tags, it is the flag of England, Scotland or Wales
	firstFlagLetter = 0x1f1e6 // two of these letters are a country's flag
)

func isFlagLetter(r rune) bool { return r >= firstFlagLetter && r <= 0x1f1ff }
func isSkinTone(r rune) bool   { return r >= 0x1f3fb && r <= 0x1f3ff }
func isTag(r rune) bool        { return r >= 0xe0020 && r <= 0xe007f }
func isDot(r rune) bool        { return r == '.' || r == '。' || r == '．' || r == '｡' }
func isSelector(r rune) bool   { return r >= 0xfe00 && r <= 0xfe0f || r >= 0xe0100 && r <= 0xe01ef }
