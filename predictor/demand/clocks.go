package demand

import (
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/barrage-im/barrage/protocol/ops/steady"
)

const (
	// maxClocks limits the stored readings. A hundred are enough for a good median.
	maxClocks = 100
	// maxAhead is the largest plausible difference. It allows for a machine whose clock
	// starts at 1970 after each boot.
	maxAhead = 100 * 365 * 24 * time.Hour
)

// clocks records how far the clocks of servers are ahead of the local time, as package steady measures it.
type clocks struct {
	mu    sync.Mutex // guards the field below
	ahead []time.Duration
}

// add records the Date header of a response. Without one, it uses this machine's clock.
func (c *clocks) add(date string, requested, responded time.Time) {
	from, to := steady.Nano(requested), steady.Nano(responded)
	reported := responded
	local := time.Unix(0, to)
	if at, err := http.ParseTime(date); err == nil {
		// A Date is truncated to whole seconds, so compare the middle of its second with the middle of the request.
		reported = at.Add(time.Second / 2)
		local = time.Unix(0, from+(to-from)/2)
	}

	// Round(0) strips the monotonic reading, which leaves the wall clock time.
	ahead := reported.Round(0).Sub(local)
	if ahead.Abs() > maxAhead {
		return
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.ahead) < maxClocks {
		c.ahead = append(c.ahead, ahead)
	}
}

// Ahead returns the median of the differences that were recorded since the last call.
func (c *clocks) Ahead() (median time.Duration, known bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.ahead) == 0 {
		return 0, false
	}
	slices.Sort(c.ahead)
	median = c.ahead[len(c.ahead)/2]
	c.ahead = c.ahead[:0]
	return median, true
}
