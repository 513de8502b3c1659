package filter

// Steps is incremented by the copy of this package that withSteps compiles.
var Steps int

// Matches returns all matches of the listed words that the filter's engine finds.
func (f *Filter) Matches(text []byte) []Span {
	spans, _ := f.words.collect(nil, text, matchOptions{f: f})
	return Ordered(spans)
}

// Tried returns the matches that the verify step finds if it is called at the beginning
// of every class run, for every word whose classes are there. An engine that misses no
// place finds the same matches.
func (f *Filter) Tried(text []byte) []Span {
	spans := f.tried(nil, text)
	if first := indexGreekCapital(text); first >= 0 {
		spans = f.tried(spans, asLatin(nil, text, first))
	}
	return Ordered(f.words.symbols.collect(spans, text, matchOptions{f: f}))
}

func (f *Filter) tried(spans []Span, text []byte) []Span {
	m := &f.words
	read := []*[1 << 16]uint16{m.engine.plain}
	if len(readings(text)) > 1 {
		read = append(read, m.engine.leet)
	}
	for pass, classOf := range readings(text) {
		letters := naiveLetters(text, classOf)
		for i := 0; i < len(letters); i = runEnd(letters, i) {
			for at := uint32(0); int(at) < len(m.patterns); {
				of, p := m.owner(at)
				at += 1 + uint32(of.class)
				if beginWith(letters[i:], p.classes()) {
					spans, _ = m.engine.verifyFull(spans, text, read[pass], int32(letters[i].at), p, of.flags, uint32(of.letter))
				}
			}
		}
	}
	return spans
}

func beginWith(letters []naiveLetter, classes []uint16) bool {
	for _, c := range classes {
		if len(letters) == 0 || letters[0].class != c {
			return false
		}
		letters = letters[runEnd(letters, 0):]
	}
	return true
}
