package cmd

import (
	"fmt"
	"slices"

	"github.com/barrage-im/barrage/filter"
)

// reference is the baseline of "filter bench". It is Aho and Corasick's automaton, with
// a transition for each state and byte (CACM 1975). It is the fastest simple way to
// search for words in bytes. It does less than the engines: it does not fold and does not
// remove overlapping matches.
type reference struct {
	class [256]uint32 // class of each byte; 0: no word has it
	next  []uint32    // transitions by state and class; a state's number is a multiple of width
	size  []uint16    // length in bytes of the longest word that ends in state i; 0: no word ends there
	width uint32      // the number of classes
}

// wordEndFlag is a flag on a transition: a word ends in its target state.
const wordEndFlag = 1 << 31

// maxReference is the maximum size of its table in bytes. 100,000 words take about 0.4
// GB.
const maxReference = 2 << 30

// referenceShape returns how many states and byte classes the words need.
func referenceShape(words []string) (states, width int) {
	used := [256]bool{}
	states, width = 1, 1
	previousWord := ""
	for _, w := range words { // sorted, so the previous word has the longest common prefix
		common := 0
		for common < min(len(w), len(previousWord)) && w[common] == previousWord[common] {
			common++
		}
		states += len(w) - common
		previousWord = w

		for i := range len(w) {
			if !used[w[i]] {
				used[w[i]] = true
				width++
			}
		}
	}
	return states, width
}

// newReference returns an automaton that searches for exactly these words.
func newReference(words []string) (*reference, error) {
	words = slices.Compact(slices.Sorted(slices.Values(words)))
	states, width := referenceShape(words)
	if n := 4 * states * width; n > maxReference {
		return nil, fmt.Errorf("needs %s; the limit is %s", megabytes(n), megabytes(maxReference))
	}

	// Build the trie of the words.
	r := &reference{next: make([]uint32, states*width), size: make([]uint16, states), width: uint32(width)}
	classes, nextFreeState := uint32(0), r.width
	for _, w := range words {
		state := uint32(0)
		for i := range len(w) {
			c := r.class[w[i]]
			if c == 0 {
				classes++
				c = classes
				r.class[w[i]] = c
			}

			to := &r.next[state+c]
			if *to == 0 {
				*to = nextFreeState
				nextFreeState += r.width
			}
			state = *to
		}
		r.size[state/r.width] = uint16(len(w))
	}

	r.complete()
	return r, nil
}

// complete adds the transitions of the failure states, in breadth-first order.
// A state's failure state stands for its longest proper suffix that begins a word. With the
// words "she" and "hers", the failure state of "she" is "he".
func (r *reference) complete() {
	fail := make([]uint32, len(r.size))
	queue := make([]uint32, 1, len(r.size)) // the root
	for i := 0; i < len(queue); i++ {
		state := queue[i]
		failState := fail[state/r.width]
		if r.size[state/r.width] == 0 {
			r.size[state/r.width] = r.size[failState/r.width]
		}

		for c := range r.width {
			to := r.next[state+c]
			switch {
			case to == 0 && state > 0:
				r.next[state+c] = r.next[failState+c]
			case to != 0:
				if state > 0 {
					fail[to/r.width] = r.next[failState+c]
				}
				queue = append(queue, to)
			}
		}
	}

	for i, to := range r.next {
		if r.size[to/r.width] > 0 {
			r.next[i] |= wordEndFlag
		}
	}
}

func (r *reference) bytes() int { return 4*len(r.next) + 2*len(r.size) }

// scan appends the longest word that ends at each place.
func (r *reference) scan(dst []filter.Span, text []byte) []filter.Span {
	state := uint32(0)
	for i, b := range text {
		state = r.next[state&^wordEndFlag+r.class[b]]
		if state&wordEndFlag != 0 {
			dst = append(dst, filter.Span{Start: int32(i + 1 - int(r.size[state&^wordEndFlag/r.width])), End: int32(i + 1)})
		}
	}
	return dst
}
