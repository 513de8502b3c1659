package hub

import (
	"math"
	"time"
)

// The flush window of a room is the least time between two flushes. A write costs about the same,
// however many messages it has. With r messages per second and a window of w seconds, one
// write replaces r·w writes, to every member. See docs/adr/0050-crowds-get-a-longer-flush-window.md.
const (
	// shortWindow is the limit for small rooms. People do not notice this delay.
	shortWindow = 50 * time.Millisecond
	quietRate   = 30  // up to this many messages per second, shortWindow would save nothing
	busyRate    = 200 // messages per second from which the window is at least shortWindow

	// maxWindow is the limit for crowds, which are rooms with more than smallRoom members. It is no longer than
	// sampleEvery.
	maxWindow = 200 * time.Millisecond
	smallRoom = 100 // up to this many members on this edge, writes cost too little to delay them further
	crowdRate = 8   // up to this many messages per second, maxWindow would save little; two simultaneous messages give this rate
	// fullLoad is the load at which the window reaches maxWindow, where the load is
	// (members - smallRoom) × (rate - crowdRate). That many writes a second take about a tenth of a CPU.
	fullLoad = 10_000
	// fullBatch bounds the messages that a crowd waits for. More would save little, and fill the tail.
	fullBatch = 100

	// rateTime is the time constant of the moving average of the rate.
	rateTime = 250 * time.Millisecond
)

// A rateMeter measures the message rate of a room. Its zero value has the rate 0.
type rateMeter struct {
	rate  float64 // messages per second, exponentially weighted over rateTime
	at    time.Time
	count int // messages since the last call of Hub.TakeFanOut
}

// add counts n messages.
func (p *rateMeter) add(n int, now time.Time) {
	// The old rate decays exponentially. After 20 time constants, what remains is negligible.
	if dt := now.Sub(p.at); dt < 20*rateTime {
		p.rate *= math.Exp(-dt.Seconds() / rateTime.Seconds())
	} else {
		p.rate = 0
	}

	p.at = now
	p.count += n
	p.rate += float64(n) / rateTime.Seconds()
}

// window returns the flush window for a room with that many members on this edge. mode is
// flush_window of its policy.
func (p *rateMeter) window(members int, mode string) time.Duration {
	// The short window grows linearly, from 0 at quietRate to shortWindow at busyRate.
	short := share(shortWindow, (p.rate-quietRate)/(busyRate-quietRate))
	switch {
	case mode == "off":
		return 0
	case mode == "short" || members <= smallRoom:
		return short
	}

	crowd := share(maxWindow, float64(members-smallRoom)*(p.rate-crowdRate)/fullLoad)
	timeToFillBatch := share(time.Second, fullBatch/p.rate)
	return max(short, min(crowd, timeToFillBatch))
}

// share multiplies a duration by a fraction, which is clamped to the range from 0 to 1.
func share(whole time.Duration, part float64) time.Duration {
	return time.Duration(float64(whole) * min(max(part, 0), 1))
}
