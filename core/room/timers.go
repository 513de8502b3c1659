package room

import (
	"container/heap"

	"github.com/barrage-im/barrage/protocol/ops/shrink"
)

// timers is a heap of the rooms, by the time when they are due.
type timers []*room

// never is a time that no shard reaches.
const never = int64(1) << 62

func (t timers) Len() int { return len(t) }
func (t timers) Less(i, j int) bool {
	if t[i].due != t[j].due {
		return t[i].due < t[j].due
	}
	return t[i].name < t[j].name
}

func (t timers) Swap(i, j int) {
	t[i], t[j] = t[j], t[i]
	t[i].timer, t[j].timer = i, j
}

func (t *timers) Push(x any) {
	r := x.(*room)
	r.timer = len(*t)
	*t = append(*t, r)
}

func (t *timers) Pop() any {
	last := len(*t) - 1
	r := (*t)[last]
	(*t)[last] = nil
	*t = shrink.Slice((*t)[:last])
	r.timer = -1
	return r
}

// set changes the room's due time, and its position in the heap.
func (t *timers) set(r *room, due int64) {
	if r.timer >= 0 && r.due == due {
		return
	}
	r.due = due
	if r.timer < 0 {
		heap.Push(t, r)
	} else {
		heap.Fix(t, r.timer)
	}
}

func (t *timers) remove(r *room) {
	if r.timer >= 0 {
		heap.Remove(t, r.timer)
	}
}
