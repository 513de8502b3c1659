package main

import "strings"

// resembling are the scripts whose letters people use in place of Latin ones. Other
// scripts are missing because their own readers would get false matches: Arabic (ا is not
// l), Hebrew, Thai, the scripts of India, and above all Han.
var resembling = map[string]bool{
	"Latin": true, "Greek": true, "Cyrillic": true, "Armenian": true, "Cherokee": true, "Coptic": true, "Common": true,
	"Lisu": true, "Deseret": true, "Osage": true, "Warang_Citi": true, "Canadian_Aboriginal": true, "Elbasan": true,
	"Old_Italic": true, "Lycian": true, "Lydian": true, "Carian": true, "Gothic": true, "Glagolitic": true,
}

// notAlike are the look-alikes of UTS #39 that we do not use.
var notAlike = map[rune]bool{
	'σ': true, // UTS #39 maps it to ο, but Greek readers distinguish them
}

// alsoAlike are look-alikes that we add. UTS #39 maps η and ɵ to n and o with a mark, and
// the palochka, a stroke without a dot, to i.
var alsoAlike = map[rune]rune{'η': 'n', 'ɵ': 'o', 'ӏ': 'l'}

// arabic are letters that differ between the keyboards of several languages but look the
// same in a word: kaf, yeh and heh.
var arabic = map[rune]rune{
	'ک': 'ك', 'ڪ': 'ك',
	'ی': 'ي', 'ى': 'ي', 'ې': 'ي',
	'ہ': 'ه', 'ھ': 'ه', 'ە': 'ه',
}

// lookAlike folds the confusable letters of UTS #39 that lead to one ASCII letter. A
// letter without a look-alike gets the one of its capital, so that case never matters: в
// does not look like b, but В looks like B. Digits and symbols have no look-alikes.
func (b *builder) lookAlike(r rune) (rune, bool) {
	if r < 0x80 || !b.letter(r) {
		return 0, false
	}
	if to, ok := arabic[r]; ok {
		return to, true
	}

	if to, ok := b.prototype(r, 0); ok {
		return to, true
	}
	for _, u := range b.upper[r] {
		if to, ok := b.prototype(u, 0); ok {
			return to, true
		}
	}
	return 0, false
}

// prototype follows the confusables to an ASCII letter, in lower case.
func (b *builder) prototype(r rune, depth int) (rune, bool) {
	if notAlike[r] || !b.letter(r) || !resembling[b.script[r]] || depth > maxSteps {
		return 0, false
	}

	to, ok := b.confusable[r]
	if also, has := alsoAlike[r]; has {
		to, ok = also, true
	}
	if !ok || to == r {
		return 0, false
	}

	if low, ok := asciiLetter(to); ok {
		return low, true
	}
	if to < 0x80 {
		return 0, false
	}

	if c := b.chars[to]; c != nil && !strings.Contains(c.name, " WITH ") {
		// A small capital. With a bar or hook it does not look like the letter any more:
		// UTS #39 maps ε to ꞓ, but ε does not look like c.
		if next, ok := b.named(to); ok {
			return asciiLetter(next)
		}
	}
	return b.prototype(to, depth+1)
}

func asciiLetter(r rune) (rune, bool) {
	if r >= 'A' && r <= 'Z' {
		r += 'a' - 'A'
	}
	return r, r >= 'a' && r <= 'z'
}
