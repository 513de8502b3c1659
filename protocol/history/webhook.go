package history

import (
	"iter"
	"maps"
	"slices"
)

// asReceived reads a history as the receiver of a webhook must. It drops events whose id
// was already received. It turns a loss in a queue into one Lost for each room that may
// be in that queue.
func asReceived(report *Report, events []Event) iter.Seq[*Event] {
	return func(yield func(*Event) bool) {
		type key struct{ client, id string }
		handled := map[key]*Event{}
		var queues map[string]string

		for i := range events {
			e := &events[i]
			if e.EventID != "" {
				k := key{e.Client, e.EventID}
				if first := handled[k]; first != nil {
					checkRepetition(report, *first, *e)
					continue
				}
				handled[k] = e
			}

			if e.Kind != Lost {
				if !yield(e) {
					return
				}
				continue
			}

			report.Gaps++
			if queues == nil {
				queues = queuesOfRooms(events)
			}
			for _, room := range slices.Sorted(maps.Keys(queues)) {
				lost := *e
				lost.Room = room
				if queue := queues[room]; (queue == "" || queue == e.Queue) && !yield(&lost) {
					return
				}
			}
		}
	}
}

// checkRepetition checks that a receiver loses nothing by dropping an event with a
// repeated id.
func checkRepetition(report *Report, first, again Event) {
	report.Repeated++
	both := []Event{first, again}
	// A repeated event may differ only in the time at which it arrived.
	again.At = first.At
	if again != first {
		report.add(C2EventID, again.Room, both, "%s got two different events with the id %s", again.Client, again.EventID)
	}
}

// queuesOfRooms maps every room to its webhook queue. The value is "" if no event names the room's queue; such a room
// may be in any queue.
func queuesOfRooms(events []Event) map[string]string {
	queues := map[string]string{}
	for i := range events {
		if e := &events[i]; e.Kind != Lost && queues[e.Room] == "" {
			queues[e.Room] = e.Queue
		}
	}
	return queues
}
