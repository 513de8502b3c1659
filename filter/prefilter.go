package filter

// The prefilter says at which letters of a text a word may begin. It may be wrong about a
// place, but it never misses a word.
//
// It is a shift-and automaton over pairs of neighbouring letters, like Hyperscan's FDR
// (Wang et al., NSDI 2019). Each word belongs to one of 16 buckets. For each pair of
// letters, the table has one bit for each bucket and each of the first 4 places in a
// word: the bit is set if a word of the bucket has the pair at that place. For places
// after the end of a word, the bit is set for every pair.
//
// For example, "scam" sets its bucket's bit for "sc" at place 0, "ca" at place 1, "am" at
// place 2, and every pair at place 3. A text passes where four pairs in a row have these bits.
//
// The head of a word is its first four classes, packed into a uint64.
type prefilter struct {
	table []uint64 // by hash of two classes; bits 16*k to 16*k+15 are for place k
	heads []uint64 // Bloom filter of the words' heads
}

const (
	places  = 4
	buckets = 16
	reach   = places + 1 // number of letters that the automaton must read to decide about the first of them

	minTable, maxTable = 9, 17  // log2 of the table's length: at most 1 MiB
	minHeads, maxHeads = 12, 21 // log2 of the bits in heads: at most 256 KiB
)

// Odd numbers near 2^64 and 2^32 divided by the golden ratio, for multiplicative hashing
// (Knuth, TAOCP 6.4).
const (
	spread64 = 0x9e3779b97f4a7c15
	spread32 = 0x9e3779b1
)

// hashPair hashes two classes to maxTable bits. The later class is in the low half of
// k.
func hashPair(k uint32) uint64 { return uint64(k) * spread64 >> (64 - maxTable) }

// newPrefilter returns a prefilter of class sequences. begins[i] says that all patterns of
// sequence i must begin at the start of a word.
func newPrefilter(sequences [][]uint16, begins []bool) prefilter {
	n := 0
	for _, s := range sequences {
		if len(s) > 1 {
			n++
		}
	}
	p := prefilter{
		table: make([]uint64, 1<<bitsFor(2*n, minTable, maxTable)),
		heads: make([]uint64, 1<<bitsFor(20*n, minHeads, maxHeads)/64),
	}

	always := uint64(0)
	for i, s := range sequences {
		if len(s) > 1 {
			always |= p.add(s, begins[i])
		}
	}
	for i := range p.table {
		p.table[i] |= always
	}
	return p
}

// bitsFor returns log2 of n, rounded up and kept within the limits.
func bitsFor(n, minBits, maxBits int) int {
	for 1<<minBits < n && minBits < maxBits {
		minBits++
	}
	return minBits
}

// add adds a sequence. It returns the bits for the places after its end, which must be
// set for every pair.
func (p *prefilter) add(s []uint16, begins bool) (always uint64) {
	pairs := min(len(s)-1, places)
	bucket := bucketOf(s)
	for i := range pairs {
		h := hashPair(uint32(s[i])<<16 | uint32(s[i+1]))
		p.table[int(h)&(len(p.table)-1)] |= 1 << (buckets*i + bucket)
	}
	for i := pairs; i < places; i++ {
		always |= 1 << (buckets*i + bucket)
	}

	head := headOf(s)
	if len(s) >= longClasses {
		head = extendHead(head, s[4], s[5])
	}
	p.addHead(head)
	if !begins {
		p.addHead(head ^ midWord)
	}
	return always
}

// midWord is XORed into the head of a word that may also begin in the middle of another
// word.
const midWord = 0xa5a5a5a5a5a5a5a5

// headHash returns the index in heads and the bits that a head sets there.
func headHash(head uint64) (word, bits uint64) {
	h := head * spread64
	// The top bits of the hash select a 64-bit word, and three other groups of six bits each select a bit in it.
	return h >> (64 - maxHeads + 6), 1<<(h>>26&63) | 1<<(h>>32&63) | 1<<(h>>38&63)
}

func (p *prefilter) addHead(head uint64) {
	word, bits := headHash(head)
	p.heads[int(word)&(len(p.heads)-1)] |= bits
}

func (p *prefilter) hasHead(head uint64) bool {
	word, bits := headHash(head)
	return p.heads[word&uint64(len(p.heads)-1)]&bits == bits
}

// Words of at least longClasses classes are recognised by six classes instead of four,
// because many words of an alphabet share the first four.
const longClasses = 6

// extendHead mixes the fifth and sixth class, e and f, into a head.
func extendHead(head uint64, e, f uint16) uint64 {
	return head ^ uint64(uint32(e)|uint32(f)<<16)*spread32
}

// These masks select the first two or three classes of a head.
const (
	firstTwoMask   = 1<<32 - 1
	firstThreeMask = 1<<48 - 1
)

// Lengths of the words that may begin at a place, in classes.
const (
	hasTwo = 1 << iota
	hasThree
	hasFour // or more
)

// Masks of the buckets, by the number of classes in their words.
const (
	bucketsTwo   = 0x0001
	bucketsThree = 0x0002
	bucketsFour  = 0xfffc // or more
	bucketsFive  = 0xffe0 // or more
)

// row returns the table's bits for two neighbouring letters.
func (p *prefilter) row(a, b uint16) uint64 {
	return p.table[hashPair(uint32(a)<<16|uint32(b))&uint64(len(p.table)-1)]
}

// possibleLengths returns the lengths of the words that may begin with the six letters a to f. It
// checks the pairs first, then the heads; this rejects most of the places that run
// returns. mark is midWord or 0.
func (p *prefilter) possibleLengths(a, b, c, d, e, f uint16, mark uint64) (has uint64) {
	liveBuckets := p.row(a, b) & (p.row(b, c) >> buckets) & (p.row(c, d) >> (2 * buckets)) & (p.row(d, e) >> (3 * buckets))
	head := uint64(a) | uint64(b)<<16 | uint64(c)<<32 | uint64(d)<<48

	if liveBuckets&bucketsTwo != 0 && p.hasHead(head&firstTwoMask^mark) {
		has = hasTwo
	}
	if liveBuckets&bucketsThree != 0 && p.hasHead(head&firstThreeMask^mark) {
		has |= hasThree
	}
	if liveBuckets&bucketsFour != 0 && p.hasHead(head^mark) || liveBuckets&bucketsFive != 0 && p.hasHead(extendHead(head, e, f)^mark) {
		has |= hasFour
	}
	return has
}

// bucketOf separates words by length, because the bits of a short word would let too many
// long ones pass. It also separates words by their first letters, so that the beginning
// of one word does not combine with the rest of another.
func bucketOf(s []uint16) int {
	h := int((uint32(s[0])<<16 | uint32(s[1])) * spread32 >> 16)
	switch len(s) {
	case 2:
		return 0
	case 3:
		return 1
	case 4:
		return 2 + h%3
	default:
		return 5 + h%11
	}
}

func (p *prefilter) bytes() int { return 8 * (len(p.table) + len(p.heads)) }

// run feeds classes to the automaton. last is the class before them, and state is the second result of the previous call.
//
// starts has a bit for each letter at which a word may begin, with earlier letters in higher bits. The automaton must
// read ahead to decide, so bit 0 is for the letter that is reach-1 places before the final one.
//
// run has no branches, so the processor can overlap the table look-ups. It is not inlined, so that all its variables
// stay in registers.
//
//go:noinline
func (p *prefilter) run(class []uint16, last uint16, state uint64) (starts uint64, _ uint64) {
	table := p.table
	if len(table) == 0 {
		return 0, 0
	}

	pair := uint32(last)
	for _, c := range class {
		pair = pair<<16 | uint32(c)
		// Move each bucket to its next place, start all buckets at place 0, and keep those that have the pair.
		state = (state<<buckets | (1<<buckets - 1)) & table[hashPair(pair)&uint64(len(table)-1)]
		// The sum carries into bit 16 if any bucket has reached the last place.
		starts = starts<<1 | (state>>(buckets*(places-1))+(1<<buckets-1))>>buckets
	}
	return starts, state
}
