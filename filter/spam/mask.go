package spam

import (
	"bytes"
	"math"
	"unicode"
	"unicode/utf8"

	"github.com/barrage-im/barrage/filter"
	"github.com/barrage-im/barrage/protocol"
)

// Mask applies the rules whose action is "mask" to a text. hit is what Checker.Check returned. The result
// is not longer than the text, and empty only if the text is. It may be the text itself.
func (r *Rules) Mask(text []byte, hit Hit) []byte {
	if r == nil || len(text) == 0 {
		return text
	}
	if hit.Action == filter.Mask && (hit.Rule == protocol.RuleRepeats || hit.Rule == protocol.RuleCrowd) {
		return appendStars(nil, text)
	}

	var s shape
	s.measure(text)
	var limits [len(kinds)]int
	for k := range limits {
		limits[k] = math.MaxInt
	}

	// Replace links with asterisks right away. For the other rules that the text breaks, collect the lowest limit of each kind.
	for i := range r.list {
		switch u := &r.list[i]; {
		case u.action != filter.Mask:
		case u.kind == links && u.excessLink(text) != nil:
			text = starLinks(text, u.allow)
		case s.breaks(u):
			limits[u.kind] = min(limits[u.kind], u.limit)
		}
	}

	text = trimExcess(text, &limits)
	if len(bytes.TrimSpace(text)) == 0 {
		return []byte("*")
	}
	return text
}

func appendStars(dst, text []byte) []byte {
	return append(dst, bytes.Repeat([]byte("*"), utf8.RuneCount(text))...)
}

func starLinks(text []byte, allow []string) []byte {
	var out []byte
	at := 0
	for l := nextLink(text, 0, allow); l.found(); l = nextLink(text, l.end, allow) {
		if !l.allowed {
			out = append(out, text[at:l.start]...)
			out = appendStars(out, text[l.start:l.end])
			at = l.end
		}
	}
	return append(out, text[at:]...)
}

// trimExcess leaves out what is above the limits. A rule that the text does not break has the limit math.MaxInt.
func trimExcess(text []byte, limits *[len(kinds)]int) []byte {
	t := classes()
	out := make([]byte, 0, len(text))
	var s shape
	dropped := false // the last character that takes space was left out
	lastStart := 0   // where that character begins in out
	for len(text) > 0 {
		r, size := utf8.DecodeRune(text)
		char := text[:size]
		c := t.of(r)
		before := s
		text = text[size:]
		s.add(r, c)

		switch {
		case c == classHidden || c == classMark:
			excessHidden := s.hidden != before.hidden && limits[invisible] != math.MaxInt
			if !dropped && s.marksOnBase <= limits[marks] && !excessHidden {
				out = append(out, char...)
			}
			continue
		case c == classEmoji && s.emoji > limits[emoji]:
			dropped = true
			continue
		case s.inMention && s.mentions > limits[mentions]:
			dropped = true
			if s.mentions > before.mentions {
				out = out[:lastStart] // the @
			}
			continue
		case c == classBreak && s.lineBreaks >= limits[lines]:
			char, c = []byte(" "), classSpace
			dropped = true
		case c == classCapital && limits[capitals] != math.MaxInt && utf8.RuneLen(unicode.ToLower(r)) <= size:
			// The size check keeps the result from growing: a few letters take more bytes in lower case.
			char = utf8.AppendRune(nil, unicode.ToLower(r))
		}

		// Do not leave two spaces where something was removed.
		if dropped && c == classSpace && bytes.HasSuffix(out, []byte(" ")) {
			continue
		}
		dropped = false
		lastStart = len(out)
		out = append(out, char...)
	}
	return out
}
