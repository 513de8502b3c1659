package filter

import (
	"unicode/utf8"

	"github.com/barrage-im/barrage/filter/fold"
)

// The engine finds a word by its classes, and ignores repeats and symbols. This file decides
// whether the text really spells the word. Take the word "kill" and the text "kk-1ll":
//
//	class runs of the text    kk    1ll      i, l and 1 share a class; "-" is a gap
//	letter runs of the word   k     i, ll
//
// Each class run of the text must split into the word's letter runs of that class: here "1"
// stands for i, and "ll" for ll. The gaps must be short. Class runs in the middle must match
// completely. The first and the last one may have spare letters, so findEnds tries where the
// match begins and ends in them.

const (
	// maxInvisible is how many characters without width may be between two letters of a
	// word. More of them make the text unreadable, so they hide no word.
	maxInvisible = 32
	// maxRun is how many letters of one class run are checked one by one. In a longer
	// run, the first ones decide for all.
	maxRun = 24
)

// letter is one letter of a class run in a text.
type letter struct {
	r       rune
	at, end int32
	gap     gapContent
}

// gapContent counts the skipped characters between two letters.
type gapContent struct {
	symbols, invisible int16 // symbols: spaces included
	space              bool
}

// classRun is letters of one class in a row, in a text.
type classRun struct {
	letters [maxRun]letter
	n       int
	end     int32 // after the last letter, even if letters does not have it
}

// reader reads a text one class run at a time.
type reader struct {
	e        *engine
	text     []byte
	bmp      *[1 << 16]uint16 // the class of each rune up to U+FFFF; class 0 is skipped
	at       int
	gap      gapContent // skipped since the last letter
	gapStart int32      // end of the letter before the gap
}

// read reads the letters of class c. It stops at another class, or at a gap that is too
// long for a word. In the first class run of a match it continues after such a gap,
// because the match may begin there.
func (rd *reader) read(c uint16, out *classRun, first bool) {
	out.n = 0
	for rd.at < len(rd.text) {
		class, size := rd.e.classOf(rd.text, rd.at, rd.bmp)
		if class == 0 {
			rd.skip(size)
			continue
		}
		if class != c {
			return
		}

		if out.n > 0 && !rd.gap.canCross(0) {
			if !first {
				return
			}
			out.n = 0
		}

		// Of a long first class run, keep the letters that are nearest to the rest of the word.
		if out.n == maxRun && first {
			copy(out.letters[:], out.letters[1:])
			out.n--
		}

		end := int32(rd.at + size)
		if out.n < maxRun {
			r, _ := utf8.DecodeRune(rd.text[rd.at:])
			out.letters[out.n] = letter{r: r, at: int32(rd.at), end: end, gap: rd.gap}
			out.n++
		}
		out.end = end
		rd.gapStart = end
		rd.at = int(end)
		rd.gap = gapContent{}
	}
}

// fill reads more letters of a class run whose end is known.
func (rd *reader) fill(out *classRun) {
	for out.n < maxRun && rd.at < int(out.end) {
		class, size := rd.e.classOf(rd.text, rd.at, rd.bmp)
		if class == 0 {
			rd.skip(size)
			continue
		}

		r, _ := utf8.DecodeRune(rd.text[rd.at:])
		out.letters[out.n] = letter{r: r, at: int32(rd.at), end: int32(rd.at + size), gap: rd.gap}
		out.n++
		rd.at += size
		rd.gap = gapContent{}
	}
}

// skip adds the next character, of size bytes, to the current gap.
// The counts stop growing above what any word allows, so that they cannot overflow.
func (rd *reader) skip(size int) {
	r, _ := utf8.DecodeRune(rd.text[rd.at:])
	switch fold.KindOf(r) {
	case fold.Invisible:
		rd.gap.invisible = min(rd.gap.invisible+1, maxInvisible+1)
	case fold.Space:
		rd.gap.space = true
		rd.gap.symbols = min(rd.gap.symbols+1, 1<<10)
	default:
		rd.gap.symbols = min(rd.gap.symbols+1, 1<<10)
	}
	rd.at += size
}

// canCross reports whether a word may continue after the gap. listedSymbols is the number of
// symbols that the listed word itself has there.
func (g gapContent) canCross(listedSymbols int) bool {
	return int(g.symbols) <= MaxGap+listedSymbols && g.invisible <= maxInvisible
}

// spacing counts the gaps with and without a space between letters of alphabetic scripts.
type spacing struct{ with, without int }

func (s *spacing) add(g gapContent) {
	if g.space {
		s.with++
	} else {
		s.without++
	}
}

// match is the state of verifying one pattern at one place.
type match struct {
	e           *engine
	p           pattern
	entry       uint32
	flags       uint8    // of the entry
	first, last classRun // first and last class run in the text
	mid         classRun // the class run between them that is being checked
	spacing     spacing  // of the gaps between the first and the last class run
	genuine     bool     // at least one letter there is not a digit or symbol that stands for a letter
}

// verifyFull checks a pattern whose classes begin at a place, and appends the matches.
// single says that the first class run of the text is one letter, so there is only one
// place where the match can begin.
func (e *engine) verifyFull(dst []Span, text []byte, bmp *[1 << 16]uint16, at int32, p pattern, flags uint8, entry uint32) (_ []Span, single bool) {
	m := match{e: e, p: p, entry: entry, flags: flags}
	before := len(dst)
	dst = m.findAll(dst, text, bmp, at)
	return dst, len(dst) > before && m.first.n == 1
}

// findAll appends the matches of the pattern at a place. There is at most one, except for
// a pattern of one class run: it can match several times in one run of the text.
func (m *match) findAll(dst []Span, text []byte, bmp *[1 << 16]uint16, at int32) []Span {
	if m.p.classRuns() == 1 {
		return m.findRepeated(dst, text, bmp, at)
	}
	if s, ok := m.verify(text, bmp, at); ok {
		s.Entry = m.entry
		dst = append(dst, s)
	}
	return dst
}

// verify checks a pattern of several class runs. It returns the match that begins first,
// and of these the longest.
func (m *match) verify(text []byte, bmp *[1 << 16]uint16, at int32) (Span, bool) {
	rd := reader{e: m.e, text: text, bmp: bmp, at: int(at), gapStart: at}
	m.spacing = spacing{}
	m.genuine = false
	letterRuns, gaps := m.p.letterRuns, m.p.gaps
	if len(gaps) > 0 && gaps[0].run == 0 {
		gaps = gaps[1:] // checked by canBeginAt, once the beginning is known
	}

	firstWordRuns := popRun(&letterRuns)
	rd.read(firstWordRuns[0].class, &m.first, true)
	previousFlags := firstWordRuns[0].flags
	for runIndex := uint16(1); ; runIndex++ {
		wordRuns := popRun(&letterRuns)
		textRun := &m.mid
		if len(letterRuns) == 0 {
			textRun = &m.last
		}
		gapStart := rd.gapStart
		rd.read(wordRuns[0].class, textRun, false)
		if textRun.n == 0 {
			return Span{}, false
		}

		// Check the gap before this class run. If the word has symbols there, the text needs them too.
		textGap := textRun.letters[0].gap
		switch {
		case len(gaps) > 0 && gaps[0].run == runIndex:
			if !textGap.canCross(int(gaps[0].size)) || !containsSymbols(text[gapStart:textRun.letters[0].at], gaps[0].symbols) {
				return Span{}, false
			}
			gaps = gaps[1:]
		case !textGap.canCross(0):
			return Span{}, false
		case wordRuns[0].flags&previousFlags&spacedOut != 0:
			// Spaces matter only if the letters on both sides are of scripts that put spaces between words.
			m.spacing.add(textGap)
		}
		previousFlags = wordRuns[0].flags

		if len(letterRuns) == 0 {
			return m.findEnds(text, firstWordRuns, wordRuns)
		}
		if !split(wordRuns, textRun.letters[:textRun.n]) {
			return Span{}, false
		}
		m.recordLetters(wordRuns, textRun.letters[:textRun.n])
	}
}

// popRun removes the letter runs of the next class run from the slice and returns them.
func popRun(letterRuns *[]letterRun) []letterRun {
	n := 1
	for n < len(*letterRuns) && (*letterRuns)[n].flags&startsRun == 0 {
		n++
	}
	wordRuns := (*letterRuns)[:n]
	*letterRuns = (*letterRuns)[n:]
	return wordRuns
}

// recordLetters updates spacing and genuine with the letters that match one class run of
// the pattern.
func (m *match) recordLetters(wordRuns []letterRun, letters []letter) {
	for i := range letters {
		// Do not count a space if the listed word itself has a gap inside this class run, as in "big gun".
		if i > 0 && wordRuns[0].flags&spacedOut != 0 && !(letters[i].gap.space && hasInterior(wordRuns)) {
			m.spacing.add(letters[i].gap)
		}
		m.genuine = m.genuine || genuine(wordRuns, letters[i].r)
	}
}

func hasInterior(wordRuns []letterRun) bool {
	for i := range wordRuns {
		if wordRuns[i].flags&interior != 0 {
			return true
		}
	}
	return false
}

// genuine reports whether r is the letter itself, and not a digit or symbol that stands for
// it.
func genuine(wordRuns []letterRun, r rune) bool {
	if wordRuns[0].flags&uniqueForm != 0 {
		return true
	}
	for i := range wordRuns {
		if ok, leet := fold.StandsFor(r, wordRuns[i].letter); ok && !leet {
			return true
		}
	}
	return false
}

// split reports whether the letters can be divided so that each part matches one letter run,
// in order.
// For the letter runs i and ll, "1ll" can be divided, but "1l" cannot.
func split(wordRuns []letterRun, letters []letter) bool {
	if len(wordRuns) == 1 {
		run := &wordRuns[0]
		if !run.allowsCount(len(letters)) {
			return false
		}
		if run.flags&uniqueForm != 0 {
			return true
		}
		for i := range letters {
			if ok, _ := fold.StandsFor(letters[i].r, run.letter); !ok {
				return false
			}
		}
		return true
	}

	// A character such as 1 may stand for several letters, so try every division.
	reachable := uint32(1) // bit i: the letter runs so far can match letters[:i]
	for j := range wordRuns {
		var next uint32
		for from := range len(letters) + 1 {
			if reachable>>from&1 == 0 {
				continue
			}
			for to := from + 1; to <= len(letters); to++ {
				if ok, _ := fold.StandsFor(letters[to-1].r, wordRuns[j].letter); !ok {
					break
				}
				if wordRuns[j].allowsCount(to - from) {
					next |= 1 << to
				}
			}
		}
		reachable = next
	}
	return reachable>>len(letters)&1 != 0
}

// findEnds finds the letter of the first class run at which the match begins, and the
// letter of the last one at which it ends. It respects word boundaries if the entry asks
// for them.
func (m *match) findEnds(text []byte, firstWordRuns, lastWordRuns []letterRun) (Span, bool) {
	first, last := &m.first, &m.last
	middleSpacing := m.spacing
	middleGenuine := m.genuine

	for from := range first.n {
		if !m.canBeginAt(text, first.letters[from].at) || !split(firstWordRuns, first.letters[from:first.n]) {
			continue
		}
		for to := last.n; to > 0; to-- {
			end, ok := m.canEndWith(text, last, to)
			if !ok || !split(lastWordRuns, last.letters[:to]) {
				continue
			}

			// Each attempt starts from what the class runs in the middle have shown.
			m.spacing = middleSpacing
			m.genuine = middleGenuine
			m.recordLetters(firstWordRuns, first.letters[from:first.n])
			m.recordLetters(lastWordRuns, last.letters[:to])
			if m.readsAsWord() && m.e.spelled(text, first.letters[from].at, end, m.flags, m.entry) {
				return Span{Start: first.letters[from].at, End: end}, true
			}
		}
	}
	return Span{}, false
}

// findRepeated is findAll for a pattern of one class run, such as "xxx".
func (m *match) findRepeated(dst []Span, text []byte, bmp *[1 << 16]uint16, at int32) []Span {
	rd := reader{e: m.e, text: text, bmp: bmp, at: int(at), gapStart: at}
	textRun := &m.first
	for {
		rd.read(m.p.letterRuns[0].class, textRun, false)
		if textRun.n == 0 {
			return dst
		}

		// textRun contains at most maxRun letters. After each match, drop the used ones and read more.
		overflow := reader{e: m.e, text: text, bmp: bmp, at: int(textRun.letters[textRun.n-1].end)}
		for textRun.n > 0 {
			span, used, ok := m.inOneRun(text)
			if !ok {
				break
			}

			span.Entry = m.entry
			dst = append(dst, span)
			if used == textRun.n {
				break
			}
			textRun.n = copy(textRun.letters[:], textRun.letters[used:textRun.n])
			overflow.fill(textRun)
		}
	}
}

// inOneRun finds the pattern among the letters of the first class run. used is the number of
// letters up to the end of the match.
func (m *match) inOneRun(text []byte) (_ Span, used int, ok bool) {
	textRun := &m.first
	wordRuns := m.p.letterRuns
	for from := range textRun.n {
		if !m.canBeginAt(text, textRun.letters[from].at) {
			continue
		}
		for to := textRun.n; to > from; to-- {
			if len(wordRuns) == 1 && !wordRuns[0].allowsCount(to-from) {
				continue
			}
			end, ok := m.canEndWith(text, textRun, to)
			if !ok || !split(wordRuns, textRun.letters[from:to]) {
				continue
			}

			m.spacing = spacing{}
			m.genuine = false
			m.recordLetters(wordRuns, textRun.letters[from:to])
			if m.readsAsWord() && m.e.spelled(text, textRun.letters[from].at, end, m.flags, m.entry) {
				return Span{Start: textRun.letters[from].at, End: end}, to, true
			}
		}
	}
	return Span{}, 0, false
}

// canBeginAt reports whether the match may begin with the letter at a byte offset.
func (m *match) canBeginAt(text []byte, at int32) bool {
	// A word such as "#tag" needs its leading symbols in the text.
	if g := m.p.gaps; len(g) > 0 && g[0].run == 0 && !endsWith(text[:at], g[0].symbols) {
		return false
	}
	return m.flags&metaLeft == 0 || startsWord(text, int(at)) || afterPrefix(text, int(at), m.p, m.flags)
}

// canEndWith reports whether the match may end after count letters of its last class run, and
// returns the byte offset of the end.
func (m *match) canEndWith(text []byte, last *classRun, count int) (end int32, ok bool) {
	end = last.letters[count-1].end
	if count == last.n {
		end = last.end
	}

	// A word such as "c++" ends with its trailing symbols.
	if n := len(m.p.gaps); n > 0 && int(m.p.gaps[n-1].run) == m.p.classRuns() {
		symbols := m.p.gaps[n-1].symbols
		to := end + int32(len(symbols))
		return to, int(to) <= len(text) && endsWith(text[:to], symbols)
	}
	return end, m.flags&metaRight == 0 || endsWord(text, int(end), m.p.letterRuns)
}

// endsWith is strings.HasSuffix without allocating a string for the text.
func endsWith(text []byte, symbols string) bool {
	return len(text) >= len(symbols) && string(text[len(text)-len(symbols):]) == symbols
}

// readsAsWord rejects matches that a reader would not see as the word: those with spaces
// between only some of the letters, and those that consist only of digits and symbols.
func (m *match) readsAsWord() bool {
	return m.genuine && (m.spacing.with == 0 || m.spacing.without == 0)
}

// containsSymbols reports whether a gap contains all the symbols in their order.
func containsSymbols(gap []byte, symbols string) bool {
	for _, want := range symbols {
		for {
			if len(gap) == 0 {
				return false
			}
			r, size := utf8.DecodeRune(gap)
			gap = gap[size:]
			if r == want {
				break
			}
		}
	}
	return true
}
