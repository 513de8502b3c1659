package protocol

import (
	"unicode"

	"golang.org/x/text/unicode/rangetable"
)

// nameCharacters are the characters that names, tags and a room's words are checked against: those of Unicode 15.0.
//
// Go's own tables grow with its releases. But replicas check these values while they apply the log, so a replica that
// knows more characters would accept a command that the others refuse, and their states would diverge. A later version
// of Unicode therefore needs a new level of the cluster.
var nameCharacters = rangetable.Assigned("15.0.0")

func isNameLetterOrDigit(r rune) bool {
	return (unicode.IsLetter(r) || unicode.IsDigit(r)) && unicode.Is(nameCharacters, r)
}

func isNameMark(r rune) bool {
	return unicode.IsMark(r) && unicode.Is(nameCharacters, r)
}

// isVisibleInWord reports whether r is a letter, a number or a symbol such as an emoji.
func isVisibleInWord(r rune) bool {
	return (unicode.IsLetter(r) || unicode.IsNumber(r) || unicode.Is(unicode.So, r)) && unicode.Is(nameCharacters, r)
}
