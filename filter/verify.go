package filter

import (
	"unicode/utf8"

	"github.com/barrage-im/barrage/filter/fold"
)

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
	e     *engine
	text  []byte
	bmp   *[1 << 16]uint16
	at    int
	gap   gapContent // skipped since the last letter
	after int32      // end of the letter before the gap
}

// read reads the letters of class c. It stops at another class, or at a gap that is too
// long for a word. In the first class run of a match it continues after such a gap,
// because the match may begin there.
func (rd *reader) read(c uint16, out *classRun, first bool) {
	out.n = 0
	for rd.at < len(rd.text) {
		k, size := rd.e.classOf(rd.text, rd.at, rd.bmp)
		if k == 0 {
			rd.skip(size)
			continue
		}
		if k != c {
			return
		}
		if out.n > 0 && !rd.gap.canCross(0) {
			if !first {
				return
			}
			out.n = 0
		}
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
		out.end, rd.after = end, end
		rd.at, rd.gap = int(end), gapContent{}
	}
}

// fill reads more letters of a class run whose end is known.
func (rd *reader) fill(out *classRun) {
	for out.n < maxRun && rd.at < int(out.end) {
		k, size := rd.e.classOf(rd.text, rd.at, rd.bmp)
		if k == 0 {
			rd.skip(size)
			continue
		}
		r, _ := utf8.DecodeRune(rd.text[rd.at:])
		out.letters[out.n] = letter{r: r, at: int32(rd.at), end: int32(rd.at + size), gap: rd.gap}
		out.n++
		rd.at, rd.gap = rd.at+size, gapContent{}
	}
}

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

// canCross reports whether a word may continue after the gap. own is the number of symbols
// that the listed word itself has there.
func (g gapContent) canCross(own int) bool {
	return int(g.symbols) <= MaxGap+own && g.invisible <= maxInvisible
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
	mid         classRun
	spacing     spacing // of the gaps between the first and the last class run
	genuine     bool    // at least one letter there is not a digit or symbol that stands for a letter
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
	rd := reader{e: m.e, text: text, bmp: bmp, at: int(at), after: at}
	m.spacing, m.genuine = spacing{}, false
	letterRuns, gaps := m.p.letterRuns, m.p.gaps
	if len(gaps) > 0 && gaps[0].run == 0 {
		gaps = gaps[1:] // checked by canBeginAt, once the beginning is known
	}
	head := popRun(&letterRuns)
	rd.read(head[0].class, &m.first, true)
	before := head[0].flags
	for i := uint16(1); ; i++ {
		tail := popRun(&letterRuns)
		into := &m.mid
		if len(letterRuns) == 0 {
			into = &m.last
		}
		after := rd.after
		rd.read(tail[0].class, into, false)
		if into.n == 0 {
			return Span{}, false
		}
		g := into.letters[0].gap
		switch {
		case len(gaps) > 0 && gaps[0].run == i:
			if !g.canCross(int(gaps[0].size)) || !containsSymbols(text[after:into.letters[0].at], gaps[0].symbols) {
				return Span{}, false
			}
			gaps = gaps[1:]
		case !g.canCross(0):
			return Span{}, false
		case tail[0].flags&before&spacedOut != 0:
			m.spacing.add(g)
		}
		before = tail[0].flags
		if len(letterRuns) == 0 {
			return m.findEnds(text, head, tail)
		}
		if !split(tail, into.letters[:into.n]) {
			return Span{}, false
		}
		m.matchMiddle(tail, into.letters[:into.n])
	}
}

// popRun removes the letter runs of the next class run from the slice and returns them.
func popRun(letterRuns *[]letterRun) []letterRun {
	n := 1
	for n < len(*letterRuns) && (*letterRuns)[n].flags&startsRun == 0 {
		n++
	}
	own := (*letterRuns)[:n]
	*letterRuns = (*letterRuns)[n:]
	return own
}

// matchMiddle updates spacing and genuine with the letters that match one class run of
// the pattern.
func (m *match) matchMiddle(own []letterRun, letters []letter) {
	for i := range letters {
		if i > 0 && own[0].flags&spacedOut != 0 && !(letters[i].gap.space && hasInterior(own)) {
			m.spacing.add(letters[i].gap)
		}
		m.genuine = m.genuine || genuine(own, letters[i].r)
	}
}

func hasInterior(own []letterRun) bool {
	for i := range own {
		if own[i].flags&interior != 0 {
			return true
		}
	}
	return false
}

// genuine reports whether r is the letter itself, and not a digit or symbol that stands for
// it.
func genuine(own []letterRun, r rune) bool {
	if own[0].flags&uniqueForm != 0 {
		return true
	}
	for i := range own {
		if ok, leet := fold.StandsFor(r, own[i].letter); ok && !leet {
			return true
		}
	}
	return false
}

// split reports whether the letters can be divided so that each part matches one letter run,
// in order.
func split(own []letterRun, letters []letter) bool {
	if len(own) == 1 {
		b := &own[0]
		if !b.allowsCount(len(letters)) {
			return false
		}
		if b.flags&uniqueForm != 0 {
			return true
		}
		for i := range letters {
			if ok, _ := fold.StandsFor(letters[i].r, b.letter); !ok {
				return false
			}
		}
		return true
	}
	reach := uint32(1) // bit i: the letter runs so far can match letters[:i]
	for j := range own {
		var next uint32
		for from := range len(letters) + 1 {
			if reach>>from&1 == 0 {
				continue
			}
			for to := from; to <= len(letters); to++ {
				if to > from {
					if ok, _ := fold.StandsFor(letters[to-1].r, own[j].letter); !ok {
						break
					}
				}
				if to > from && own[j].allowsCount(to-from) {
					next |= 1 << to
				}
			}
		}
		reach = next
	}
	return reach>>len(letters)&1 != 0
}

// findEnds finds the letter of the first class run at which the match begins, and the
// letter of the last one at which it ends. It respects word boundaries if the entry asks
// for them.
func (m *match) findEnds(text []byte, head, tail []letterRun) (Span, bool) {
	f, l := &m.first, &m.last
	spacing, real := m.spacing, m.genuine
	for a := range f.n {
		if !m.canBeginAt(text, f.letters[a].at) || !split(head, f.letters[a:f.n]) {
			continue
		}
		for b := l.n; b > 0; b-- {
			end, ok := m.canEndWith(text, l, b)
			if !ok || !split(tail, l.letters[:b]) {
				continue
			}
			m.spacing, m.genuine = spacing, real
			m.matchMiddle(head, f.letters[a:f.n])
			m.matchMiddle(tail, l.letters[:b])
			if m.readsAsWord() && m.e.spelled(text, f.letters[a].at, end, m.flags, m.entry) {
				return Span{Start: f.letters[a].at, End: end}, true
			}
		}
	}
	return Span{}, false
}

// findRepeated is findAll for a pattern of one class run.
func (m *match) findRepeated(dst []Span, text []byte, bmp *[1 << 16]uint16, at int32) []Span {
	rd := reader{e: m.e, text: text, bmp: bmp, at: int(at), after: at}
	f := &m.first
	for {
		rd.read(m.p.letterRuns[0].class, f, false)
		if f.n == 0 {
			return dst
		}
		more := reader{e: m.e, text: text, bmp: bmp, at: int(f.letters[f.n-1].end)}
		for f.n > 0 {
			s, b, ok := m.inOneRun(text)
			if !ok {
				break
			}
			s.Entry = m.entry
			dst = append(dst, s)
			if b == f.n {
				break
			}
			f.n = copy(f.letters[:], f.letters[b:f.n])
			more.fill(f)
		}
	}
}

// inOneRun finds the pattern among the letters of the first class run. b is the number of
// letters up to the end of the match.
func (m *match) inOneRun(text []byte) (s Span, b int, ok bool) {
	f, own := &m.first, m.p.letterRuns
	for a := range f.n {
		if !m.canBeginAt(text, f.letters[a].at) {
			continue
		}
		for b := f.n; b > a; b-- {
			if len(own) == 1 && !own[0].allowsCount(b-a) {
				continue
			}
			end, ok := m.canEndWith(text, f, b)
			if !ok || !split(own, f.letters[a:b]) {
				continue
			}
			m.spacing, m.genuine = spacing{}, false
			m.matchMiddle(own, f.letters[a:b])
			if m.readsAsWord() && m.e.spelled(text, f.letters[a].at, end, m.flags, m.entry) {
				return Span{Start: f.letters[a].at, End: end}, b, true
			}
		}
	}
	return Span{}, 0, false
}

// canBeginAt reports whether the match may begin with the letter at a byte offset.
func (m *match) canBeginAt(text []byte, at int32) bool {
	if g := m.p.gaps; len(g) > 0 && g[0].run == 0 && !endsWith(text[:at], g[0].symbols) {
		return false
	}
	return m.flags&metaLeft == 0 || startsWord(text, int(at)) || afterPrefix(text, int(at), m.p, m.flags)
}

// canEndWith reports whether the match may end with letter b-1 of its last class run, and
// returns the byte offset of the end.
func (m *match) canEndWith(text []byte, l *classRun, b int) (end int32, ok bool) {
	end = l.letters[b-1].end
	if b == l.n {
		end = l.end
	}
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
