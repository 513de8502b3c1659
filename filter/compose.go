package filter

import (
	"bytes"
	"encoding/binary"
	"sync"
	"unicode/utf8"

	"golang.org/x/text/unicode/norm"
)

// Some letters can be written as one character or as several: Korean syllables and voiced
// kana, which some systems store decomposed; half-width kana with a voicing mark; and ß,
// whose capital form is SS. Package fold maps single characters only. So the filter scans
// a copy of such a text in which these letters are composed. The copy is padded with
// characters that are skipped, so it is as long as the text and the offsets of matches
// are the same.
const (
	voiced, semivoiced         = '\u3099', '\u309A' // follow a kana
	halfVoiced, halfSemivoiced = '\uFF9E', '\uFF9F'

	// A Korean syllable has a leading consonant, a vowel, and perhaps a trailing consonant.
	firstLead     = 0x1100
	leadCount     = 19
	firstVowel    = 0x1161
	vowelCount    = 21
	firstTail     = 0x11A7 // stands for "no tail"
	tailCount     = 28
	firstSyllable = 0xAC00

	firstKana, lastKana = 0x3041, 0x30FF
	firstHalf, lastHalf = 0xFF66, 0xFF9D // half-width kana
)

// filler is a character that the scan skips. It has three bytes, like the Korean and
// Japanese characters.
const filler = "\u2060"

// kanaWith maps a kana to the one that it becomes with a voicing mark; 0: there is none.
var kanaWith = func() (with [2][lastKana - firstKana + 1]uint16) {
	for i, mark := range []rune{voiced, semivoiced} {
		for r := rune(firstKana); r <= lastKana; r++ {
			if c := []rune(norm.NFC.String(string([]rune{r, mark}))); len(c) == 1 {
				with[i][r-firstKana] = uint16(c[0])
			}
		}
	}
	return with
}()

// fullWidthKana maps half-width kana to full-width ones.
var fullWidthKana = func() (kana [lastHalf - firstHalf + 1]rune) {
	for i := range kana {
		kana[i], _ = utf8.DecodeRuneInString(norm.NFKC.String(string(firstHalf + rune(i))))
	}
	return kana
}()

// sharpS is the two bytes of ß, the first one in the low byte.
const sharpS = 0x9FC3

// Bits of scanner.seen that are set if a text has letters to compose. Some other texts
// set them too. Chinese punctuation sets the bits for kana, so they count only if a
// listed word has kana.
const (
	composableLetters = seenSharpS | seenE1
	composableKana    = seenE3 | seenEF
)

// shortText is the longest text, in bytes, that is scanned without searching it for these
// letters first. If the scanner sees one, it starts again with the composed text. For a
// longer text that would cost more than the search.
const shortText = 256

// uncomposed reports whether a text has a letter that must be composed. seen has bits of
// scanner.seen: only the letters that set one of them are searched for.
func uncomposed(text []byte, seen uint64) bool {
	if seen&seenSharpS != 0 {
		if i := bytes.IndexByte(text, sharpS&0xFF); i >= 0 && bytes.Contains(text[i:], []byte("ß")) {
			return true
		}
	}
	return seen&seenE1 != 0 && uncomposedFrom(text, 0xE1) || seen&seenE3 != 0 && uncomposedFrom(text, 0xE3) ||
		seen&seenEF != 0 && mayHaveHalfWidthMarks(text) && uncomposedFrom(text, 0xEF)
}

// mayHaveHalfWidthMarks reports whether a text may have the half-width voicing marks: it searches for
// their first two bytes. About half of all Chinese messages have a full-width comma,
// which has the same first byte. Searching for that byte from one comma to the next is
// slow, because the processor mispredicts where they are. So this function compares eight
// places at a time.
func mayHaveHalfWidthMarks(text []byte) bool {
	const ones, tops = 0x0101010101010101, 0x8080808080808080
	// Comparing two bytes at eight places takes nine bytes.
	if len(text) < 9 {
		return true
	}

	found := uint64(0)
	for at := 0; ; at += 8 {
		at = min(at, len(text)-9)
		// A byte of other is 0 where the text has 0xEF followed by 0xBE.
		other := (binary.LittleEndian.Uint64(text[at:]) ^ 0xEF*ones) | (binary.LittleEndian.Uint64(text[at+1:]) ^ 0xBE*ones)
		found |= (other - ones) &^ other // sets the top bit of each byte that is 0
		if at == len(text)-9 {
			return found&tops != 0
		}
	}
}

// uncomposedFrom reports whether a text has a three-byte character that must be composed, and whose UTF-8 encoding
// begins with firstByte: 0xE1 for Korean letters and ẞ, 0xE3 for voicing marks, 0xEF for their half-width forms.
func uncomposedFrom(text []byte, firstByte byte) bool {
	for at := 0; at+2 < len(text); {
		if text[at] != firstByte {
			i := bytes.IndexByte(text[at:], firstByte)
			if i < 0 {
				return false
			}
			at += i
			continue
		}

		w := peekThreeBytes(text, at)
		if !threeBytes(w) {
			at++ // invalid UTF-8: the next character may begin at the next byte
			continue
		}

		switch r := rune(threeByteRune(w)); r {
		case 'ẞ', voiced, semivoiced, halfVoiced, halfSemivoiced:
			return true
		default:
			if r>>6 == firstLead>>6 { // all characters with the same first two bytes
				return true
			}
		}
		at += 3
	}
	return false
}

// hasKana reports whether a word has kana of any width.
func hasKana(word string) bool {
	for _, r := range word {
		if r >= firstKana && r <= lastKana || r >= firstHalf && r <= lastHalf {
			return true
		}
	}
	return false
}

// compose copies a text and composes these letters in the copy.
func compose(dst, text []byte) []byte {
	dst = append(dst[:0], text...)
	for at := 0; at < len(dst); {
		if dst[at] < utf8.RuneSelf {
			at++
			continue
		}

		r, size := utf8.DecodeRune(dst[at:])
		switch {
		case r == 'ß':
			copy(dst[at:], "ss")
		case r == 'ẞ':
			copy(dst[at:], "SS\x01") // a control character is skipped too
		case r >= firstLead && r < firstLead+leadCount:
			size = composeSyllable(dst, at)
		case r >= firstKana && r <= lastKana, r >= firstHalf && r <= lastHalf:
			size = composeKana(dst, at, r)
		}
		at += size
	}
	return dst
}

// composeSyllable composes the Korean syllable at a byte offset, in place. It returns the
// size of its letters in bytes.
func composeSyllable(text []byte, at int) int {
	lead, size := utf8.DecodeRune(text[at:])
	vowel, more := utf8.DecodeRune(text[at+size:])
	if vowel < firstVowel || vowel >= firstVowel+vowelCount {
		return size
	}
	size += more

	// Unicode orders the syllables by lead, then by vowel, then by tail.
	whole := firstSyllable + ((lead-firstLead)*vowelCount+vowel-firstVowel)*tailCount
	if tail, more := utf8.DecodeRune(text[at+size:]); tail > firstTail && tail < firstTail+tailCount {
		whole += tail - firstTail
		size += more
	}
	putPadded(text[at:at+size], whole)
	return size
}

// composeKana composes a kana with the voicing mark after it, in place. It returns the
// size of both in bytes.
func composeKana(text []byte, at int, kana rune) int {
	const size = 3
	mark, markSize := utf8.DecodeRune(text[at+size:])
	markIndex := 0
	switch mark {
	case voiced, halfVoiced:
	case semivoiced, halfSemivoiced:
		markIndex = 1
	default:
		return size
	}

	if kana >= firstHalf {
		kana = fullWidthKana[kana-firstHalf]
	}
	if kana < firstKana || kana > lastKana || kanaWith[markIndex][kana-firstKana] == 0 {
		return size
	}

	putPadded(text[at:at+size+markSize], rune(kanaWith[markIndex][kana-firstKana]))
	return size + markSize
}

// putPadded replaces the characters in place by r and fills the rest with filler.
func putPadded(place []byte, r rune) {
	for i := utf8.EncodeRune(place, r); i < len(place); i += len(filler) {
		copy(place[i:], filler)
	}
}

// includeFiller extends matches that end inside a composed letter to the end of that
// letter.
func includeFiller(spans []Span, composed []byte) {
	for i := range spans {
		end := int(spans[i].End)
		for end+len(filler) <= len(composed) && string(composed[end:end+len(filler)]) == filler {
			end += len(filler)
		}
		// compose pads the SS of ẞ with the byte 1.
		if end < len(composed) && composed[end] == 1 {
			end++
		}
		spans[i].End = int32(end)
	}
}

var composedTexts = sync.Pool{New: func() any { return new([]byte) }}

// composedWord returns a listed word in the form in which texts are scanned.
func composedWord(word string) string {
	if !uncomposed([]byte(word), composableLetters|composableKana) {
		return word
	}
	return string(compose(nil, []byte(word)))
}
