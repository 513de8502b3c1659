package heartbeat

import "time"

// A proxy closes a connection as soon as it has been silent for the proxy's limit, so a disconnect
// shows that limit, and no search is needed. But a proxy that restarts closes connections too, after
// any silence. A disconnect is therefore confirmed only when it is repeated after the same silence.
const (
	limitMargin    = 0.94 // the fraction of a proxy's limit that counts as safe; it is near enough to end the search
	agreeRatio     = 0.95 // two disconnects agree if the shorter silence is at least this part of the longer one,
	agreeTolerance = 200  // or if they differ by at most this many milliseconds
	maxUnconfirmed = 3    // the last of this many disconnects in a row is confirmed, whether they agree or not
)

// MinDisconnectSilence returns the shortest silence after which the end of a connection is a disconnect. It is
// below the floor, because a limit just above the floor may be measured as just below it.
func (r Rules) MinDisconnectSilence() time.Duration { return r.Floor * 9 / 10 }

func agree(a, b millis) bool {
	low, high := min(a, b), max(a, b)
	return low > 0 && (low >= high.times(agreeRatio) || high-low <= agreeTolerance)
}

// onDisconnect records that a proxy or another device closed the connection after this silence.
func (t *Tracker) onDisconnect(r Rules, silence time.Duration, now time.Time) (o Observation) {
	if silence < r.MinDisconnectSilence() {
		return o
	}

	limit := inMillis(min(silence, r.Cap))
	// A disconnect is expected if it matches the known upper bound, and repeated if it matches the previous disconnect.
	expected := limit > t.proven && agree(limit, t.dead)
	repeated := agree(limit, t.disconnect)
	t.disconnect = limit
	t.disconnects++
	if !expected && !repeated && t.disconnects < maxUnconfirmed {
		return o
	}

	// The limit is confirmed, so close the bracket just below it.
	confirmations := t.confirmations
	t.restart(max(limit.times(limitMargin), inMillis(r.Floor)), now)
	t.dead = max(limit, t.proven+1)
	if expected {
		t.confirmations = confirmations
		t.confirm(now)
	}
	return Observation{Limit: limit.duration()}
}

// A ceiling is the limit of a proxy in front of a whole class. It corrects the class's estimate at
// once when that limit has fallen, until enough probers have reported it. If only some members are
// behind that proxy, the ceiling is removed as soon as any other member survives a longer silence.
type ceiling struct {
	limit time.Duration // 0: none
	users recentUsers
}

// observe reports whether o has changed the ceiling.
func (c *ceiling) observe(source uint64, o Observation, now time.Time) bool {
	switch {
	case c.limit > 0 && o.Lived > c.limit:
		c.limit = 0
	case o.Limit > 0 && o.Limit < c.limit: // a lower limit replaces the ceiling
		c.limit = o.Limit
	case o.Limit > 0 && c.limit == 0 && c.users.admit(source, now, voteEvery): // each user may rarely set a new one
		c.limit = o.Limit
	default:
		return false
	}
	return true
}

// exceeded reports whether connections with this interval would be disconnected.
func (c *ceiling) exceeded(interval time.Duration) bool { return c.limit > 0 && interval >= c.limit }

// interval returns the interval of a class whose estimate is too long.
func (c *ceiling) interval() time.Duration { return time.Duration(float64(c.limit) * limitMargin) }
