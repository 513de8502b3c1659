package spam

import "unicode/utf8"

// A shape is what the rules need to know about a text. One pass over the text finds all of it.
type shape struct {
	letters, capitals int
	emoji, mentions   int
	lineBreaks        int
	hidden            int  // invisible characters that no script or emoji needs
	maxMarks          int  // the most combining marks on one character
	visible           bool // the text has a letter, digit, symbol or emoji
	mayLink           bool // the text has "//" or a dot before a word, so it must be searched for links

	// fingerprint is equal for texts that differ only in case, look-alike letters, spacing, symbols or a final number.
	// The final number does count in a very short text of the sort that crowds type together, such as "!guess 7".
	fingerprint uint64

	// The remaining fields are the state of the scan, carried from one character to the next.
	base           rune // the last character that takes space
	marksOnBase    int  // marks on base
	trailingHidden int  // invisible characters since base, or since its last mark
	emojiParts     int  // visible code points so far in the emoji that ends with base
	joined         bool // a joiner has followed base
	inMention      bool // base is in a mention
	afterDotOrAt   bool // base is a dot, or an @ that may begin a mention
}

// maxEmojiParts is the length of the longest emoji: a kiss of two people with skin tones.
const maxEmojiParts = 6

// mix returns the hash h with the value v added to it.
func mix(h, v uint64) uint64 { return ((h<<5 | h>>59) ^ v) * 0x9e3779b97f4a7c15 }

// addToWord records a letter or a digit as the new base, and notes whether it begins a mention or may be part of a link.
func (s *shape) addToWord(r rune, c class) {
	if s.afterDotOrAt {
		s.beginWordAfterDotOrAt(c)
	}
	s.base = r
	s.marksOnBase, s.trailingHidden = 0, 0
}

// beginWordAfterDotOrAt looks at the first letter or digit after an @ or a dot.
func (s *shape) beginWordAfterDotOrAt(c class) {
	switch {
	case isDot(s.base):
		// A dot before a word may belong to a host name, unless the word begins with an ideograph.
		s.mayLink = s.mayLink || c != classIdeograph
	case s.base == '@' || s.base == '＠':
		s.mentions++
		s.inMention = true
	}
	s.afterDotOrAt = false
}

// add updates the counts and the state for one character. Counting letters and capitals is left to the caller.
func (s *shape) add(r rune, c class) {
	switch c {
	case classLetter, classCapital, classIdeograph, classDigit, classVowel:
		s.addToWord(r, c)
		return
	case classMark:
		s.marksOnBase++
		s.maxMarks = max(s.maxMarks, s.marksOnBase)
		s.trailingHidden = 0
		return
	case classHidden:
		s.trailingHidden++
		s.joined = r == joiner
		if !s.needs(r) {
			s.hidden++
		}
		return
	case classBreak:
		// CR LF counts as one line break.
		if r != '\n' || s.base != '\r' {
			s.lineBreaks++
		}
	case classEmoji:
		if s.continuesEmoji(r) {
			s.emojiParts++
		} else {
			s.emoji++
			s.emojiParts = 1
		}
	case classSymbol:
		s.mayLink = s.mayLink || (r == '/' || r == '／') && s.base == r
	case classSpace:
	}

	// An @ after a letter or digit is taken for an e-mail address, unless it follows another mention, as in "@a@b".
	beginsMention := (r == '@' || r == '＠') && (s.inMention || !isAlphanumeric(s.base))
	s.afterDotOrAt = c == classSymbol && (isDot(r) || beginsMention)
	s.inMention = s.inMention && r == '_'
	s.setBase(r)
}

// setBase records a character that takes space, and forgets what was attached to the previous one.
func (s *shape) setBase(r rune) {
	s.base = r
	s.marksOnBase = 0
	s.trailingHidden = 0
	s.joined = false
}

// isAlphanumeric reports whether r is an ASCII letter or digit. Setting bit 0x20 converts a letter to lower case.
func isAlphanumeric(r rune) bool { return r >= '0' && r <= '9' || r|0x20 >= 'a' && r|0x20 <= 'z' }

// continuesEmoji reports whether r extends the previous emoji: as the second letter of a flag, as a skin tone, or after
// a zero-width joiner.
func (s *shape) continuesEmoji(r rune) bool {
	if isFlagLetter(r) {
		return isFlagLetter(s.base) && s.emojiParts == 1
	}
	return (s.joined || isSkinTone(r) && !isSkinTone(s.base)) && s.emojiParts < maxEmojiParts && classes().of(s.base) == classEmoji
}

// needs reports whether the invisible character r is a usual part of writing at this place.
func (s *shape) needs(r rune) bool {
	switch c := classes().of(s.base); {
	case isTag(r):
		// Tags spell the region of a flag such as Scotland's.
		return s.base == blackFlag && s.trailingHidden <= 7
	case isSelector(r):
		// One variation selector may choose the form of a visible character other than an ASCII letter.
		return s.trailingHidden == 1 && c != classSpace && c != classHidden && (s.base >= utf8.RuneSelf || c == classDigit || c == classSymbol)
	case c == classEmoji:
		// A joiner combines two emoji, and may come after a variation selector.
		return r == joiner && s.trailingHidden <= 2
	case r >= 0x200b && r <= 0x200f, r == 0x61c, r >= 0x180b && r <= 0x180f:
		// Joiners, word breaks and direction marks, in the scripts from Hebrew to Mongolian.
		return s.trailingHidden == 1 && s.base >= 0x590 && s.base < 0x1b00
	}
	return false
}

// isPlain reports whether the text has nothing that a rule counts, except capitals up to a limit.
func (s *shape) isPlain(capitals int) bool {
	return s.visible && !s.mayLink && s.capitals <= capitals && s.emoji|s.mentions|s.lineBreaks|s.hidden|s.maxMarks == 0
}

// breaks reports whether the text breaks a rule that only counts characters.
func (s *shape) breaks(u *rule) bool {
	switch u.kind {
	case invisible:
		return s.hidden > u.limit || !s.visible
	case marks:
		return s.maxMarks > u.limit
	case lines:
		return s.lineBreaks >= u.limit // n line breaks make n+1 lines
	case mentions:
		return s.mentions > u.limit
	case emoji:
		return s.emoji > u.limit
	case capitals: // at least 70 % must be capitals too, since a long text may have many names in it
		return s.capitals > u.limit && s.capitals*10 >= s.letters*7
	default:
		return false
	}
}
