package main

import "strings"

// Kinds have the same numbers as in package fold.
const (
	kindSkip = iota
	kindLetter
	kindDigit
	kindIdeograph
	kindInvisible
	kindSpace
	kindSymbol
)

// optionalMarks are the scripts that can be read without their marks; these marks are
// skipped. In other scripts (Thai, the scripts of India, …) marks are vowels.
var optionalMarks = map[string]bool{
	"": true, "Inherited": true, "Common": true, "Latin": true, "Greek": true, "Cyrillic": true, "Coptic": true,
	"Glagolitic": true, "Hebrew": true, "Arabic": true, "Syriac": true, "Hangul": true, "Hiragana": true, "Katakana": true,
}

// unspaced are the scripts without spaces between words. In hangul, spaces separate
// phrases.
var unspaced = map[string]bool{
	"Han": true, "Hiragana": true, "Katakana": true, "Hangul": true, "Bopomofo": true, "Yi": true,
	"Thai": true, "Lao": true, "Khmer": true, "Myanmar": true, "Tibetan": true,
	"Tangut": true, "Nushu": true, "Khitan_Small_Script": true, "Javanese": true, "Balinese": true, "Tai_Le": true,
	"New_Tai_Lue": true, "Tai_Tham": true, "Tai_Viet": true,
}

// stretches reports whether r only makes a word longer in print, such as tatweel.
func stretches(r rune) bool { return r == 0x640 || r == 0x7FA || r == 0x180A }

const brailleBlank = 0x2800 // its category is symbol, but it looks like a space

// skipKind returns the kind of a rune that is skipped.
func (s *sources) skipKind(r rune) int {
	c := s.chars[r]
	switch {
	case s.ignorable[r], stretches(r):
		return kindInvisible
	case c == nil || c.gc == "Co" || c.gc == "Cs":
		return kindSkip
	case r == brailleBlank || strings.HasPrefix(c.gc, "Z") || r >= '\t' && r <= '\r' || r == 0x85:
		return kindSpace
	case strings.HasPrefix(c.gc, "M"), c.gc == "Cc", c.gc == "Cf", r == 0xFF9E, r == 0xFF9F:
		return kindInvisible // the last two are the halfwidth voicing marks
	default:
		return kindSymbol
	}
}

// skippedMark reports whether r is a mark that changes only how a letter is drawn or spoken,
// not which letter it is.
func (s *sources) skippedMark(r rune) bool {
	c := s.chars[r]
	return c != nil && strings.HasPrefix(c.gc, "M") && optionalMarks[s.script[r]]
}

// modifierSign covers U+02B9 to U+02FF. They look like apostrophes, accents and tone
// marks, though the category of many is letter. Those that decompose to a letter are
// handled earlier.
func modifierSign(r rune) bool { return r >= 0x2B9 && r <= 0x2FF }

// wordRune reports whether a rune that no rule folds counts as itself. Otherwise it is
// skipped.
func (s *sources) wordRune(r rune) bool {
	c := s.chars[r]
	if c == nil || s.ignorable[r] || modifierSign(r) || s.skippedMark(r) || stretches(r) {
		return false
	}
	switch c.gc[0] {
	case 'L', 'M':
		return true
	case 'N':
		return c.gc != "No" // a number of several digits, or a fraction
	default:
		return false
	}
}

// wordKind returns the kind of a rune that counts as itself.
func (s *sources) wordKind(r rune) int {
	switch {
	case s.chars[r].gc == "Nd":
		return kindDigit
	case unspaced[s.script[r]], r == 0x30FC: // U+30FC marks a long vowel and belongs to no script
		return kindIdeograph
	default:
		return kindLetter
	}
}
