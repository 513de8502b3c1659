package main

import (
	"slices"
	"strings"
)

// groups are the letters, digits and symbols of leetspeak that share a coarse class; the
// first class is 1. Package fold decides which of them may stand for which.
var groups = []string{"o0", "il1|!", "e3", "a4@", "s5$", "t7", "b8", "g9"}

// leetSymbol reports whether r is a leetspeak symbol, in any width.
func (b *builder) leetSymbol(r rune) (rune, bool) {
	if d := b.decompose(nil, r); len(d) == 1 && strings.ContainsRune("@$!|", d[0]) {
		return d[0], true
	}
	return 0, false
}

// group returns the class of a leetspeak rune, or 0.
func group(r rune) int {
	return 1 + slices.IndexFunc(groups, func(g string) bool { return strings.ContainsRune(g, r) })
}
