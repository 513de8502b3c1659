package client

import (
	"errors"
	"time"

	"github.com/barrage-im/barrage/protocol"
)

const (
	minSearchDelay    = 250 * time.Millisecond
	maxSearchDelay    = 40 * time.Second
	searchDelayFactor = 4
)

// A searchBackoff paces a client that has a connection, and finds other edges disconnected from core
// (docs/reference/protocol.md, section 9.1). It grows fast, because all clients search at once while core has no
// quorum.
type searchBackoff struct {
	delay time.Duration
	until time.Time
}

// refused starts the next wait, unless one is running.
func (b *searchBackoff) refused(now time.Time, rand func() float64) {
	if now.Before(b.until) {
		return
	}
	b.delay = min(max(searchDelayFactor*b.delay, minSearchDelay), maxSearchDelay)
	b.until = now.Add(within(b.delay, 2*b.delay, rand))
}

// isEdgeWithoutCore reports whether an edge has refused the client because core does not serve that edge.
func isEdgeWithoutCore(err error) bool {
	closed, ok := errors.AsType[*closedError](err)
	return ok && closed.Err.Code == protocol.CloseCutOff
}
