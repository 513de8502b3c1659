package upstream

import (
	"sync"
	"time"

	"github.com/barrage-im/barrage/protocol/rpc"
)

const (
	// shareTTL is how long a share is used. Core sends one every second.
	shareTTL = 5 * time.Second
	// loadAge is the longest time before a large change of this edge's load is reported to core. With the
	// default lease, the next renewal reports it sooner.
	loadAge = 5500 * time.Millisecond
)

// load is what the edge and core tell each other for rebalancing and drains.
type load struct {
	mu      sync.Mutex // guards the fields below
	own     *rpc.EdgeLoad
	sent    *rpc.Edge // the last hello
	sentAt  time.Time
	share   *rpc.Share
	shareAt time.Time
	quota   *rpc.DrainQuota
	quotaAt time.Time
}

// Share returns this edge's share of its region's clients; nil if core has not sent one lately.
func (c *Client) Share() *rpc.Share {
	c.load.mu.Lock()
	defer c.load.mu.Unlock()
	if time.Since(c.load.shareAt) > shareTTL {
		return nil
	}
	return c.load.share
}

func (l *load) setShare(s *rpc.Share) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.share, l.shareAt = s, time.Now()
}

// DrainQuota returns what this edge may do while its region drains; nil if core sets no limit.
// While core is silent, a limited drain stays limited and moves nobody.
func (c *Client) DrainQuota() *rpc.DrainQuota {
	c.load.mu.Lock()
	defer c.load.mu.Unlock()
	if c.load.quota != nil && time.Since(c.load.quotaAt) > shareTTL {
		return &rpc.DrainQuota{Limited: c.load.quota.GetLimited()}
	}
	return c.load.quota
}

func (l *load) setQuota(q *rpc.DrainQuota) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.quota, l.quotaAt = q, time.Now()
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
	if l.sent == nil { // the first hello will have it
		return
	}

	sent := l.sent.GetLoad()
	isFirst := own != nil && sent == nil
	urgent := isFirst || own.GetState() != sent.GetState() || own.GetBusy() != sent.GetBusy()

	// The numbers are outdated if clients have moved, the capacity has changed, or the sessions differ by more than 5%.
	sentSessions := int(l.sent.GetSessions())
	growth := c.cfg.Sessions() - sentSessions
	clientsMoved := own.GetLeft() != sent.GetLeft() || own.GetArrived() != sent.GetArrived()
	outdated := own != nil && (clientsMoved || own.GetCanServe() != sent.GetCanServe() || max(growth, -growth) > sentSessions/20)

	if urgent || outdated && time.Since(l.sentAt) > loadAge {
		c.sendHello()
	}
}

// addTo completes a hello that is about to be sent.
func (l *load) addTo(hello *rpc.Edge) *rpc.Edge {
	l.mu.Lock()
	defer l.mu.Unlock()

	hello.Load = l.own
	l.sent = hello
	l.sentAt = time.Now()
	return hello
}
