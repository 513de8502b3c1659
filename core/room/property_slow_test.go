package room_test

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/barrage-im/barrage/core/machine/machinetest"
)

// maxCooldowns is so low that random logs reach it.
const maxCooldowns = 2

// cooldownModel is the observer's model of slow mode, by rpc.UserInRoom.
type cooldownModel map[string]struct{ since, until int64 }

// cooldownFor returns the slow mode that applies to a publish, in ms.
func (o *observer) cooldownFor(c sentCommand) int64 {
	if o.level < 3 || c.service || c.rank > 0 {
		return 0
	}
	return int64(o.slow[c.room])
}

// wait returns by how much a publish is too early.
func (m cooldownModel) wait(who string, pause, now int64) int64 {
	return min(m[who].until, m[who].since+pause) - now
}

func (m cooldownModel) begin(who string, pause, now int64) {
	if pause == 0 {
		return
	}
	delete(m, who)
	if len(m) == maxCooldowns {
		delete(m, slices.MinFunc(slices.Collect(maps.Keys(m)), func(a, b string) int {
			return cmp.Or(cmp.Compare(m[a].until, m[b].until), cmp.Compare(a, b))
		}))
	}
	m[who] = struct{ since, until int64 }{now, now + pause}
}

func (m cooldownModel) expire(now int64) {
	for who, x := range m {
		if x.until <= now {
			delete(m, who)
		}
	}
}

func (m cooldownModel) compare(r *replica) error {
	if stored := machinetest.Keys(&r.store, 'z'); len(stored) != len(m) {
		return fmt.Errorf("the stored pauses are %q, want %v", stored, m)
	}
	return nil
}
