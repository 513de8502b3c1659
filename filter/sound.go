package filter

import (
	"sync"

	"github.com/barrage-im/barrage/filter/fold"
)

// soundPattern returns a word as a pattern of its pinyin syllables. It returns false if
// one of the characters has no known syllable.
func soundPattern(word string) (pattern, bool) {
	var p pattern
	for _, r := range word {
		s := fold.Syllable(r)
		if s == 0 {
			return pattern{}, false
		}

		run := letterRun{letter: rune(s), class: s, count: 1, flags: startsRun | moreAllowed | uniqueForm}
		if n := len(p.letterRuns); n > 0 && p.letterRuns[n-1].class == s {
			p.letterRuns[n-1].count++
			continue
		}
		p.letterRuns = append(p.letterRuns, run)
	}
	return p, len(p.letterRuns) > 0
}

// buildSounds makes the matcher for the entries that are marked Strict.
func (b *builder) buildSounds(r *rules) (matcher, error) {
	if len(b.sequences) == 0 {
		return matcher{}, nil
	}
	return b.build(folded, r, syllables())
}

// noSyllable is the class of all letters that are not Han characters. It is above the
// numbers of the syllables: pinyin has about 400.
const noSyllable = 1<<10 - 1

// syllables maps each Han character to the class of its syllable, and all other letters
// to noSyllable, which no listed word has.
var syllables = sync.OnceValue(func() *classes {
	var table [1 << 16]uint16
	classOf := func(r rune) uint16 {
		// Characters that are not letters have no syllable. They get class 0, which the scan skips.
		if s := fold.Syllable(r); s != 0 || fold.Coarse(r) == 0 || fold.LeetSymbol(r) {
			return s
		}
		return noSyllable
	}

	for r := range rune(1 << 16) {
		table[r] = classOf(r)
	}
	ascii := asciiOf(&table)
	return &classes{plain: &table, leet: &table, ascii: ascii, asciiLeet: ascii, wide: classOf, count: noSyllable + 1}
})
