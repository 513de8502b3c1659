package protocol

import (
	"strings"
	"unicode"
	"unicode/utf8"
)

// CleanName makes a valid display name from the name in a user directory. It never fails,
// because users cannot change what their directory says. White space of any kind becomes
// single spaces between words, unprintable characters are removed, and a name that is too
// long is truncated after the last whole character that fits into MaxName. Joiners and
// non-joiners stay inside words, where scripts and emoji need them, and so do the tags of
// flags.
func CleanName(name string) string {
	c := cleaner{out: make([]byte, 0, min(len(name), MaxName))}
	for len(name) > 0 && !c.full {
		r, size := utf8.DecodeRuneInString(name)
		if r == blackFlag {
			size += flagTags(name[size:])
		}
		c.take(r, name[:size])
		name = name[size:]
	}
	return string(c.out)
}

const (
	zeroWidthNonJoiner = '\u200c' // separates letters that would otherwise be joined, as in Persian
	blackFlag          = '\U0001f3f4'
	cancelTag          = '\U000e007f'
	maxFlagTags        = 6 // a country and its subdivision, such as gbeng
)

// flagTags returns how many bytes after a black flag turn it into another flag, such as
// that of England, or 0 if they do not.
func flagTags(s string) int {
	tags := 0
	for i, r := range s {
		isTagDigit := r >= '\U000e0030' && r <= '\U000e0039'
		isTagLetter := r >= '\U000e0061' && r <= '\U000e007a'
		switch {
		case r == cancelTag && tags > 0:
			return i + utf8.RuneLen(r)
		case tags < maxFlagTags && (isTagDigit || isTagLetter):
			tags++
		default:
			return 0
		}
	}
	return 0
}

// A cleaner builds a name, one code point at a time.
type cleaner struct {
	out            []byte
	characterStart int    // start of the last visible character in out
	pendingSpace   bool   // white space has followed it
	pendingJoiner  string // a joiner has followed it; kept only between two characters
	marks          int    // combining marks in a row
	halfFlag       bool   // the last code point is the first half of a flag
	full           bool
}

// take appends the code point r, whose bytes are text. Spaces and joiners wait for the next visible character.
func (c *cleaner) take(r rune, text string) {
	switch {
	case unicode.IsSpace(r):
		c.pendingSpace = len(c.out) > 0
		c.pendingJoiner = ""
		return
	case r == zeroWidthJoiner || r == zeroWidthNonJoiner:
		if len(c.out) > 0 && !c.pendingSpace {
			c.pendingJoiner = text
		}
		return
	case !unicode.IsPrint(r) || r == utf8.RuneError: // RuneError replaces text that was already lost
		return
	}

	c.marks = countMarks(c.marks, r)
	if c.marks > maxMarks {
		return
	}

	startsCharacter := c.beginsCharacter(r)
	if c.pendingSpace {
		text = " " + text
	} else {
		text = c.pendingJoiner + text
	}

	if len(c.out)+len(text) > MaxName {
		// Do not leave a part of a character at the end.
		if !startsCharacter && c.characterStart > 0 {
			c.out = []byte(strings.TrimSuffix(string(c.out[:c.characterStart]), " "))
		}
		c.full = true
		return
	}

	if startsCharacter {
		c.characterStart = len(c.out)
	}
	c.out = append(c.out, text...)
	c.pendingSpace = false
	c.pendingJoiner = ""
}

// beginsCharacter reports whether people see r as a new character and not as a part of the
// previous one. This approximates the grapheme clusters of Unicode (UAX #29).
func (c *cleaner) beginsCharacter(r rune) bool {
	// A country's flag is a pair of regional indicators.
	isIndicator := r >= '\U0001f1e6' && r <= '\U0001f1ff'
	followsFirstHalf := c.halfFlag && !c.pendingSpace
	c.halfFlag = isIndicator && !followsFirstHalf

	switch {
	case c.pendingSpace:
		return true
	case isIndicator:
		return !followsFirstHalf
	case r >= '\U0001f3fb' && r <= '\U0001f3ff': // skin tones
		return false
	}
	return c.marks == 0 && c.pendingJoiner != string(zeroWidthJoiner)
}
