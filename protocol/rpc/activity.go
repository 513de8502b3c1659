package rpc

import (
	"cmp"
	"slices"
	"time"
)

const (
	// ActivityEvery is the time between two reports of an edge.
	ActivityEvery = 2 * time.Second
	// ActivityStale is the age at which a report no longer counts. One report may be lost.
	ActivityStale = 5 * time.Second
	// BusiestRooms is how many rooms the live figures name.
	BusiestRooms = 20
)

// Busiest sorts rooms by their rate, and returns the first BusiestRooms.
func Busiest(rooms []*RoomActivity) []*RoomActivity {
	slices.SortFunc(rooms, func(a, b *RoomActivity) int {
		return cmp.Or(cmp.Compare(b.GetMessagesPerS(), a.GetMessagesPerS()), cmp.Compare(a.GetRoom(), b.GetRoom()))
	})
	return rooms[:min(len(rooms), BusiestRooms)]
}
