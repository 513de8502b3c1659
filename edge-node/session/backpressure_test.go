package session

import (
	"testing"
	"time"
)

func TestBacklogBoundsTheAgeOfFrames(t *testing.T) {
	const ms = time.Millisecond
	var b backlog
	var now int64
	for _, frame := range []struct {
		what            string
		drains          uint32
		idle, wait, age time.Duration
	}{
		{"the first frame", 0, 0, 400 * ms, 400 * ms},
		{"the socket stays full", 0, 0, 400 * ms, 800 * ms},
		{"a stall of the process empties nothing", 0, 500 * ms, 0, 800 * ms},
		{"the read that empties it still has old frames", 1, 0, 100 * ms, 900 * ms},
		{"the next read has only newer ones", 2, 0, 50 * ms, 150 * ms},
		{"a read has found nothing", 4, 0, 2000 * ms, 2000 * ms},
		{"a read has blocked", 5, time.Minute, 0, 0},
	} {
		now += int64(frame.idle)
		b.next(frame.drains, now)
		b.add(frame.wait, now)
		now += int64(frame.wait)
		if b.age() != frame.age {
			t.Errorf("%s: age %v, want %v", frame.what, b.age(), frame.age)
		}
	}
	b.add(time.Minute, now)
	rejected := 0
	for ; b.age() > maxBacklog && rejected < 100; rejected++ {
		b.reject(10)
	}
	if rejected != 10 {
		t.Errorf("an endless flood had %d publishes rejected in a row, want 10", rejected)
	}
}
