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
type trie struct {
	roots []root // hash table by head
	nodes []node
	class []uint16 // class that leads from the parent to the node, parallel to nodes
	pool  []uint16 // labels
	ones  []one    // sequences of a single class, ascending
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
	label uint32 // index in pool
	first uint32 // index of the first child; the children are consecutive and ascend by class
	term  uint32 // 1 + number of the sequence that ends here; 0: none
	size  uint16 // of the label
	kids  uint16
}

type one struct {
	class uint16
	term  uint32
}

// newTrie returns a trie of sequences, which must be sorted and distinct.
func newTrie(sequences [][]uint16) trie {
	var t trie
	t.nodes = append(t.nodes, node{}) // index 0 means "no node"
	t.class = append(t.class, 0)
	type job struct {
		node, depth uint32
		lo, hi      uint32 // range of the sequences below the node
	}
	var jobs []job
	for lo := 0; lo < len(sequences); {
		s := sequences[lo]
		if len(s) == 1 {
			t.ones = append(t.ones, one{s[0], uint32(lo)})
			lo++
			continue
		}
		hi := lo + 1
		for hi < len(sequences) && headOf(sequences[hi]) == headOf(s) {
			hi++
		}
		depth := uint32(min(len(s), headClasses))
		jobs = append(jobs, job{node: uint32(len(t.nodes)), depth: depth, lo: uint32(lo), hi: uint32(hi)})
		t.nodes = append(t.nodes, node{})
		t.class = append(t.class, 0)
		lo = hi
	}
	groups := jobs
	for len(jobs) > 0 {
		var below []job
		for _, j := range jobs {
			n := node{label: uint32(len(t.pool))}
			group := sequences[j.lo:j.hi]
			depth := int(j.depth)
			common := shared(group[0], group[len(group)-1], depth)
			t.pool = append(t.pool, group[0][depth:common]...)
			n.size = uint16(common - depth)
			if len(group[0]) == common {
				n.term = j.lo + 1
				group = group[1:]
				j.lo++
			}
			n.first = uint32(len(t.nodes))
			for len(group) > 0 {
				c := group[0][common]
				k := 1
				for k < len(group) && group[k][common] == c {
					k++
				}
				below = append(below, job{node: uint32(len(t.nodes)), depth: uint32(common) + 1, lo: j.lo, hi: j.lo + uint32(k)})
				t.nodes = append(t.nodes, node{})
				t.class = append(t.class, c)
				n.kids++
				j.lo += uint32(k)
				group = group[k:]
			}
			t.nodes[j.node] = n
		}
		jobs = below
	}
	size := 4
	for size < 2*len(groups) {
		size *= 2
	}
	t.roots = make([]root, size)
	for _, j := range groups {
		r := root{head: headOf(sequences[j.lo]), node: j.node}
		at := t.slot(r.head)
		for t.roots[at].head != 0 {
			at = (at + 1) & (size - 1)
		}
		t.roots[at] = r
	}
	t.nodes, t.class, t.pool = slices.Clip(t.nodes), slices.Clip(t.class), slices.Clip(t.pool)
	return t
}

// shared returns the length of the common prefix of two sequences that are equal up to
// depth.
func shared(a, b []uint16, depth int) int {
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
	lo, hi := int(n.first), int(n.first)+int(n.kids)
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
	i, ok := slices.BinarySearchFunc(t.ones, c, func(o one, c uint16) int { return cmp.Compare(o.class, c) })
	if !ok {
		return 0, false
	}
	return t.ones[i].term, true
}

func (t *trie) bytes() int {
	return 16*len(t.roots) + 16*len(t.nodes) + 2*len(t.class) + 2*len(t.pool) + 8*len(t.ones)
}
