package filter

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"sync"
	"unicode/utf8"

	"github.com/cloudflare/ahocorasick"
)

// Limits of the cloudflare engine, which uses 4 KiB of memory for each byte of its
// dictionary.
const (
	// MaxSmallWords is the maximum if this engine is selected by name: 140 MB.
	MaxSmallWords = 2000
	// smallWords and smallBytes are the largest list for which Compile selects this
	// engine: 0.5 MB.
	smallWords = 16
	smallBytes = 128
	// SmallNodeBytes is the memory that the engine allocates for one byte of its
	// dictionary, if words share no prefix.
	SmallNodeBytes = 4168
)

// smallEngine finds class sequences with github.com/cloudflare/ahocorasick. Each class is
// written as one rune of UTF-8. The library reports which words occur in the folded text;
// then bytes.Index finds where. Only MatchThreadSafe is used, because Match writes to the
// matcher.
type smallEngine struct {
	ac     *ahocorasick.Matcher
	words  [][]byte
	owners []uint32 // as in engine
	first  []uint32
	size   int
}

// appendClass writes a class as a rune. UTF-8 ensures that a word cannot match across the
// bytes of two classes.
func appendClass(dst []byte, c uint16) []byte {
	r := rune(c)
	if r >= 0xd800 {
		r += 0x2800 // above the surrogates, so that two classes never share a rune
	}
	return utf8.AppendRune(dst, r)
}

func suitsSmall(sequences [][]uint16) bool {
	if len(sequences) == 0 || len(sequences) > smallWords {
		return false
	}
	size := 0
	for _, s := range sequences {
		for _, c := range s {
			size += len(appendClass(nil, c))
		}
	}
	return size <= smallBytes
}

func newSmallEngine(sequences [][]uint16) (*smallEngine, error) {
	if len(sequences) > MaxSmallWords {
		return nil, fmt.Errorf("%d words: the engine %s supports at most %d; do not select an engine, then the size of the list decides", len(sequences), cloudflare, MaxSmallWords)
	}
	e := &smallEngine{}
	known := map[string]int{}
	var owners [][]uint32
	for i, s := range sequences {
		var word []byte
		for _, c := range s {
			word = appendClass(word, c)
		}
		at, ok := known[string(word)] // the library reports only the last of equal words
		if !ok {
			at = len(e.words)
			known[string(word)] = at
			e.words = append(e.words, word)
			owners = append(owners, nil)
			e.size += SmallNodeBytes * len(word)
		}
		owners[at] = append(owners[at], uint32(i))
	}
	for _, o := range owners {
		e.first = append(e.first, uint32(len(e.owners)))
		e.owners = append(e.owners, o...)
	}
	e.first = append(e.first, uint32(len(e.owners)))
	e.ac = ahocorasick.NewMatcher(e.words)
	return e, nil
}

func (e *smallEngine) bytes() int { return e.size + 4*len(e.owners) + 4*len(e.first) }

// foldedText is a text as classes. It is pooled, because it is as long as the text.
type foldedText struct {
	classes []byte  // one rune for each class run
	at      []int32 // offset in classes → offset of the class run in the text
	places  []place
}

type place struct {
	at   int32
	term uint32
	size int
}

var foldedTexts = sync.Pool{New: func() any { return new(foldedText) }}

func (m *matcher) collectSmall(dst []Span, text []byte, w matchOptions) []Span {
	t := foldedTexts.Get().(*foldedText)
	defer foldedTexts.Put(t)
	dst, leet := m.passSmall(dst, text, m.engine.plain, t, w)
	if leet && hasLeetSymbol(text, m.engine.plain) {
		dst, _ = m.passSmall(dst, text, m.engine.leet, t, w)
	}
	return dst
}

func (m *matcher) passSmall(dst []Span, text []byte, bmp *[1 << 16]uint16, t *foldedText, w matchOptions) (_ []Span, leet bool) {
	t.classes, t.at, t.places = t.classes[:0], t.at[:0], t.places[:0]
	prev := uint16(0)
	for at := 0; at < len(text); {
		c, size := m.engine.rawClass(text, at, bmp)
		if c == symbol {
			leet, c = true, 0
		}
		if c != 0 && c != prev {
			t.classes = appendClass(t.classes, c)
			for len(t.at) < len(t.classes) {
				t.at = append(t.at, int32(at))
			}
			prev = c
		}
		at += size
	}
	for _, i := range m.small.ac.MatchThreadSafe(t.classes) {
		word := m.small.words[i]
		for from := 0; ; {
			k := bytes.Index(t.classes[from:], word)
			if k < 0 {
				break
			}
			t.places = append(t.places, place{t.at[from+k], uint32(i), len(word)})
			_, step := utf8.DecodeRune(t.classes[from+k:])
			from += k + step
		}
	}
	slices.SortFunc(t.places, func(a, b place) int { return cmp.Or(cmp.Compare(a.at, b.at), cmp.Compare(a.size, b.size)) })
	for i := 0; i < len(t.places); {
		var f candidates
		at := t.places[i].at
		for ; i < len(t.places) && t.places[i].at == at; i++ {
			f.term[f.n] = t.places[i].term
			f.n++
		}
		dst = m.confirm(dst, text, bmp, at, &f, w)
	}
	return dst, leet
}
