package heartbeat

import (
	"math"
	"time"

	"github.com/barrage-im/barrage/protocol/ops/steady"
)

// A Stagger spreads the first heartbeats of clients that connect at the same time, so that
// their later heartbeats are not all at the same time either. It is not safe for
// concurrent use.
type Stagger struct {
	window int64   // number of the current window of ten seconds
	recent int     // connections that started in it
	before int     // and in the previous one
	place  float64 // position of the last connection in the interval, in [0, 1)
}

const (
	burstWindow = 10 * time.Second
	minBurst    = 100 // with fewer connections in two windows, nothing is spread
	burstShare  = 100 // nothing is spread either if fewer than one in this many connections are new
)

// Phase returns after which part of the first interval a new connection has its first
// heartbeat. It is 1 unless many clients connect at once. connections is the number of
// all connections.
func (r *Stagger) Phase(now time.Time, connections int) float64 {
	window := steady.Nano(now) / int64(burstWindow)
	if window != r.window {
		r.before = 0
		if window == r.window+1 {
			r.before = r.recent
		}
		r.window, r.recent = window, 0
	}
	r.recent++
	if n := r.recent + r.before; n < minBurst || n*burstShare < connections {
		return 1
	}
	// Steps of the golden ratio cover an interval evenly for any number of connections.
	_, r.place = math.Modf(r.place + 1/math.Phi)
	return 1 - r.place
}
