package idle_test

import (
	"math/rand/v2"
	"reflect"
	"testing"
	"time"

	"github.com/barrage-im/barrage/protocol/cluster/idle"
)

func TestLostStateIsRestoredOnce(t *testing.T) {
	r := rand.New(rand.NewPCG(5, 6))
	for range 200 {
		whole := random(r, 5)
		extra := random(r, 5)
		whole.Add(extra, now)
		var fresh idle.Counts
		for range 3 { // several processes have the counts
			fresh.Raise(whole, now)
			fresh.Raise(extra, now) // one of them has only a part
		}
		if !reflect.DeepEqual(fresh.Append(nil), whole.Append(nil)) {
			t.Fatalf("%v was restored as %v", whole, fresh)
		}
		if fresh.Raise(extra, now) || fresh.Raise(random(r, 4), now) {
			t.Fatal("Raise reported a change for known counts or an earlier epoch")
		}
	}
}

func TestLaterEpochReplaces(t *testing.T) {
	var old, renewed idle.Counts
	old.Epoch, renewed.Epoch = 4, 5
	old.Observe(time.Hour, false, 9*idle.Unit, now)
	renewed.Observe(time.Minute, false, idle.Unit, now)
	if !old.Raise(renewed, now) {
		t.Error("Raise reported no change for a later epoch")
	}
	if alive, _ := old.Total(); alive != 1 {
		t.Errorf("%v observations, want only the one of the later epoch", alive)
	}
}

// In each bin the larger number wins, and only a larger number is reported as a change.
func TestRaiseTakesTheLargerNumbers(t *testing.T) {
	counts := func(bins ...idle.Bin) idle.Counts {
		return idle.Counts{Epoch: 5, Hour: uint32(now.Unix() / 3600), Bins: bins}
	}
	mine := counts(idle.Bin{At: 3, Alive: 5, Dead: 1}, idle.Bin{At: 9, Alive: 2})
	for _, test := range []struct {
		o    idle.Counts
		news bool
		want idle.Counts
	}{
		{counts(idle.Bin{At: 3, Alive: 4, Dead: 1}), false, mine.Clone()},
		{counts(idle.Bin{At: 3, Alive: 4, Dead: 2}), true, counts(idle.Bin{At: 3, Alive: 5, Dead: 2}, idle.Bin{At: 9, Alive: 2})},
		{counts(idle.Bin{At: 9, Alive: 7}), true, counts(idle.Bin{At: 3, Alive: 5, Dead: 2}, idle.Bin{At: 9, Alive: 7})},
		{counts(idle.Bin{At: 1, Dead: 1}, idle.Bin{At: 9, Alive: 1}, idle.Bin{At: 20, Alive: 1}), true, counts(
			idle.Bin{At: 1, Dead: 1}, idle.Bin{At: 3, Alive: 5, Dead: 2}, idle.Bin{At: 9, Alive: 7}, idle.Bin{At: 20, Alive: 1})},
		{counts(idle.Bin{At: 4, Alive: 1}), true, counts(
			idle.Bin{At: 1, Dead: 1}, idle.Bin{At: 3, Alive: 5, Dead: 2}, idle.Bin{At: 4, Alive: 1}, idle.Bin{At: 9, Alive: 7}, idle.Bin{At: 20, Alive: 1})},
	} {
		if news := mine.Raise(test.o, now); news != test.news || !reflect.DeepEqual(mine, test.want) {
			t.Errorf("after Raise(%v) the counts are %v (changed: %v), want %v", test.o, mine, news, test.want)
		}
	}
}
