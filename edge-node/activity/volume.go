package activity

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/barrage-im/barrage/protocol/rpc"
)

const (
	// volumePeriod is the shortest time over which the rates of bytes are taken.
	volumePeriod = 5 * time.Second
	// maxLargeSenders bounds the senders that are compared. The largest one is among the first to appear in a period.
	maxLargeSenders = 1024
)

// volume counts the bytes of the messages that go to core, and finds out who sends the most. Any goroutine may use it.
type volume struct {
	total atomic.Uint64

	mu     sync.Mutex // guards the fields below
	began  time.Time
	byUser map[string]uint64

	// The rates of the last complete period.
	perSecond        uint64
	largest          string
	largestPerSecond uint64
}

func (v *volume) attribute(user string, bytes uint64) {
	v.mu.Lock()
	defer v.mu.Unlock()

	if v.byUser == nil {
		v.byUser = map[string]uint64{}
	}
	if _, known := v.byUser[user]; known || len(v.byUser) < maxLargeSenders {
		v.byUser[user] += bytes
	}
}

// report adds the rates to a report.
func (v *volume) report(to *rpc.Experience, now time.Time) {
	v.mu.Lock()
	defer v.mu.Unlock()

	if elapsed := now.Sub(v.began); elapsed >= volumePeriod {
		v.largest = ""
		for user, bytes := range v.byUser {
			if bytes > v.byUser[v.largest] {
				v.largest = user
			}
		}

		v.largestPerSecond = uint64(float64(v.byUser[v.largest]) / elapsed.Seconds())
		v.perSecond = uint64(float64(v.total.Swap(0)) / elapsed.Seconds())
		v.byUser = nil
		v.began = now
	}

	to.SentBytesPerS = v.perSecond
	to.LargestSender = v.largest
	to.LargestSenderBytesPerS = v.largestPerSecond
}
