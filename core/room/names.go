package room

import (
	"cmp"
	"slices"

	"github.com/barrage-im/barrage/protocol/ops/shrink"
)

// names keeps the rooms sorted by name, for paging. It is a list of short sorted runs, so adding a room costs only a
// search and a small copy, however many rooms there are.
type names struct {
	runs [][]*room // ascending, no run is empty
}

// maxRun bounds a run. Copying its 4 KiB of pointers takes much less than 1 µs.
const maxRun = 512

func byName(r *room, name string) int { return cmp.Compare(r.log.Name(), name) }

// run returns the index of the run that contains name, or would contain it.
func (n *names) run(name string) int {
	i, found := slices.BinarySearchFunc(n.runs, name, func(run []*room, name string) int { return byName(run[0], name) })
	if !found && i > 0 {
		i--
	}
	return i
}

func (n *names) insert(r *room) {
	if len(n.runs) == 0 {
		n.runs = [][]*room{{r}}
		return
	}

	i := n.run(r.log.Name())
	at, _ := slices.BinarySearchFunc(n.runs[i], r.log.Name(), byName)
	n.runs[i] = slices.Insert(n.runs[i], at, r)

	if len(n.runs[i]) > maxRun {
		left, right := n.runs[i][:maxRun/2], n.runs[i][maxRun/2:]
		n.runs[i] = slices.Clone(left)
		n.runs = slices.Insert(n.runs, i+1, slices.Clone(right))
	}
}

func (n *names) remove(r *room) {
	i := n.run(r.log.Name())
	at, _ := slices.BinarySearchFunc(n.runs[i], r.log.Name(), byName)
	n.runs[i] = shrink.Slice(slices.Delete(n.runs[i], at, at+1))
	if len(n.runs[i]) == 0 {
		n.runs = slices.Delete(n.runs, i, i+1)
	}
}

// after visits the rooms after name in order, until visit returns false.
func (n *names) after(name string, visit func(*room) bool) {
	if len(n.runs) == 0 {
		return
	}
	for i := n.run(name); i < len(n.runs); i++ {
		for _, r := range n.runs[i] {
			if r.log.Name() > name && !visit(r) {
				return
			}
		}
	}
}
