package filter

import (
	"encoding/binary"
	"math/bits"
	"unicode/utf8"
)

// A scanner reads a text once, one window of letters at a time. It folds the letters of a
// window, then runs the prefilter on them. It lives on the caller's stack.
type scanner struct {
	e    *engine
	text []byte
	bmp  *[1 << 16]uint16 // the class of each rune up to U+FFFF: either e.plain or e.leet
	at   int              // next byte to fold
	n    int              // letters in the window
	end  bool             // this window is the last one
	seen uint64           // rare characters in the text so far; see the bits below

	state  uint64 // state of the prefilter
	starts uint64 // bit i: a sequence may begin at letter i of the window

	// Classes of the letters and their byte offsets in the text. The first ones are from
	// the previous window.
	class [window]uint16
	place [window]int32
}

const (
	// window is the number of letters in a window: one for each bit of starts. Most
	// messages have fewer.
	window = 64
	// carried is how many letters are copied from the previous window: enough for the
	// words about which the prefilter has not decided yet.
	carried = 8
)

// symbol takes the place of a class for a skipped symbol that may stand for a letter.
const symbol = 1<<16 - 1

// Bits of scanner.seen. They show which rare characters a text may have, so that only
// such texts are searched for them. Bits 0 to 15 have no meaning.
const (
	seenLeet   = 1 << 16 // a symbol that may stand for a letter was skipped
	seenSharpS = 1 << 17 // ß
	seenGreek  = 1 << 18 // the first byte of the capitals that indexGreekCapital finds
	// Bits 32 to 47 are for the first bytes (E0 to EF) of three-byte characters.
	seenE1 = 1 << (0xE1 & 63)
	seenE3 = 1 << (0xE3 & 63)
	seenEF = 1 << (0xEF & 63)
)

// begin puts the scanner at the beginning of a text.
func (s *scanner) begin(e *engine, text []byte, bmp *[1 << 16]uint16) {
	s.e = e
	s.text = text
	s.bmp = bmp

	s.at = 0
	s.n = carried
	s.end = false
	s.seen = 0
	s.state = 0
	clear(s.class[:carried])
}

// next reads the next window. It returns false at the end of the text.
func (s *scanner) next() bool {
	if s.end {
		return false
	}

	if s.n > carried {
		copy(s.class[:carried], s.class[s.n-carried:s.n])
		copy(s.place[:carried], s.place[s.n-carried:s.n])
	}
	s.fold()

	n := s.n
	if s.at >= len(s.text) && n+places-1 <= window {
		// Class 0 after the end matches no letter. It lets the automaton decide about the
		// last letters of the text.
		for range places - 1 {
			s.class[n] = 0
			n++
		}
		s.end = true
	}

	starts, state := s.e.filter.run(s.class[carried:n], s.class[carried-1], s.state)
	s.starts = bits.Reverse64(starts) >> (window - 1 - (n - reach)) // in the result of run, bit 0 is letter n-reach
	s.state = state
	if s.starts != 0 {
		s.e.filterStarts(s)
	}

	// The prefilter works on pairs, so it does not know the sequences of one class.
	if s.e.singleClasses != nil {
		for i := carried; i < s.n; i++ {
			c := s.class[i]
			s.starts |= s.e.singleClasses[c>>6] >> (c & 63) & 1 << i
		}
	}
	return true
}

// fold folds the next letters of the text; equal neighbours count once. The inner loop
// computes whether a letter counts instead of branching on it, because the processor
// cannot predict that in chat text. A letter that does not count is overwritten by the
// next one.
//
// For example, "B-aad" gives the classes of b, a and d, at the offsets 0, 2 and 4.
func (s *scanner) fold() {
	text := s.text
	bmp := s.bmp
	class, place := &s.class, &s.place
	at := s.at
	n := carried
	prev := uint32(class[carried-1])
	seen := s.seen
	ascii := s.e.ascii
	if bmp != s.e.plain {
		ascii = s.e.asciiLeet
	}

	for n < window && at < len(text) {
		// The fast loop reads characters of one or three bytes, while it can load four bytes at once.
		for n < window && at < len(text)-3 {
			w := binary.LittleEndian.Uint32(text[at:])
			var c uint32
			size := 1
			if w&0x80 == 0 {
				// The table has the class in its low 16 bits, and seenLeet above them.
				c = ascii[w&0x7f]
				seen |= uint64(c)
				c &= 0xffff
			} else if threeBytes(w) {
				c = uint32(bmp[threeByteRune(w)])
				seen |= 1 << (w & 63)
				size = 3
			} else {
				break // two or four bytes long, or invalid UTF-8
			}

			class[n&(window-1)], place[n&(window-1)] = uint16(c), int32(at)
			if c == 0 {
				c = prev
			}
			n += int(((c ^ prev) + 0xffff) >> 16) // 1 if c differs from prev, else 0
			prev = c
			at += size
		}
		if n == window || at >= len(text) {
			break
		}

		// Read one character of another size, or one of the last in the text.
		k, size := uint16(0), 1
		if w := peekThreeBytes(text, at); w&0x80 == 0 {
			seen |= uint64(ascii[w&0x7f])
			k = uint16(ascii[w&0x7f])
		} else if threeBytes(w) {
			k, size = bmp[threeByteRune(w)], 3
			seen |= 1 << (w & 63)
		} else {
			k, size = s.e.rawClass(text, at, bmp)
			switch {
			case w&0xffff == sharpS:
				seen |= seenSharpS
				text = text[:at+2] // end the window here: the text probably has to be composed and scanned again
			case w&0xff == greekLead:
				seen |= seenGreek
			}
		}

		if c := uint32(k); c != 0 && c != prev {
			class[n&(window-1)], place[n&(window-1)] = k, int32(at)
			prev = c
			n++
		}
		at += size
	}

	s.at = at
	s.n = n
	s.seen = seen
}

// threeBytes reports whether w begins with a rune of three bytes that is not encoded longer
// than necessary. The lowest byte of w is the first one. Surrogates also pass, but they
// have no class.
func threeBytes(w uint32) bool { return w&0xc0c0f0 == 0x8080e0 && w&0x200f != 0 }

func threeByteRune(w uint32) uint16 { return uint16(w<<12 | w>>2&0xfc0 | w>>16&0x3f) }

// peekThreeBytes returns the next bytes of a text (up to three), padded with zeros. The first one is the lowest.
func peekThreeBytes(text []byte, at int) uint32 {
	switch rest := text[at:]; len(rest) {
	case 1:
		return uint32(rest[0])
	case 2:
		return uint32(rest[0]) | uint32(rest[1])<<8
	default:
		return uint32(rest[0]) | uint32(rest[1])<<8 | uint32(rest[2])<<16
	}
}

// hasLeetSymbol reports whether a text has a symbol that may stand for a letter: one that is
// followed by an ASCII letter or digit or by another such symbol. $ and @ are not
// punctuation, so they also count if they come after such a character.
func hasLeetSymbol(text []byte, bmp *[1 << 16]uint16) bool {
	letter := func(at int) bool { return at < len(text) && text[at] < utf8.RuneSelf && bmp[text[at]] != 0 }
	for at, b := range text {
		if b >= utf8.RuneSelf || bmp[b] != symbol {
			continue
		}
		if letter(at+1) || (b == '$' || b == '@') && at > 0 && letter(at-1) {
			return true
		}
	}
	return false
}
