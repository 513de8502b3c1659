package spam

import (
	"slices"
	"unicode/utf8"

	"github.com/barrage-im/barrage/filter/fold"
)

const (
	maxCheer = 13 // letters, as in "happy birthday"; an ideograph counts as two
	maxEmote = 25 // letters of a cheer that is one word
)

// isCheer reports whether a text is what a crowd types together: without its repetitions it is a few letters
// or one word, and it has no link.
func isCheer(text []byte, s *shape) bool {
	if s.mayLink && nextLink(text, 0, nil).found() {
		return false
	}
	t := classes()
	var letters [128]rune
	var hashes [maxCheer + 1]uint64
	word, known := letters[:0], hashes[:0]
	weight, limit := 0, maxEmote
	for i := 0; i <= len(text); {
		r, size := utf8.DecodeRune(text[i:]) // a symbol at the end of the text
		i += max(size, 1)
		switch c := t.of(r); {
		case c.inWord():
			r = fold.Fine(r)
			if len(word) > 0 && word[len(word)-1] == r || len(word) == cap(word) {
				continue
			}
			word = append(word, r)
			if c == classIdeograph {
				limit = maxCheer
			}
			continue
		case c == classHidden, c == classMark, c == classVowel, len(word) == 0:
			continue
		}
		hash, n := uint64(0), 0
		for _, r := range word[:period(word)] {
			hash, n = mix(hash, uint64(r)), n+1
			if r >= 0x2e80 && t.of(r) == classIdeograph {
				n++
			}
		}
		word = word[:0]
		if slices.Contains(known, hash) {
			continue
		}
		known = append(known, hash)
		if len(known) > 1 {
			limit = maxCheer
		}
		weight += n
		if weight > limit {
			return false
		}
	}
	return true
}

// period returns the length of the shortest beginning of a word of which the rest is a repetition: 2 for "hahah".
func period(word []rune) int {
	for p := 1; p <= len(word)/2; p++ {
		if slices.Equal(word[p:], word[:len(word)-p]) {
			return p
		}
	}
	return len(word)
}
