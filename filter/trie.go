package filter

import (
	"cmp"
	"slices"
)

// A trie finds the class sequences that begin at a place. It consists of flat slices
// without pointers, so the garbage collector does not scan it. The first four classes of
// a sequence are its head, and a hash table leads from the head to a subtree. This saves
// a cache miss for each level that need not be walked. Sequences of two and three classes
// have a subtree of their own. The nodes below are in breadth-first order. A node has a
// label: the classes that all sequences below it share.
//
// For example, "market" and "marker" share the head "mark". Its node has the label "e", and
// the children r and t.
type trie struct {
	roots []root // hash table by head
	nodes []node
	class []uint16      // class that leads from the parent to the node, parallel to nodes
	pool  []uint16      // labels
	ones  []singleClass // sequences of a single class, ascending
}

type root struct { // 16 bytes, so an entry never crosses a cache line
	head uint64 // 0: the entry is free
	node uint32
}

// headClasses is the number of classes in a head.
const headClasses = 4

// headOf packs the first classes of a sequence into one number, the first in the lowest
// bits. A shorter sequence is padded with zeros.
func headOf(s []uint16) (head uint64) {
	for i, c := range s[:min(len(s), headClasses)] {
		head |= uint64(c) << (16 * i)
	}
	return head
}

type node struct { // 16 bytes
	label      uint32 // index in pool
	firstChild uint32 // index of the first child; the children are consecutive and ascend by class
	term       uint32 // 1 + number of the sequence that ends here; 0: none
	size       uint16 // of the label
	kids       uint16 // number of children
}

type singleClass struct {
	class uint16
	term  uint32 // number of the sequence; unlike in node.term, 1 is not added
}

// A pendingNode is a node whose label and children are not built yet.
type pendingNode struct {
	node, depth uint32
	lo, hi      uint32 // range of the sequences below the node
}

// newTrie returns a trie of sequences, which must be sorted and distinct.
func newTrie(sequences [][]uint16) trie {
	var t trie
	t.addNode(0) // index 0 means "no node"

	var heads []pendingNode
	for lo := 0; lo < len(sequences); {
		s := sequences[lo]
		if len(s) == 1 {
			t.ones = append(t.ones, singleClass{s[0], uint32(lo)})
			lo++
			continue
		}

		hi := lo + 1
		for hi < len(sequences) && headOf(sequences[hi]) == headOf(s) {
			hi++
		}
		depth := uint32(min(len(s), headClasses))
		heads = append(heads, pendingNode{node: t.addNode(0), depth: depth, lo: uint32(lo), hi: uint32(hi)})
		lo = hi
	}

	for level := heads; len(level) > 0; {
		var below []pendingNode
		for _, pending := range level {
			below = t.expand(below, pending, sequences)
		}
		level = below
	}
	t.indexHeads(heads, sequences)

	t.nodes = slices.Clip(t.nodes)
	t.class = slices.Clip(t.class)
	t.pool = slices.Clip(t.pool)
	return t
}

// addNode adds an empty node to which a class leads, and returns its index.
func (t *trie) addNode(class uint16) uint32 {
	t.nodes = append(t.nodes, node{})
	t.class = append(t.class, class)
	return uint32(len(t.nodes) - 1)
}

// expand builds a node, and appends its children to below.
func (t *trie) expand(below []pendingNode, pending pendingNode, sequences [][]uint16) []pendingNode {
	lo := pending.lo
	group := sequences[lo:pending.hi]
	depth := int(pending.depth)

	// The sequences are sorted, so all of them share what the first and the last share.
	common := commonPrefixLen(group[0], group[len(group)-1], depth)
	n := node{label: uint32(len(t.pool)), size: uint16(common - depth)}
	t.pool = append(t.pool, group[0][depth:common]...)

	if len(group[0]) == common { // this sequence ends here
		n.term = lo + 1
		group = group[1:]
		lo++
	}

	// The others get one child for each class that follows the label.
	n.firstChild = uint32(len(t.nodes))
	for len(group) > 0 {
		class := group[0][common]
		count := 1
		for count < len(group) && group[count][common] == class {
			count++
		}

		below = append(below, pendingNode{node: t.addNode(class), depth: uint32(common) + 1, lo: lo, hi: lo + uint32(count)})
		n.kids++
		lo += uint32(count)
		group = group[count:]
	}

	t.nodes[pending.node] = n
	return below
}

// indexHeads builds the hash table of the heads. It uses linear probing, and is at most half full.
func (t *trie) indexHeads(heads []pendingNode, sequences [][]uint16) {
	size := 4
	for size < 2*len(heads) {
		size *= 2
	}

	t.roots = make([]root, size)
	for _, head := range heads {
		r := root{head: headOf(sequences[head.lo]), node: head.node}
		at := t.slot(r.head)
		for t.roots[at].head != 0 {
			at = (at + 1) & (size - 1)
		}
		t.roots[at] = r
	}
}

// commonPrefixLen returns the length of the common prefix of two sequences that are equal up to
// depth.
func commonPrefixLen(a, b []uint16, depth int) int {
	for depth < len(a) && depth < len(b) && a[depth] == b[depth] {
		depth++
	}
	return depth
}

func (t *trie) slot(head uint64) int {
	return int(head*spread64>>32) & (len(t.roots) - 1)
}

// root returns the root node of a head's subtree, or 0.
func (t *trie) root(head uint64) uint32 {
	for at := t.slot(head); ; at++ {
		switch r := &t.roots[at&(len(t.roots)-1)]; r.head {
		case head:
			return r.node
		case 0:
			return 0
		}
	}
}

// child returns the child for a class, or 0.
func (t *trie) child(n *node, c uint16) uint32 {
	lo, hi := int(n.firstChild), int(n.firstChild)+int(n.kids)
	// Use a binary search until few children are left, and then a linear one.
	for hi-lo > 8 {
		if mid := (lo + hi) / 2; t.class[mid] <= c {
			lo = mid
		} else {
			hi = mid
		}
	}
	for ; lo < hi; lo++ {
		if t.class[lo] == c {
			return uint32(lo)
		}
	}
	return 0
}

// one returns the sequence that consists of a single class.
func (t *trie) one(c uint16) (term uint32, ok bool) {
	i, ok := slices.BinarySearchFunc(t.ones, c, func(o singleClass, c uint16) int { return cmp.Compare(o.class, c) })
	if !ok {
		return 0, false
	}
	return t.ones[i].term, true
}

func (t *trie) bytes() int {
	return 16*len(t.roots) + 16*len(t.nodes) + 2*len(t.class) + 2*len(t.pool) + 8*len(t.ones)
}
