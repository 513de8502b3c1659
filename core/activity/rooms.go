package activity

import (
	"sync"

	"github.com/barrage-im/barrage/core/room"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

const (
	// windowMS is the length of a window. A rate covers the current window and the one before it.
	windowMS = 3000
	// maxCounted bounds the rooms in a window. A room that has more than 1/maxCounted of its shard's messages is
	// always among them.
	maxCounted = 256
)

// Rooms finds the busiest rooms of one shard in bounded memory, with the summary of Misra and Gries. It goes by the
// shard's time, so a replica that catches up counts old messages as old. The zero value is ready to use.
type Rooms struct {
	mu                sync.Mutex // guards the fields below
	window            int64      // the number of the current window
	current, previous map[string]tally
}

type tally struct {
	messages uint64 // since the room entered the window
	weight   uint64 // decreases when another room needs a place; at 0, this room is evicted
}

// Applied counts the messages of a log entry. It takes constant time for each message, on average.
func (r *Rooms) Applied(e *room.Effects) {
	if len(e.Blocks) == 0 {
		return
	}

	r.mu.Lock()
	defer r.mu.Unlock()
	r.advance(e.Time)
	for i := range e.Blocks {
		b := &e.Blocks[i]
		if protocol.IsFeed(b.Room) {
			continue
		}

		counted, known := r.current[b.Room]
		hasPlace := known || len(r.current) < maxCounted
		if !hasPlace {
			hasPlace = r.evict(uint64(b.Count))
		}
		if hasPlace {
			r.current[b.Room] = tally{messages: counted.messages + uint64(b.Count), weight: counted.weight + uint64(b.Count)}
		}
	}
}

// evict tries to make space for a room with n messages. It lowers all weights by n, or by the lowest weight if that is
// less, and removes the rooms that reach 0. It reports whether there is space now.
func (r *Rooms) evict(n uint64) bool {
	for _, t := range r.current {
		n = min(n, t.weight)
	}
	for name, t := range r.current {
		t.weight -= n
		if t.weight == 0 {
			delete(r.current, name)
		} else {
			r.current[name] = t
		}
	}
	return len(r.current) < maxCounted
}

// advance moves on to the window that contains nowMS. It never moves back.
func (r *Rooms) advance(nowMS int64) {
	if r.current == nil {
		r.current, r.previous = map[string]tally{}, map[string]tally{}
	}

	// After two steps, both windows are empty.
	for range min(nowMS/windowMS-r.window, 2) {
		r.current, r.previous = r.previous, r.current
		clear(r.current)
	}
	r.window = max(r.window, nowMS/windowMS)
}

// Busiest returns the busiest rooms at the shard's time nowMS, without their members.
func (r *Rooms) Busiest(nowMS int64) []*rpc.RoomActivity {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.advance(nowMS)

	// The counts cover the whole previous window, and the part of the current one that has passed.
	seconds := float64(windowMS+max(nowMS-r.window*windowMS, 0)) / 1000
	var all []*rpc.RoomActivity
	for name, t := range r.current {
		all = append(all, &rpc.RoomActivity{Room: name, MessagesPerS: float64(t.messages+r.previous[name].messages) / seconds})
	}
	for name, t := range r.previous {
		if _, listed := r.current[name]; !listed {
			all = append(all, &rpc.RoomActivity{Room: name, MessagesPerS: float64(t.messages) / seconds})
		}
	}
	return rpc.Busiest(all)
}
