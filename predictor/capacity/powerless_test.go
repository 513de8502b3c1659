package capacity_test

import (
	"testing"

	"github.com/barrage-im/barrage/predictor/capacity"
)

func TestPriceIsFrozenWhileDecisionsHaveNoEffect(t *testing.T) {
	wanted := func(ready int, powerless bool) (sum int) {
		p, n := newPolicy(t, config()), 30
		for _, load := range day(2000, 1) {
			n = p.Decide(capacity.Tick{Load: load, Replicas: n, Ready: ready, Powerless: powerless}).Replicas
			sum += n
		}
		return sum
	}
	short, plenty, learning := wanted(3, true), wanted(1000, true), wanted(3, false)
	if short != plenty || learning <= short {
		t.Errorf("pod ticks wanted: %d with too few pods, %d with plenty, and %d if the price follows the shortages", short, plenty, learning)
	}
}
