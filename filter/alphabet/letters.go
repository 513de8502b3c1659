package alphabet

import (
	"strings"
	"sync"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/unicode/norm"

	"github.com/barrage-im/barrage/filter/fold"
)

// A letter is the number of a letter with its marks, in either case. 0 stands for all
// characters that the tables lack.
type letter uint16

// firstStyled is where circled, full-width, mathematical and other styled letters begin.
const firstStyled = 0x2000

// A weight is what a letter means in one alphabet.
type weight struct {
	primary letter // equal for all forms of one letter; 0 if the alphabet does not tell it from similar letters
	tones   uint8  // one bit for each tone mark of the language that the letter carries
}

// repertoireSet is a bit set of repertoires. A repertoire is the letters that a language writes.
type repertoireSet [(len(repertoires) + 63) / 64]uint64

func (w repertoireSet) intersect(other repertoireSet) repertoireSet {
	for i := range w {
		w[i] &= other[i]
	}
	return w
}

// An index is the generated tables in a form for look-ups.
type index struct {
	ofRune        [firstStyled]letter
	withMark      map[[2]rune]letter           // by letter and combining mark
	weights       [len(languages) + 1][]weight // by alphabet and letter; letters beyond the end of a slice have the zero weight
	repertoiresOf []repertoireSet              // for each letter, the repertoires that contain it
}

func (x *index) weight(a Alphabet, l letter) weight {
	if int(l) < len(x.weights[a]) {
		return x.weights[a][l]
	}
	return weight{}
}

// An indexBuilder numbers the letters.
type indexBuilder struct {
	*index
	numbers map[string]letter // by decomposed form
}

var loadIndex = sync.OnceValue(func() *index {
	b := indexBuilder{&index{withMark: map[[2]rune]letter{}, repertoiresOf: make([]repertoireSet, 1)}, map[string]letter{}}
	for i := range languages {
		b.addLanguage(Alphabet(i+1), &languages[i])
	}
	for i, letters := range repertoires {
		b.addRepertoire(i, letters)
	}

	b.ofRune['İ'] = b.ofRune['i']
	// İ may be decomposed, and its I is then read as either letter.
	b.withMark[[2]rune{rune(b.ofRune['i']), '\u0307'}] = b.ofRune['i']
	b.withMark[[2]rune{rune(b.ofRune['ı']), '\u0307'}] = b.ofRune['i']
	return b.index
})

// addLanguage adds the weights of a language. With the letters "n ñ o=ó", for example, n and ñ
// get different weights, and ó gets that of o.
func (b indexBuilder) addLanguage(a Alphabet, l *language) {
	for group := range strings.FieldsSeq(norm.NFD.String(l.letters)) {
		forms := strings.Split(group, "=")
		for _, form := range forms {
			w := weight{primary: b.number(forms[0])}
			for i, tone := range []rune(l.tones) {
				if strings.ContainsRune(form, tone) {
					w.tones |= 1 << i
				}
			}
			b.setWeight(a, b.number(form), w)
		}
	}
}

// addRepertoire records that repertoire i has these letters.
func (b indexBuilder) addRepertoire(i int, letters string) {
	// The generated table leaves out a to z, so add them for languages in the Latin script.
	if first, _ := utf8.DecodeRuneInString(letters); unicode.Is(unicode.Latin, first) {
		letters += " a b c d e f g h i j k l m n o p q r s t u v w x y z"
	}

	for form := range strings.FieldsSeq(norm.NFD.String(letters)) {
		l := b.number(strings.ReplaceAll(form, "ς", "σ")) // both sigmas have the capital Σ, so they need the same number
		b.setWeight(Unknown, l, weight{primary: l})
		b.repertoiresOf[l][i/64] |= 1 << (i % 64)
	}
}

func (b indexBuilder) setWeight(a Alphabet, l letter, w weight) {
	for len(b.weights[a]) <= int(l) {
		b.weights[a] = append(b.weights[a], weight{})
	}
	b.weights[a][l] = w
}

// number returns the number of a decomposed letter, and records all ways to write it.
func (b indexBuilder) number(form string) letter {
	if l, ok := b.numbers[form]; ok {
		return l
	}

	l := letter(len(b.repertoiresOf))
	b.numbers[form] = l
	b.repertoiresOf = append(b.repertoiresOf, repertoireSet{})

	// It may be written as one character, in any case.
	if composed := []rune(norm.NFC.String(form)); len(composed) == 1 {
		r := composed[0]
		for range 4 { // a letter has at most four case forms
			if r < firstStyled {
				b.ofRune[r] = l
			}
			r = unicode.SimpleFold(r)
		}
	}

	// It may also be written as a letter that lacks one of the marks, followed by that mark.
	runes := []rune(form)
	for i := 1; i < len(runes); i++ {
		without := b.number(string(runes[:i]) + string(runes[i+1:]))
		b.withMark[[2]rune{rune(without), runes[i]}] = l
	}
	return l
}

// StartsWithMark reports whether a text begins with a combining mark.
func StartsWithMark(text []byte) bool {
	// The first byte rules out most characters without decoding them.
	return len(text) > 1 && text[0] >= 0xcc && text[0] <= 0xe1 && startsWithMark(text)
}

func startsWithMark(text []byte) bool {
	r, _ := utf8.DecodeRune(text)
	return fold.KindOf(r) == fold.Invisible && unicode.Is(unicode.Mn, r)
}
