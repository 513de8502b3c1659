package filter

import (
	"github.com/barrage-im/barrage/filter/fold"
)

// Korean attaches endings to its words, so an entry matches inside a word. But it puts spaces
// between words, so the end of one and the start of the next are no match.

func syllable(r rune) bool {
	return r >= firstSyllable && r < firstSyllable+leadCount*vowelCount*tailCount
}

// hangul reports whether a folded letter is a Korean syllable or a part of one.
func hangul(r rune) bool { return syllable(r) || r>>8 == firstLead>>8 }

// acrossWords reports whether a match joins parts of Korean words: 자지 in 혼자 지내요. With a
// space that the listed word lacks, a match must begin where a word begins. If the listed word
// has only two letters, the match must also end where a word ends: 시 발, but not 한 시 발표.
func acrossWords(text []byte, start, end int, word string) bool {
	if !addsSpace(text[start:end], word) {
		return false
	}
	if !startsWord(text, start) || syllable(visibleBefore(text, start)) {
		return true
	}
	return countLetters(word) <= 2 && syllable(visibleAfter(text, end))
}

// addsSpace reports whether a match has a space beside a Korean letter where the word has none.
func addsSpace(found []byte, word string) bool {
	var pair letterPair
	for len(found) > 0 {
		var r rune
		r, found = nextRune(found)
		afterSpace := pair.add(r)
		if afterSpace && (hangul(pair.first) || hangul(pair.second)) && !hasSpacedPair(word, pair) {
			return true
		}
	}
	return false
}

func hasSpacedPair(word string, want letterPair) bool {
	var pair letterPair
	for _, r := range word {
		if pair.add(r) && pair == want {
			return true
		}
	}
	return false
}

// letterPair contains the last two letters that were read, folded.
type letterPair struct {
	first, second rune
	space         bool // after the second
}

// add reads a character, and reports whether it is a letter with a space before it.
func (p *letterPair) add(r rune) bool {
	f := fold.Fine(r)
	space := p.space
	if f == 0 {
		p.space = space || fold.KindOf(r) == fold.Space
		return false
	}
	*p = letterPair{first: p.second, second: f}
	return space
}
