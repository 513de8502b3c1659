package replica

import (
	"math/rand/v2"
	"testing"
	"time"
)

// paceLoad runs a pacer in virtual time, with commits of 1 ms. next returns when the next batch arrives, after one
// that arrived at a time. If waiting is not 0, so many senders wait for their responses. It returns the share of the
// entries that were paced.
func paceLoad(waiting int, next func(time.Duration) time.Duration) float64 {
	const commit, entries = time.Millisecond, 10_000
	var p pacer
	var last, arrival time.Duration
	paced := 0
	for range entries {
		if arrival < last+commit || waiting > 1 {
			p.overlap()
		}
		at := max(arrival, last+commit)
		if p.on() {
			at = max(at, last+paceEvery)
			paced++
		}
		batches, newest := 0, arrival
		for ; arrival <= at && (waiting == 0 || batches < waiting); batches++ {
			newest, arrival = arrival, next(arrival)
		}
		p.proposed(batches, at-newest)
		last = at
		if waiting > 0 {
			arrival = next(last + commit)
		}
	}
	return float64(paced) / entries
}

func TestEntriesArePacedOnlyWhereWaitingFillsThem(t *testing.T) {
	for _, c := range []struct {
		name        string
		waiting     int
		gap         time.Duration // between two batches, on average
		least, most float64
	}{
		{"one sender that waits for each answer", 1, 100 * time.Microsecond, 0, 0.001},
		{"four such senders", 4, 100 * time.Microsecond, 0, 0.01},
		{"10 messages a second", 0, 100 * time.Millisecond, 0, 0.01},
		{"100 messages a second", 0, 10 * time.Millisecond, 0, 0.01},
		{"1,000 messages a second", 0, time.Millisecond, 0.9, 1},
	} {
		source := rand.New(rand.NewPCG(1, 2))
		got := paceLoad(c.waiting, func(at time.Duration) time.Duration { return at + time.Duration(source.ExpFloat64()*float64(c.gap)) })
		if got < c.least || got > c.most {
			t.Errorf("%s: %.4f of the entries were paced; want %v to %v", c.name, got, c.least, c.most)
		}
	}
}
