package main

import (
	"slices"
	"strings"
)

// toneless removes the tone mark from a pinyin syllable: lǜ becomes lü, ḿ becomes m.
func (s *sources) toneless(syllable string) string {
	var out strings.Builder
	for _, r := range syllable {
		for _, d := range s.toneParts(nil, r) {
			// U+0300 to U+036F are the combining accents, which include the tone marks.
			if d < 0x300 || d > 0x36F || d == 0x308 { // a letter, or the dots of ü, which no other letter has
				out.WriteRune(d)
			}
		}
	}
	return out.String()
}

// toneParts appends the full decomposition of r: its base letter, followed by its combining marks.
func (s *sources) toneParts(dst []rune, r rune) []rune {
	c := s.chars[r]
	if c == nil || len(c.decomp) == 0 {
		return append(dst, r)
	}
	for _, d := range c.decomp {
		dst = s.toneParts(dst, d)
	}
	return dst
}

// The range of Han characters for which package fold has syllables. A compatibility form
// has the syllable of its canonical character.
const (
	firstHan = 0x3400
	lastHan  = 0x9FFF
)

// syllables numbers the toneless readings in alphabetical order, from 1. ids[r-firstHan] is the number for the
// character r, or 0 if it has no reading. count includes that 0.
func (b *builder) syllables() (ids [lastHan - firstHan + 1]int, count int) {
	var all []string
	plain := map[rune]string{}
	for r := rune(firstHan); r <= lastHan; r++ {
		reading, ok := b.mandarin[r]
		if !ok {
			reading, ok = b.mandarin[b.fine[r]]
		}
		if ok {
			plain[r] = b.toneless(reading)
			all = append(all, plain[r])
		}
	}

	slices.Sort(all)
	all = slices.Compact(all)
	for r, p := range plain {
		id, _ := slices.BinarySearch(all, p)
		ids[r-firstHan] = id + 1
	}
	return ids, len(all) + 1
}
