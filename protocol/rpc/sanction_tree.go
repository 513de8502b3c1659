package rpc

import (
	"cmp"
	"hash/maphash"
	"math"
)

// A sanctionTree is a treap of sanctions, sorted by user and action; nil is empty. It is never
// changed: a new version copies one path and shares all other nodes. The priorities are
// hashes of the keys, so the shape depends only on the keys. That makes two versions quick to
// compare.
type sanctionTree struct {
	sanction    *Sanction
	left, right *sanctionTree
	priority    uint64
	end         int64 // the earliest end of a sanction in this tree; noEnd: none ends
}

const noEnd = math.MaxInt64

// treeSeed keeps users from choosing names that make a tree deep. No result depends on it.
var treeSeed = maphash.MakeSeed()

func newLeaf(s *Sanction) *sanctionTree {
	return &sanctionTree{sanction: s, priority: maphash.Comparable(treeSeed, [2]string{s.GetUser(), s.GetAction()})}
}

func compareKeys(a, b *Sanction) int {
	return cmp.Or(cmp.Compare(a.GetUser(), b.GetUser()), cmp.Compare(a.GetAction(), b.GetAction()))
}

// above reports whether t's root belongs above other's root. Neither is nil.
func (t *sanctionTree) above(other *sanctionTree) bool {
	return t.priority > other.priority || t.priority == other.priority && compareKeys(t.sanction, other.sanction) < 0
}

// withChildren returns t's root with other children.
func (t *sanctionTree) withChildren(left, right *sanctionTree) *sanctionTree {
	if left == t.left && right == t.right && t.end != 0 { // a new leaf has no end yet
		return t
	}
	out := &sanctionTree{sanction: t.sanction, priority: t.priority, left: left, right: right}
	out.setEnd()
	return out
}

func (t *sanctionTree) setEnd() {
	t.end = min(t.left.firstEnd(), t.right.firstEnd(), cmp.Or(t.sanction.End(), noEnd))
}

func (t *sanctionTree) firstEnd() int64 {
	if t == nil {
		return noEnd
	}
	return t.end
}

// split returns the sanctions before key and those after it, without the one at key.
func (t *sanctionTree) split(key *Sanction) (before, after *sanctionTree) {
	if t == nil {
		return nil, nil
	}
	switch order := compareKeys(key, t.sanction); {
	case order < 0:
		before, after = t.left.split(key)
		return before, t.withChildren(after, t.right)
	case order > 0:
		before, after = t.right.split(key)
		return t.withChildren(t.left, before), after
	}
	return t.left, t.right
}

// join returns the sanctions of t, followed by those of later.
func (t *sanctionTree) join(later *sanctionTree) *sanctionTree {
	switch {
	case t == nil || later == nil:
		return cmp.Or(t, later)
	case t.above(later):
		return t.withChildren(t.left, t.right.join(later))
	}
	return later.withChildren(t.join(later.left), later.right)
}

// put returns t with a new leaf, which replaces the one with the same key.
func (t *sanctionTree) put(leaf *sanctionTree) *sanctionTree {
	switch {
	case t == nil || !t.above(leaf):
		return leaf.withChildren(t.split(leaf.sanction))
	case compareKeys(leaf.sanction, t.sanction) < 0:
		return t.withChildren(t.left.put(leaf), t.right)
	}
	return t.withChildren(t.left, t.right.put(leaf))
}

// buildTree makes a tree in linear time. list is sorted, and no key is there twice.
func buildTree(list []*Sanction) *sanctionTree {
	var spine []*sanctionTree // from the root down its right side
	// finish pops the nodes that belong under a new node, or all for nil, and returns the highest of them.
	finish := func(newNode *sanctionTree) (top *sanctionTree) {
		for len(spine) > 0 && (newNode == nil || newNode.above(spine[len(spine)-1])) {
			top = spine[len(spine)-1]
			spine = spine[:len(spine)-1]
			top.setEnd()
		}
		return top
	}

	for _, s := range list {
		t := newLeaf(s)
		t.left = finish(t)
		if len(spine) > 0 {
			spine[len(spine)-1].right = t
		}
		spine = append(spine, t)
	}
	return finish(nil)
}

// diffTrees calls yield, in order, for each key whose sanctions differ, until yield returns false. It skips
// the nodes that the trees share. If the cursor after is not nil, it also skips the keys up to and including it.
func diffTrees(prev, next *sanctionTree, after *Sanction, yield func(prev, next *Sanction) bool) bool {
	if prev == next {
		return true
	}

	// Divide both trees at the key of the higher root.
	var key, prevSanction, nextSanction *Sanction
	var prevLeft, prevRight, nextLeft, nextRight *sanctionTree
	switch {
	case next == nil || prev != nil && prev.above(next): // only prev has that key
		key = prev.sanction
		prevSanction = prev.sanction
		prevLeft = prev.left
		prevRight = prev.right
		nextLeft, nextRight = next.split(key)
	case prev == nil || next.above(prev):
		key = next.sanction
		nextSanction = next.sanction
		nextLeft = next.left
		nextRight = next.right
		prevLeft, prevRight = prev.split(key)
	default:
		key = next.sanction
		prevSanction = prev.sanction
		nextSanction = next.sanction
		prevLeft = prev.left
		prevRight = prev.right
		nextLeft = next.left
		nextRight = next.right
	}

	if after == nil || compareKeys(key, after) > 0 {
		if !diffTrees(prevLeft, nextLeft, after, yield) {
			return false
		}
		if !sameSanction(prevSanction, nextSanction) && !yield(prevSanction, nextSanction) {
			return false
		}
	}
	return diffTrees(prevRight, nextRight, after, yield)
}

// appendEnded appends the sanctions that end at now or earlier, in order.
func (t *sanctionTree) appendEnded(list []*Sanction, now int64) []*Sanction {
	if t.firstEnd() > now {
		return list
	}
	list = t.left.appendEnded(list, now)
	if end := t.sanction.End(); end != 0 && end <= now {
		list = append(list, t.sanction)
	}
	return t.right.appendEnded(list, now)
}
