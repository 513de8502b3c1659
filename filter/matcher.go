package filter

import (
	"cmp"
	"fmt"
	"math/bits"
	"slices"
)

// Names of the engines.
const (
	folded     = "folded"
	cloudflare = "cloudflare"
)

// A matcher is an engine and the patterns that it searches for.
type matcher struct {
	count  int // patterns
	engine *engine
	small  *smallEngine // used instead of engine; nil: not used
	// patterns contains the patterns in the order of the engine's sequences, so that the
	// data for verifying a candidate is in one place. Those of sequence i are
	// patterns[sequenceStart[i]:sequenceStart[i+1]]. Each pattern is a header followed by its letter runs.
	patterns      []letterRun
	sequenceStart []uint32
	gaps          map[uint32][]gap // of the few patterns that have gaps, by index in patterns
	symbols       symbolWords      // words without a letter
}

// header makes the element before a pattern's letter runs. It is not a letter run but uses
// the same struct: letter is the entry's index, class the number of letter runs that
// follow, count the severity, flags the entry's flags.
func header(entry uint32, m *meta, letterRuns int) letterRun {
	return letterRun{letter: rune(entry), class: uint16(letterRuns), count: m.severity, flags: m.flags}
}

// builder collects the patterns of a matcher.
type builder struct {
	sequences  [][]uint16
	left       []bool // the pattern must begin at the start of a word
	entry      []uint32
	letterRuns []letterRun
	first      []uint32 // the letter runs of pattern i are letterRuns[first[i]:first[i+1]]
	gaps       map[int][]gap
	symbols    []symbolWord
}

func (b *builder) add(entry uint32, p pattern, e *Entry) {
	if len(p.letterRuns) == 0 {
		b.symbols = append(b.symbols, symbolWord{visibleRunes(e.Word), entry})
		return
	}

	if len(p.gaps) > 0 {
		if b.gaps == nil {
			b.gaps = make(map[int][]gap)
		}
		b.gaps[len(b.sequences)] = p.gaps
		p.letterRuns[0].flags |= gapped
	}

	b.sequences = append(b.sequences, p.classes())
	b.left = append(b.left, e.Left)
	b.entry = append(b.entry, entry)
	b.first = append(b.first, uint32(len(b.letterRuns)))
	b.letterRuns = append(b.letterRuns, p.letterRuns...)
}

// build makes a matcher with the named engine. If name is empty, the size of the list selects the engine.
func (b *builder) build(name string, r *rules, c *classes) (matcher, error) {
	m := matcher{count: len(b.entry) + len(b.symbols)}
	var err error
	if m.symbols, err = newSymbolWords(b.symbols); err != nil {
		return matcher{}, err
	}

	switch name {
	case "":
		if suitsSmall(b.sequences) {
			m.small, err = newSmallEngine(b.sequences)
		}
	case cloudflare:
		m.small, err = newSmallEngine(b.sequences)
	case folded:
	default:
		err = fmt.Errorf("engine %.40q: use %s, %s, or none to choose by size", name, folded, cloudflare)
	}

	// place stores the patterns in the engine's order. After that, the engine's own index of them can be freed.
	switch {
	case err != nil:
		return matcher{}, err
	case m.small == nil:
		m.engine = newEngine(b.sequences, b.left, c)
		b.place(&m, m.engine.firstOwner, m.engine.owners, r)
		m.engine.firstOwner, m.engine.owners = nil, nil
	default:
		m.engine = &engine{classes: c} // an empty engine, for its tables of classes
		b.place(&m, m.small.first, m.small.owners, r)
		m.small.first, m.small.owners = nil, nil
	}

	m.engine.rules = r
	m.engine.sound = c != &folds // the only other classes are the pinyin syllables
	return m, nil
}

// place copies the patterns into the order of the engine's sequences. The patterns that
// have sequence i are those with the numbers owners[first[i]:first[i+1]].
func (b *builder) place(m *matcher, first, owners []uint32, r *rules) {
	b.first = append(b.first, uint32(len(b.letterRuns)))
	m.patterns = make([]letterRun, 0, len(b.letterRuns)+len(owners))
	m.sequenceStart = make([]uint32, 0, len(first))

	for i := 1; i < len(first); i++ {
		m.sequenceStart = append(m.sequenceStart, uint32(len(m.patterns)))
		for _, p := range owners[first[i-1]:first[i]] {
			if g := b.gaps[int(p)]; g != nil {
				if m.gaps == nil {
					m.gaps = make(map[uint32][]gap)
				}
				m.gaps[uint32(len(m.patterns))] = g
			}

			letterRuns := b.letterRuns[b.first[p]:b.first[p+1]]
			m.patterns = append(m.patterns, header(b.entry[p], &r.meta[b.entry[p]], len(letterRuns)))
			m.patterns = append(m.patterns, letterRuns...)
		}
	}
	m.sequenceStart = append(m.sequenceStart, uint32(len(m.patterns)))
}

// owner returns the header at an index of patterns, and the pattern that follows it.
func (m *matcher) owner(at uint32) (info letterRun, p pattern) {
	info = m.patterns[at]
	p.letterRuns = m.patterns[at+1:][:info.class]
	if p.letterRuns[0].flags&gapped != 0 {
		p.gaps = m.gaps[at]
	}
	return info, p
}

func (m *matcher) name() string {
	if m.small != nil {
		return cloudflare
	}
	return folded
}

func (m *matcher) bytes() int {
	n := 8*len(m.patterns) + 4*len(m.sequenceStart)
	if m.engine != nil {
		n += m.engine.bytes()
	}
	if m.small != nil {
		n += m.small.bytes()
	}
	for _, g := range m.gaps {
		n += 64 + 32*len(g)
	}
	return n + m.symbols.bytes()
}

// matchOptions says which matches collect returns.
type matchOptions struct {
	f        *Filter
	severity uint8
	longest  bool // return only the longest match at each place
	// composable has the bits of scanner.seen which show that the text may have letters
	// to compose; 0 if it is known to have none.
	composable uint64
}

// collect appends the matches at every place: all of them, or only the longest. If the
// text has letters to compose, ok is false: the caller must compose the text and call
// collect again.
func (m *matcher) collect(dst []Span, text []byte, options matchOptions) (_ []Span, ok bool) {
	if m.count == 0 {
		return dst, true
	}

	dst, greek, ok := m.read(dst, text, options)
	if !ok {
		return dst, false
	}

	if greek {
		if first := indexGreekCapital(text); first >= 0 {
			latin := latinTexts.Get().(*[]byte)
			*latin = asLatin(*latin, text, first)
			options.composable = 0
			dst, _, _ = m.read(dst, *latin, options)
			latinTexts.Put(latin)
		}
	}
	return m.symbols.collect(dst, text, options), true
}

// read appends the matches of the words that have letters. greek says that the text may have a Greek capital that looks
// like a Latin letter, and so needs another scan (see greek.go). ok is false if the text must be composed first.
func (m *matcher) read(dst []Span, text []byte, options matchOptions) (_ []Span, greek, ok bool) {
	if options.composable != 0 && len(text) > shortText {
		if uncomposed(text, options.composable) {
			return dst, false, false
		}
		options.composable = 0
	}

	var s scanner
	s.begin(m.engine, text, m.engine.plain)
	if dst, ok = m.pass(dst, &s, options); !ok {
		return dst, false, false
	}

	// The first pass has skipped symbols such as the $ of "a$$". Now read them as letters.
	seen := s.seen
	if seen&seenLeet != 0 && hasLeetSymbol(text, m.engine.plain) {
		s.begin(m.engine, text, m.engine.leet)
		options.composable = 0
		dst, _ = m.pass(dst, &s, options)
	}
	return dst, seen&seenGreek != 0, true
}

// pass scans the text once and appends the matches. ok is false if the text must be composed first.
func (m *matcher) pass(dst []Span, s *scanner, options matchOptions) (_ []Span, ok bool) {
	if m.small != nil {
		return m.passSmall(dst, s, options)
	}

	var found candidates
	for s.next() {
		if seen := s.seen & options.composable; seen != 0 {
			if uncomposed(s.text, seen) {
				return dst, false
			}
			options.composable &^= seen // uncomposed has searched the whole text for these letters
		}

		// Each set bit marks a letter at which a word may begin.
		for starts := s.starts; starts != 0; starts &= starts - 1 {
			i := bits.TrailingZeros64(starts)
			m.engine.findAt(s, i, &found)
			if found.n > 0 {
				dst = m.confirm(dst, s.text, s.bmp, s.place[i], &found, options)
			}
		}
	}
	return dst, true
}

// confirm verifies the candidates at one place and appends those that match.
func (m *matcher) confirm(dst []Span, text []byte, bmp *[1 << 16]uint16, at int32, found *candidates, options matchOptions) []Span {
	for i := found.n - 1; i >= 0; i-- {
		before := len(dst)
		hasSingleStart := false // a match begins with a class run of one letter
		next, patternsEnd := m.sequenceStart[found.sequences[i]], m.sequenceStart[found.sequences[i]+1]
		for next < patternsEnd {
			info, p := m.owner(next)
			runCount, severity := info.class, info.count // see header
			next += 1 + uint32(runCount)
			if severity < options.severity && info.flags&metaAllow == 0 {
				continue
			}

			entry := uint32(info.letter)
			end, singleStart, result := m.engine.verifyFast(text, bmp, at, p, info.flags, entry)
			switch result {
			case rejected:
			case accepted:
				dst = append(dst, Span{Start: at, End: end, Entry: entry})
			case undecided:
				dst, singleStart = m.engine.verifyFull(dst, text, bmp, at, p, info.flags, entry)
			}
			hasSingleStart = hasSingleStart || singleStart
		}

		// Shorter candidates would begin here too, so they cannot win. That is not true if the text
		// repeats the first letter, because a shorter match may then begin later.
		if options.longest && hasSingleStart && dst[before].Start == at {
			break
		}
	}
	return dst
}

func sortSpans(spans []Span) {
	for i := 1; i < len(spans); i++ { // they are usually in order already
		if orderSpans(spans[i-1], spans[i]) > 0 {
			slices.SortFunc(spans, orderSpans)
			return
		}
	}
}

func orderSpans(a, b Span) int {
	switch {
	case a.Start != b.Start:
		return int(a.Start) - int(b.Start)
	case a.End != b.End:
		return int(b.End) - int(a.End)
	default:
		return cmp.Compare(a.Entry, b.Entry)
	}
}
