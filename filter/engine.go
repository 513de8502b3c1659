package filter

import (
	"cmp"
	"math/bits"
	"slices"
	"unicode/utf8"

	"github.com/barrage-im/barrage/filter/fold"
)

// An engine finds candidates: places of a text where the classes of a pattern begin. It
// uses the prefilter first, then the trie. It is immutable and consists of flat slices
// without pointers.
// A class is the number that all characters which fold alike share, such as "i", "I" and "1". A sequence is the classes
// of a listed word, with equal neighbours counted once. Several patterns may have the same sequence.
type engine struct {
	filter        prefilter
	trie          trie
	singleClasses []uint64 // bitmap of the classes that are a whole sequence by themselves; nil: there are none
	owners        []uint32 // the patterns of all sequences, in the order of the sequences
	firstOwner    []uint32 // the patterns of sequence i are owners[firstOwner[i]:firstOwner[i+1]]
	longest       int      // number of classes in the longest sequence

	rules *rules // the entries of the patterns
	sound bool   // the classes are pinyin syllables

	*classes
}

// classes maps runes to classes. All engines share the tables.
type classes struct {
	// The tables for runes up to U+FFFF. Parameters named bmp (Basic Multilingual Plane) are one of the two.
	plain *[1 << 16]uint16 // maps a symbol that may stand for a letter, such as $, to the constant symbol
	leet  *[1 << 16]uint16 // maps such a symbol to the class of that letter
	// The same for ASCII. Bit 16 marks the symbols that plain skips.
	ascii, asciiLeet *[utf8.RuneSelf]uint32

	wide  func(r rune) uint16 // returns the class of a rune above U+FFFF
	count int                 // the number of classes
}

// folds contains the classes of package fold.
var folds = func() classes {
	plain := fold.BMP
	for r := range plain {
		switch {
		case !fold.LeetSymbol(rune(r)):
		case r < utf8.RuneSelf:
			plain[r] = symbol
		default:
			plain[r] = 0 // full-width symbols are mostly ordinary punctuation
		}
	}
	return classes{
		plain: &plain, leet: &fold.BMP, ascii: asciiOf(&plain), asciiLeet: asciiOf(&fold.BMP),
		wide: fold.Coarse, count: fold.Classes,
	}
}()

func asciiOf(bmp *[1 << 16]uint16) *[utf8.RuneSelf]uint32 {
	var ascii [utf8.RuneSelf]uint32
	for b := range ascii {
		ascii[b] = uint32(bmp[b])
		if bmp[b] == symbol {
			ascii[b] = 1 << 16
		}
	}
	return &ascii
}

var _ [symbol - fold.Classes]struct{} // compile-time check: symbol is larger than every class

// newEngine returns an engine. sequences[i] has the classes of pattern i; a pattern without
// classes is left out. left[i] says that pattern i must begin at the start of a word.
func newEngine(sequences [][]uint16, left []bool, c *classes) *engine {
	// Sort the patterns, so that those with the same sequence are neighbours.
	order := make([]uint32, 0, len(sequences))
	for i, s := range sequences {
		if len(s) > 0 {
			order = append(order, uint32(i))
		}
	}
	slices.SortFunc(order, func(a, b uint32) int {
		if c := slices.Compare(sequences[a], sequences[b]); c != 0 {
			return c
		}
		return cmp.Compare(a, b)
	})

	e := &engine{classes: c}
	var distinct [][]uint16
	for i, owner := range order {
		if i == 0 || !slices.Equal(sequences[owner], distinct[len(distinct)-1]) {
			distinct = append(distinct, sequences[owner])
			e.firstOwner = append(e.firstOwner, uint32(i))
			e.longest = max(e.longest, len(sequences[owner]))
		}
	}
	e.owners = order
	e.firstOwner = append(e.firstOwner, uint32(len(order)))

	begins := make([]bool, len(distinct)) // all patterns of the sequence must begin at the start of a word
	for i := range begins {
		begins[i] = left != nil
		for _, owner := range e.owners[e.firstOwner[i]:e.firstOwner[i+1]] {
			begins[i] = begins[i] && left[owner]
		}
	}

	e.filter = newPrefilter(distinct, begins)
	e.trie = newTrie(distinct)
	for _, o := range e.trie.ones {
		if e.singleClasses == nil {
			e.singleClasses = make([]uint64, (c.count+63)/64)
		}
		e.singleClasses[o.class>>6] |= 1 << (o.class & 63)
	}
	return e
}

func (e *engine) bytes() int {
	return e.filter.bytes() + e.trie.bytes() + 8*len(e.singleClasses) + 4*len(e.owners) + 4*len(e.firstOwner)
}

// classOf returns the class of the rune at a byte offset, and the rune's size in bytes. A
// skipped symbol has class 0.
func (c *classes) classOf(text []byte, at int, bmp *[1 << 16]uint16) (class uint16, size int) {
	class, size = c.rawClass(text, at, bmp)
	if class == symbol {
		class = 0
	}
	return class, size
}

func (c *classes) rawClass(text []byte, at int, bmp *[1 << 16]uint16) (class uint16, size int) {
	if b := text[at]; b < utf8.RuneSelf {
		return bmp[b], 1
	}
	r, size := utf8.DecodeRune(text[at:])
	if r < 1<<16 {
		return bmp[uint16(r)], size // RuneError is U+FFFD, a symbol
	}
	return c.wide(r), size
}

// candidates are the sequences that begin at one place, the shortest first. They are not
// verified yet.
type candidates struct {
	n         int
	sequences [MaxWordRunes]uint32 // the numbers of the first n sequences
}

// findAt finds the sequences that begin at letter i of the scanner's window.
func (e *engine) findAt(s *scanner, i int, out *candidates) {
	out.n = 0
	// A sequence of one class is not in the prefilter, but in a bitmap.
	if a := s.letter(i); e.singleClasses != nil && e.singleClasses[a>>6]>>(a&63)&1 != 0 {
		out.sequences[0], _ = e.trie.one(a)
		out.n = 1
	}

	// Near the end of the text a longer head may equal a shorter one, which must not be entered twice.
	head, has := e.heads(s, i)
	if has&hasTwo != 0 {
		e.enter(s, i+2, head&firstTwoMask, out)
	}
	if has&hasThree != 0 && head&firstThreeMask != head&firstTwoMask {
		e.enter(s, i+3, head&firstThreeMask, out)
	}
	if has&hasFour != 0 && head != head&firstThreeMask {
		e.enter(s, i+4, head, out)
	}
}

// heads returns the head at letter i (its class and the next three), and the lengths of
// the words that may begin there, as a set of the bits hasTwo, hasThree and hasFour.
func (e *engine) heads(s *scanner, i int) (head, has uint64) {
	a, b, c, d := s.letter(i), s.letter(i+1), s.letter(i+2), s.letter(i+3)
	head = uint64(a) | uint64(b)<<16 | uint64(c)<<32 | uint64(d)<<48
	return head, e.filter.possibleLengths(a, b, c, d, s.letter(i+4), s.letter(i+5), s.startMark(i))
}

// filterStarts keeps only the starts at which a word's head was found. It checks all
// starts before findAt searches any of them, so that the processor can wait for several
// cache misses at once.
func (e *engine) filterStarts(s *scanner) {
	var kept uint64
	for starts := s.starts; starts != 0; starts &= starts - 1 {
		i := bits.TrailingZeros64(starts)
		_, has := e.heads(s, i)
		// has is at most 7, so (has+7)>>3 is 1 unless has is 0. This avoids a branch.
		kept |= (has + 7) >> 3 << i
	}
	s.starts = kept
}

// startMark returns midWord if letter i is in the middle of an ASCII word, else 0. A word
// that must begin at the start of a word cannot begin there. If letter i is repeated, the
// match may begin at a later repeat, so the result is 0.
func (s *scanner) startMark(i int) uint64 {
	at := s.place[i]
	if at > 0 && i+1 < s.n && s.place[i+1] == at+1 && s.text[at-1] < utf8.RuneSelf && isWord[s.text[at-1]] {
		return midWord
	}
	return 0
}

// enter walks through the subtree of a head and adds the sequences that match. Letter i
// is the first one after the head.
func (e *engine) enter(s *scanner, i int, head uint64, out *candidates) {
	t := &e.trie
	root := t.root(head)
	if root == 0 {
		return
	}

	for n := &t.nodes[root]; ; {
		for _, c := range t.pool[n.label : n.label+uint32(n.size)] {
			if s.letter(i) != c {
				return
			}
			i++
		}

		if n.term != 0 {
			out.sequences[out.n] = n.term - 1
			out.n++
		}

		if n.kids == 0 {
			return
		}
		child := t.child(n, s.letter(i))
		if child == 0 {
			return
		}
		i++
		n = &t.nodes[child]
	}
}

// letter returns the class of letter i, which may be after the window; 0: the text has
// ended.
func (s *scanner) letter(i int) uint16 {
	if i < s.n {
		return s.class[i&(window-1)]
	}
	return s.letterBeyond(i)
}

// letterBeyond returns the class of letter i after the window. It reads the text again,
// which is rare: a word must already match up to the end of the window.
func (s *scanner) letterBeyond(i int) uint16 {
	prev := s.class[s.n-1]
	for at := s.at; at < len(s.text); {
		c, size := s.e.classOf(s.text, at, s.bmp)
		at += size
		if c == 0 || c == prev {
			continue
		}
		if i == s.n {
			return c
		}
		prev = c
		i--
	}
	return 0
}

// isWord marks the ASCII letters and digits.
var isWord = func() (set [utf8.RuneSelf]bool) {
	for r := range set {
		k := fold.KindOf(rune(r))
		set[r] = k == fold.Letter || k == fold.Digit
	}
	return set
}()
