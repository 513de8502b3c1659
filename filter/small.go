package filter

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"sync"

	"github.com/cloudflare/ahocorasick"
)

// Limits of the cloudflare engine, which uses 4 KiB of memory for each letter of its
// words.
const (
	// MaxSmallWords is the maximum if this engine is selected by name: about 70 MB.
	MaxSmallWords = 2000
	// smallLetters is the most letters, in all words together, for which Compile selects this engine. Up to there
	// it is about as fast as the folded one, and takes at most 200 kB: see
	// BenchmarkSmallLists.
	smallLetters = 32
	// SmallNodeBytes is the memory that the engine allocates for one byte of its
	// dictionary, which is one letter.
	SmallNodeBytes = 4168
)

// smallEngine finds class sequences with github.com/cloudflare/ahocorasick. Each class is
// written as one byte, so a letter of any script costs one node. The library reports which
// words occur in the folded text; then bytes.Index finds where. Its method Match is not
// used, because it writes to the matcher.
// A class is the number that all characters which fold alike share. A sequence is the classes of one listed word.
type smallEngine struct {
	ac     *ahocorasick.Matcher
	words  [][]byte
	owners []uint32 // numbers of patterns, grouped by their word
	first  []uint32 // the patterns of words[i] are owners[first[i]:first[i+1]]
	size   int      // the memory of ac, in bytes
	byteOf []byte   // the byte for each class, or 0 if no word has it; the last element serves all higher classes
}

// numberClasses gives each class of the words a byte. Beyond 255 classes they share bytes,
// and verifying tells them apart.
func numberClasses(sequences [][]uint16) []byte {
	classes := slices.Concat(sequences...)
	slices.Sort(classes)
	classes = slices.Compact(classes)
	if len(classes) == 0 {
		return []byte{0}
	}

	// One extra element after the highest class stays 0. appendClasses uses it for all classes beyond the table.
	byteOf := make([]byte, int(classes[len(classes)-1])+2)
	for i, c := range classes {
		byteOf[c] = byte(i%255 + 1)
	}
	return byteOf
}

func (e *smallEngine) appendClasses(dst []byte, classes []uint16) []byte {
	byteOf := e.byteOf
	for _, c := range classes {
		dst = append(dst, byteOf[min(int(c), len(byteOf)-1)])
	}
	return dst
}

func suitsSmall(sequences [][]uint16) bool {
	letters := 0
	for _, s := range sequences {
		letters += len(s)
	}
	return letters > 0 && letters <= smallLetters
}

func newSmallEngine(sequences [][]uint16) (*smallEngine, error) {
	if len(sequences) > MaxSmallWords {
		return nil, fmt.Errorf("%d words: the engine %s supports at most %d; do not select an engine, then the size of the list decides", len(sequences), cloudflare, MaxSmallWords)
	}

	e := &smallEngine{byteOf: numberClasses(sequences)}
	known := map[string]int{}
	var owners [][]uint32
	for i, s := range sequences {
		word := e.appendClasses(nil, s)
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

func (e *smallEngine) bytes() int { return e.size + len(e.byteOf) + 4*len(e.owners) + 4*len(e.first) }

// foldedText is a text as classes. It is pooled, because it is as long as the text.
type foldedText struct {
	classes []byte  // one byte for each class run
	at      []int32 // offset in classes → offset of the class run in the text
	places  []place
}

// A place is an occurrence of one of the engine's words in a text.
type place struct {
	at   int32  // offset in the text
	term uint32 // index in smallEngine.words
	size int    // length of the word
}

var foldedTexts = sync.Pool{New: func() any { return new(foldedText) }}

// passSmall scans the text once with the cloudflare engine, and appends the verified matches to dst. ok is false if the
// text has letters that must be composed first (see compose.go). The caller then composes it and scans again.
func (m *matcher) passSmall(dst []Span, s *scanner, options matchOptions) (_ []Span, ok bool) {
	// fold reads the next window of letters into s.class[carried:s.n]. Most messages fit into one window and have no
	// listed word, so they are ruled out here without a pooled buffer.
	s.fold()
	if s.at >= len(s.text) && s.seen&options.composable == 0 {
		var buffer [window]byte
		if !m.small.ac.Contains(m.small.appendClasses(buffer[:0], s.class[carried:s.n])) {
			return dst, true
		}
	}

	// Fold the whole text.
	t := foldedTexts.Get().(*foldedText)
	defer foldedTexts.Put(t)
	t.classes = t.classes[:0]
	t.at = t.at[:0]
	t.places = t.places[:0]
	for {
		t.classes = m.small.appendClasses(t.classes, s.class[carried:s.n])
		t.at = append(t.at, s.place[carried:s.n]...)
		if s.at >= len(s.text) {
			break
		}
		// fold counts a repeated letter once, so it needs the last class of the previous window.
		s.class[carried-1] = s.class[s.n-1]
		s.fold()
	}
	if seen := s.seen & options.composable; seen != 0 && uncomposed(s.text, seen) {
		return dst, false
	}

	// The library reports only which words occur, so search for their places.
	for _, i := range m.small.ac.MatchThreadSafe(t.classes) {
		word := m.small.words[i]
		for from := 0; ; {
			k := bytes.Index(t.classes[from:], word)
			if k < 0 {
				break
			}
			t.places = append(t.places, place{t.at[from+k], uint32(i), len(word)})
			from += k + 1
		}
	}

	// confirm takes all candidates of one place together, the shortest first.
	slices.SortFunc(t.places, func(a, b place) int { return cmp.Or(cmp.Compare(a.at, b.at), cmp.Compare(a.size, b.size)) })
	for i := 0; i < len(t.places); {
		var found candidates
		at := t.places[i].at
		for ; i < len(t.places) && t.places[i].at == at; i++ {
			found.sequences[found.n] = t.places[i].term
			found.n++
		}
		dst = m.confirm(dst, s.text, s.bmp, at, &found, options)
	}
	return dst, true
}
