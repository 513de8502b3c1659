package upstream

import (
	"sync"
	"time"

	"github.com/barrage-im/barrage/protocol/rpc"
)

const (
	// shareLife is how long a share is used. Core sends one every second.
	shareLife = 5 * time.Second
	// loadAge is how old core's numbers of this edge may be if they have changed much. With the
	// default lease, its renewals bring them sooner.
	loadAge = 5500 * time.Millisecond
)

// load is what the edge and core tell each other for rebalancing.
type load struct {
	mu      sync.Mutex // guards the fields below
	own     *rpc.EdgeLoad
	sent    *rpc.Edge // the last hello
	sentAt  time.Time
	share   *rpc.Share
	shareAt time.Time
}

// Share returns this edge's share of its region's clients; nil if core has not sent one lately.
func (c *Client) Share() *rpc.Share {
	c.load.mu.Lock()
	defer c.load.mu.Unlock()
	if time.Since(c.load.shareAt) > shareLife {
		return nil
	}
	return c.load.share
}

func (l *load) setShare(s *rpc.Share) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.share, l.shareAt = s, time.Now()
}

// ReportLoad sets the load that goes to core with the renewals of the lease. A new state is sent at once.
func (c *Client) ReportLoad(own *rpc.EdgeLoad) {
	if c.State().GetLevel() < rpc.LevelRebalancing {
		own = nil
	}
	l := &c.load
	l.mu.Lock()
	defer l.mu.Unlock()
	l.own = own
	sent, prev, current := l.sent.GetLoad(), int(l.sent.GetSessions()), c.cfg.Sessions()
	changed := own.GetLeft() != sent.GetLeft() || own.GetArrived() != sent.GetArrived() || max(current-prev, prev-current) > prev/20
	if own.GetState() != sent.GetState() || own.GetBusy() != sent.GetBusy() || own != nil && changed && time.Since(l.sentAt) > loadAge {
		c.sendHello()
	}
}

// addTo completes a hello that is about to be sent.
func (l *load) addTo(hello *rpc.Edge) *rpc.Edge {
	l.mu.Lock()
	defer l.mu.Unlock()
	hello.Load, l.sent, l.sentAt = l.own, hello, time.Now()
	return hello
}
