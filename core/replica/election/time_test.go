package election

import "testing"

func TestStartTime(t *testing.T) {
	const (
		stopped = 1_000_000
		now     = 5_000_000
		wrong   = 90_000_000
	)
	counted := func(term uint64) Reading { return Reading{Term: term, TimeMS: now, Sure: true, EstimateMS: now} }
	rebooted := func(term uint64, estimate int64) Reading {
		return Reading{Term: term, TimeMS: stopped, EstimateMS: estimate}
	}

	for _, test := range []struct {
		name     string
		voters   int
		readings []Reading
		want     int64
	}{
		{"one voter has counted", 3, []Reading{rebooted(5, wrong), counted(5)}, now},
		{"counting beats clocks that agree", 3, []Reading{rebooted(5, wrong), rebooted(5, wrong), counted(5)}, now},
		{"it has counted in an older term", 3, []Reading{rebooted(6, 0), counted(5)}, stopped},
		{"clocks agree", 3, []Reading{rebooted(5, now+1500), rebooted(5, now)}, now},
		{"an older term confirms a clock", 3, []Reading{rebooted(6, now), rebooted(5, now)}, now},
		{"only older terms agree", 3, []Reading{rebooted(6, 0), rebooted(5, now), rebooted(5, now)}, stopped},
		{"one of two clocks is wrong", 3, []Reading{rebooted(5, wrong), rebooted(5, now)}, stopped},
		{"one of three clocks is wrong", 3, []Reading{rebooted(5, wrong), rebooted(5, now), rebooted(5, now)}, now},
		{"a minority agrees", 5, []Reading{rebooted(5, wrong), rebooted(5, wrong), rebooted(5, now)}, stopped},
		{"clocks agree on the past", 3, []Reading{rebooted(5, 9000), rebooted(5, 9000)}, stopped},
		{"the only voter", 1, []Reading{rebooted(5, now)}, stopped},
	} {
		if got, _ := StartTime(test.readings, test.voters); got != test.want {
			t.Errorf("%s: got %d, want %d", test.name, got, test.want)
		}
	}
}
