package protocol

import (
	"strconv"
	"unicode/utf8"
)

// maxMembers bounds the members of one JSON object: twice as many as the largest message
// has.
const maxMembers = 32

// The ranges of UTF-16 surrogates.
const (
	minHighSurrogate = 0xd800
	maxHighSurrogate = 0xdbff
	minLowSurrogate  = 0xdc00
	maxLowSurrogate  = 0xdfff
)

// checkJSON checks that all JSON parsers read a frame in the same way. It must be one
// object in UTF-8, without byte order mark, nested to maxDepth at most, without repeated
// members or escapes in member names. Integers must have no fraction or exponent and be
// no larger than MaxSeq, and strings must have no escaped lone surrogate. An error is
// Malformed. wellFormed reports that at most the last two rules are broken, so that every parser
// finds the same members in the frame.
func checkJSON(frame []byte) (wellFormed bool, err error) {
	if !utf8.Valid(frame) {
		return false, Errorf(Malformed, "a JSON frame must be valid UTF-8")
	}

	c := jsonChecker{in: frame}
	c.skipSpace()
	if c.peek() != '{' {
		return false, Errorf(Malformed, "a JSON frame must be one object")
	}
	c.value(0)
	c.skipSpace()
	if c.err == "" && c.at < len(c.in) {
		c.err = "a JSON frame must be one object on a line of its own"
	}

	switch {
	case c.err != "":
		return false, Errorf(Malformed, "%s (at byte %d)", c.err, c.at)
	case c.flaw != "":
		return true, Errorf(Malformed, "%s (at byte %d)", c.flaw, c.flawAt)
	}
	return true, nil
}

type jsonChecker struct {
	in  []byte
	at  int
	err string // the first error; parsing stops there

	flaw   string // the first value that is valid JSON but not allowed in the protocol
	flawAt int
}

func (c *jsonChecker) peek() byte {
	if c.at < len(c.in) {
		return c.in[c.at]
	}
	return 0
}

func (c *jsonChecker) skipSpace() {
	for c.at < len(c.in) {
		switch c.in[c.at] {
		case ' ', '\t', '\r', '\n':
			c.at++
		default:
			return
		}
	}
}

// take skips b if it is next, and reports whether it was.
func (c *jsonChecker) take(b byte) bool {
	if c.err != "" || c.peek() != b || c.at == len(c.in) {
		return false
	}
	c.at++
	return true
}

func (c *jsonChecker) fail(err string) {
	if c.err == "" {
		c.err = err
	}
}

// noteFlaw records a value that is valid JSON but not allowed. Parsing continues.
func (c *jsonChecker) noteFlaw(flaw string) {
	if c.flaw == "" {
		c.flaw = flaw
		c.flawAt = c.at
	}
}

func (c *jsonChecker) value(depth int) {
	if depth > maxDepth {
		c.fail("the JSON is nested too deeply")
		return
	}
	switch b := c.peek(); {
	case b == '{':
		c.object(depth)
	case b == '[':
		c.array(depth)
	case b == '"':
		c.str()
	case b == '-' || b >= '0' && b <= '9':
		c.number()
	default:
		c.literal()
	}
}

func (c *jsonChecker) object(depth int) {
	c.at++
	var nameBuffer [8][]byte
	names := nameBuffer[:0]
	c.skipSpace()
	if c.take('}') {
		return
	}

	for c.err == "" {
		c.skipSpace()
		if c.peek() != '"' {
			c.fail("a field name must be a string")
			return
		}
		name, escaped := c.str()
		if escaped {
			c.fail("a field name must not contain escapes")
		}
		if len(names) == maxMembers {
			c.fail("too many fields in one object")
		}
		for _, other := range names {
			if string(other) == string(name) {
				c.fail("a field must not appear twice")
			}
		}
		names = append(names, name)

		c.skipSpace()
		if !c.take(':') {
			c.fail("a colon must follow a field name")
			return
		}
		c.skipSpace()
		c.value(depth + 1)

		c.skipSpace()
		if c.take('}') {
			return
		}
		if !c.take(',') {
			c.fail("JSON syntax")
		}
	}
}

func (c *jsonChecker) array(depth int) {
	c.at++
	c.skipSpace()
	if c.take(']') {
		return
	}

	for c.err == "" {
		c.skipSpace()
		c.value(depth + 1)
		c.skipSpace()
		if c.take(']') {
			return
		}
		if !c.take(',') {
			c.fail("JSON syntax")
		}
	}
}

// str skips a string and returns the text between its quotes.
func (c *jsonChecker) str() (raw []byte, escaped bool) {
	c.at++
	start := c.at
	for c.at < len(c.in) {
		switch b := c.in[c.at]; {
		case b == '"':
			c.at++
			return c.in[start : c.at-1], escaped
		case b < ' ':
			c.fail("a string must not contain control characters")
			return nil, escaped
		case b == '\\':
			escaped = true
			if !c.escape() {
				c.fail("a string contains an invalid escape")
				return nil, escaped
			}
		default:
			c.at++
		}
	}
	c.fail("a string is not closed")
	return nil, escaped
}

// escape skips an escape such as \n or \ud83d\ude00, and reports whether its syntax is valid.
func (c *jsonChecker) escape() bool {
	if c.at+1 >= len(c.in) {
		return false
	}
	switch c.in[c.at+1] {
	case '"', '\\', '/', 'b', 'f', 'n', 'r', 't':
		c.at += 2
		return true
	case 'u':
	default:
		return false
	}

	r, ok := c.readCodeUnit()
	if !ok || r < minHighSurrogate || r > maxLowSurrogate {
		return ok
	}

	// A surrogate must be a high one that is followed by a low one.
	afterFirstUnit := c.at
	if low, ok := c.readCodeUnit(); r > maxHighSurrogate || !ok || low < minLowSurrogate || low > maxLowSurrogate {
		c.at = afterFirstUnit
		c.noteFlaw("an escape is half of a surrogate pair; cut texts between whole characters")
	}
	return true
}

// readCodeUnit reads \uXXXX.
func (c *jsonChecker) readCodeUnit() (uint64, bool) {
	if c.at+6 > len(c.in) || c.in[c.at] != '\\' || c.in[c.at+1] != 'u' {
		return 0, false
	}
	r, err := strconv.ParseUint(string(c.in[c.at+2:c.at+6]), 16, 32)
	c.at += 6
	return r, err == nil
}

func (c *jsonChecker) number() {
	negative := c.take('-')
	digits := c.digits()
	if len(digits) == 0 || len(digits) > 1 && digits[0] == '0' {
		c.fail("a number must be a plain integer")
		return
	}

	v, err := strconv.ParseUint(string(digits), 10, 64)
	switch next := c.peek(); {
	case next == '.' || next == 'e' || next == 'E':
		c.noteFlaw("a number must have no fraction and no exponent")
		c.fraction()
	case negative && v == 0:
		c.noteFlaw("a number must be a plain integer")
	case err != nil || v > MaxSeq:
		c.noteFlaw("a number must not be larger than 2^53-1")
	}
}

// digits skips digits and returns them.
func (c *jsonChecker) digits() []byte {
	start := c.at
	for c.at < len(c.in) && c.in[c.at] >= '0' && c.in[c.at] <= '9' {
		c.at++
	}
	return c.in[start:c.at]
}

// fraction skips the fraction and exponent of a number.
func (c *jsonChecker) fraction() {
	if c.take('.') && len(c.digits()) == 0 {
		c.fail("JSON syntax")
	}
	if !c.take('e') && !c.take('E') {
		return
	}
	if !c.take('+') {
		c.take('-')
	}
	if len(c.digits()) == 0 {
		c.fail("JSON syntax")
	}
}

func (c *jsonChecker) literal() {
	for _, word := range [...]string{"true", "false", "null"} {
		if len(c.in)-c.at >= len(word) && string(c.in[c.at:c.at+len(word)]) == word {
			c.at += len(word)
			return
		}
	}
	c.fail("JSON syntax")
}
