package alphabet

import (
	"unicode/utf8"

	"github.com/barrage-im/barrage/filter/fold"
)

// SameWord reports whether text[:end], which folds like the word, is that word and not another
// one of the language. The marks of the last letter may lie after end. It does not allocate.
//
// The text must have the word's letters in their order. It may repeat a letter with the same
// marks or with none. A tone may be on any letter of its syllable, because usage differs.
func (a Alphabet) SameWord(text []byte, end int, word []byte) bool {
	x := loadIndex()
	found := reader{index: x, alphabet: a, text: text, end: end, leet: true}
	listed := reader{index: x, alphabet: a, text: word, end: len(word)}
	// Without a language, a mix of letters that no single language writes is taken for a disguise of the word.
	return sameLetters(found, listed) || a == Unknown && !inOneLanguage(found)
}

// sameLetters compares a match with a listed word, letter by letter. Tones are collected
// for each syllable and compared at its end, so the Vietnamese "hoà" equals "hòa".
func sameLetters(found, listed reader) bool {
	var previous char
	var foundTones, listedTones uint8 // of the current syllable
	want := listed.next()

	for c := found.next(); c.r != 0; c = found.next() {
		switch {
		case want.r != 0 && found.standsFor(c, want):
			if want.afterGap {
				if foundTones != listedTones {
					return false
				}
				foundTones, listedTones = 0, 0
			}

			// If either character has no weight in this alphabet, its tones are taken to match.
			if c.primary == 0 || want.primary == 0 {
				c.tones = want.tones
			}
			listedTones |= want.tones
			previous = want
			want = listed.next()
		case c.primary == 0 || c.plainASCII():
			// Skip a symbol, or a repeated letter without marks.
		case !found.standsFor(c, previous):
			return false
		}
		foundTones |= c.tones
	}

	return want.r == 0 && foundTones == listedTones
}

// inOneLanguage reports whether some language writes all letters of a text.
func inOneLanguage(rd reader) bool {
	rd.leet = false
	common := rd.repertoiresOf[rd.next().letter]
	for c := rd.next(); c.r != 0; c = rd.next() {
		common = common.intersect(rd.repertoiresOf[c.letter])
	}
	return common != repertoireSet{}
}

// A char is a character that a scan does not skip, with the combining marks after it.
type char struct {
	weight
	r        rune // 0 at the end of the text
	letter   letter
	bare     bool // no combining mark follows
	afterGap bool // a space or symbol is before it
}

func (c char) plainASCII() bool { return c.bare && c.r < utf8.RuneSelf }

type reader struct {
	*index
	text     []byte
	at, end  int
	alphabet Alphabet
	leet     bool // read the symbols that may stand for letters
}

// next returns the next character with its marks.
func (rd *reader) next() (c char) {
	for rd.at < rd.end {
		r, size := utf8.DecodeRune(rd.text[rd.at:])
		rd.at += size
		if kind := fold.KindOf(r); fold.Coarse(r) == 0 || kind == fold.Symbol && !rd.leet {
			c.afterGap = c.afterGap || kind != fold.Invisible
			continue
		}

		c.r = r
		c.bare = !StartsWithMark(rd.text[rd.at:])
		switch {
		case r == 'I' && rd.alphabet.DotlessI():
			r = 'ı'
		case r >= firstStyled && !c.bare: // a decorative font that keeps the marks
			r = fold.Fine(r)
		}

		// Look up the letter, and then add its combining marks one by one.
		if r < firstStyled {
			c.letter = rd.ofRune[r]
		}
		for !c.bare && c.letter != 0 && StartsWithMark(rd.text[rd.at:min(len(rd.text), rd.end+maxMarkBytes)]) {
			mark, size := utf8.DecodeRune(rd.text[rd.at:])
			rd.at += size
			c.letter = rd.withMark[[2]rune{rune(c.letter), mark}]
		}

		c.weight = rd.weight(rd.alphabet, c.letter)
		break
	}
	return c
}

// maxMarkBytes limits the marks that are read after the end. No letter has that many.
const maxMarkBytes = 12

// standsFor reports whether a character of the text may be a character of the word.
func (rd *reader) standsFor(c, want char) bool {
	if c.primary != 0 && c.primary == want.primary || c.r == want.r && c.letter == want.letter {
		return true
	}

	// The base letters differ, so c counts only if it is a look-alike or leetspeak.
	base := fold.Fine(want.r)
	if fold.Fine(c.r) != base {
		if c.primary != 0 && !c.plainASCII() && script(c.r) == latinScript {
			return false // I may stand for l, but Ì does not
		}
		ok, _ := fold.StandsFor(c.r, base)
		return ok || base == 'ة' && fold.Fine(c.r) == 'ه' // the filter searches for both spellings
	}

	// The base letters are equal. A character without a weight in this alphabet stands for any form of that letter.
	if c.primary == 0 || want.primary == 0 {
		return true
	}
	return rd.alphabet == Unknown && (script(c.r) != script(want.r) || capitalOf(c, want) || capitalOf(want, c))
}

// capitalOf reports whether c is a capital that may stand for other, although their weights differ.
// I is also the capital of ı, and Greek is written without accents in capitals.
func capitalOf(c, other char) bool {
	return c.bare && (c.r == 'I' && other.r == 'ı' || c.r >= 'Α' && c.r <= 'Ω')
}

// Each script is identified by its first letter.
const (
	latinScript    = 'a'
	greekScript    = 'α'
	cyrillicScript = 'а'
)

// script returns the script of a letter.
func script(r rune) rune {
	switch {
	case r >= 0x370 && r < 0x400:
		return greekScript
	case r >= 0x400 && r < 0x530:
		return cyrillicScript
	}
	return latinScript
}
