package filter

import (
	"bytes"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/unicode/norm"

	"github.com/barrage-im/barrage/filter/fold"
)

// asWritten reports whether a match is spelled like the word. Only these may differ: case,
// the kind and number of spaces, invisible characters, and whether an accented letter is
// composed or decomposed.
func asWritten(text []byte, start, end int, word string) bool {
	for marks := 0; marks < maxInvisible; marks++ { // a match ends before the accents of its last letter
		r, size := utf8.DecodeRune(text[end:])
		if !accentMark(r) {
			break
		}
		end += size
	}

	if equalFoldASCII(text[start:end], word) {
		return true
	}

	// The arrays avoid allocations. wordCopy only converts the word to bytes.
	var wordCopy, foundBuffer, wordBuffer [MaxWordBytes]byte
	found := appendVisible(foundBuffer[:0], text[start:end])
	listed := appendVisible(wordBuffer[:0], append(wordCopy[:0], word...))
	return bytes.Equal(found, listed)
}

func accentMark(r rune) bool {
	return r >= 0x300 && unicode.Is(unicode.Mn, r) && !unicode.Is(unicode.Variation_Selector, r)
}

// appendVisible appends a text in the form that asWritten compares.
func appendVisible(dst, text []byte) []byte {
	for len(text) > 0 {
		r, size := utf8.DecodeRune(text)
		text = text[size:]
		switch kind := fold.KindOf(r); {
		case kind == fold.Space:
			dst = append(bytes.TrimSuffix(dst, []byte(" ")), ' ')
		case kind != fold.Invisible || accentMark(r):
			at := len(dst)
			dst = utf8.AppendRune(dst, unicode.ToLower(unicode.ToUpper(r))) // upper first, for the final sigma
			if r >= utf8.RuneSelf {
				if parts := norm.NFD.Properties(dst[at:]).Decomposition(); parts != nil {
					dst = append(dst[:at], parts...)
				}
			}
		}
	}
	return dst
}
