package monitor

import (
	"math/rand/v2"
	"testing"
)

func TestDisconnectsEvictOnlyTheOldest(t *testing.T) {
	var all disconnects
	r := rand.New(rand.NewPCG(1, 2))
	users := make([]uint64, 2*maxDisconnects)
	for i := range users {
		users[i] = r.Uint64()
		all.put(disconnect{user: users[i]})
	}
	wrong := 0
	for i, user := range users {
		if _, found := all.take(user); found != (i >= maxDisconnects) {
			wrong++
		}
	}
	if wrong > 0 {
		t.Errorf("%d of %d users were kept or evicted out of order", wrong, len(users))
	}
}
