package main

import (
	"regexp"
	"strings"
)

// Each rule in this file returns the folded rune, and whether the rule applies. The result (0, true) skips the rune.

// digit folds the digits of every script to ASCII digits, also those in circles or
// brackets, with a full stop, raised or lowered.
func (b *builder) digit(r rune) (rune, bool) {
	c := b.chars[r]
	if c == nil || r < 0x80 {
		return 0, false
	}
	switch {
	case c.digit >= 0:
		return '0' + rune(c.digit), true
	case c.gc == "No" && strings.HasSuffix(c.name, "CIRCLED SANS-SERIF DIGIT ZERO"):
		return '0', true // has a numeric value but no digit value
	default:
		return 0, false
	}
}

// decomposed folds a rune to its full decomposition without marks, punctuation and
// spaces, if one rune is left: é to e, Ａ to A, ⑴ to 1, ㈠ to 一. Kana keep their voicing
// marks, because が is not か.
func (b *builder) decomposed(r rune) (rune, bool) {
	c := b.chars[r]
	if c == nil || len(c.decomp) == 0 {
		return 0, false
	}

	var rest []rune
	for _, d := range b.decompose(nil, r) {
		if b.skippedMark(d) || b.bracket(d) && len(c.decomp) > 1 {
			continue
		}
		rest = append(rest, d)
	}
	rest = composeHangul(rest)

	if len(rest) > 1 || len(rest) == 1 && !c.compat && kana(rest[0]) {
		return 0, false
	}
	if len(rest) == 0 || !b.wordRune(rest[0]) {
		return 0, true // an accent or a symbol; the rule for leetspeak symbols handles some of them
	}
	if r <= 0xFFFF && rest[0] > 0xFFFF {
		return 0, false // old forms of characters that occur only in old books
	}
	return rest[0], true
}

func (b *builder) decompose(dst []rune, r rune) []rune {
	c := b.chars[r]
	if c == nil || len(c.decomp) == 0 || !c.compat && kana(c.decomp[0]) {
		return append(dst, r)
	}
	for _, d := range c.decomp {
		dst = b.decompose(dst, d)
	}
	return dst
}

// composeHangul composes a syllable from its letters, because ㉮ decomposes to two.
func composeHangul(r []rune) []rune {
	const (
		firstLead, leadCount   = 0x1100, 19
		firstVowel, vowelCount = 0x1161, 21
		tailCount              = 28
		firstSyllable          = 0xAC00
	)
	if len(r) == 2 && r[0] >= firstLead && r[0] < firstLead+leadCount && r[1] >= firstVowel && r[1] < firstVowel+vowelCount {
		return []rune{firstSyllable + ((r[0]-firstLead)*vowelCount+r[1]-firstVowel)*tailCount}
	}
	return r
}

// bracket reports whether r is punctuation or a space, which only surrounds the letter in a
// decomposition.
func (b *builder) bracket(r rune) bool {
	c := b.chars[r]
	return c != nil && strings.ContainsRune("PZ", rune(c.gc[0]))
}

func kana(r rune) bool { return r >= 0x3041 && r <= 0x30FF }

// byName matches a name such as "LATIN SMALL LETTER O WITH STROKE". Its groups are the case,
// the style, the letter, and what is added to the letter.
var byName = regexp.MustCompile(
	`\bLATIN (CAPITAL |SMALL )?LETTER (SMALL CAPITAL |DOTLESS |INSULAR |SCRIPT )?([A-Z])( WITH .+)?$`)

// named folds Latin letters that have no decomposition but whose Unicode name contains
// the letter: with a stroke, hook or tail, small capitals, letters in a filled circle or
// square. The names of regional indicators, which form flags, do not contain "Latin".
func (b *builder) named(r rune) (rune, bool) {
	c := b.chars[r]
	if c == nil || r < 0x80 || !b.letter(r) && c.gc != "So" {
		return 0, false
	}

	m := byName.FindStringSubmatch(c.name)
	if m == nil || strings.Contains(m[4], "LETTER") {
		return 0, false // no Latin letter in the name, or one character for two letters, such as ǅ
	}

	to := rune(m[3][0])
	if m[1] == "SMALL " && m[2] != "SMALL CAPITAL " {
		to += 'a' - 'A'
	}
	return to, true
}

// lowered applies simple case folding.
func (b *builder) lowered(r rune) (rune, bool) {
	l, ok := b.lower[r]
	return l, ok
}

// hiragana folds katakana to hiragana.
func hiragana(r rune) (rune, bool) {
	if r >= 0x30A1 && r <= 0x30F6 || r == 0x30FD || r == 0x30FE {
		return r - 0x60, true
	}
	return 0, false
}
