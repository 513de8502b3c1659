package e2e

import (
	"math/rand/v2"
	"testing"

	"github.com/barrage-im/barrage/protocol/rpc"
)

// searchChanges are what an operator requests just before the faults of a round begin, so that they hit its steps.
var searchChanges = []string{"placement", "split", "move"}

// addChanges gives a change to each round of every third seed, except to stories. It has a source of its own, so the
// seed's faults stay the same.
func addChanges(rounds []faultRound, seed uint64) {
	source := rand.New(rand.NewPCG(seed, 3))
	for i := range rounds {
		if seed%3 == 0 && rounds[i].lasts > 0 {
			rounds[i].change = searchChanges[source.IntN(len(searchChanges))]
		}
	}
}

// change requests one of searchChanges, and does not wait for it.
func (s *search) change(t *testing.T, name string) {
	t.Helper()
	room := s.load.Rooms[s.changes.IntN(len(s.load.Rooms))]
	t.Logf("%s of %s", name, room)
	if name == "split" {
		splitShardOf(t, s.Cluster, room)
		return
	}
	if name == "placement" || s.placement == "" {
		s.placement += "p"
		add := &rpc.ChangePlacement{Name: s.placement, Create: true, Survive: new("zone")}
		if s.sixNodes {
			add.Home = new(remoteRegion)
		}
		setPlacement(t, s.Cluster, add)
	}
	if name == "move" { // all rooms, and back with the next change
		room = "room-*"
	}
	place(t, s.Cluster, room, s.placement)
}
