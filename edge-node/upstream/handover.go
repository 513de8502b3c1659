package upstream

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/barrage-im/barrage/protocol/peer/mesh"
)

// errReplaced ends a link after the next link has been opened.
var errReplaced = errors.New("replaced by the next link")

// replaceLink opens the next link when l's node is unhealthy and another one is
// better, when l has reached its age, or when a healthy node in this edge's own region can
// be reached again. Streams never end by themselves, and changed
// weights, localities and addresses take effect only for new streams. The new link uses
// clientCtx. It cannot use linkCtx: a new link to the same node ends l, which cancels linkCtx.
func (c *Client) replaceLink(clientCtx, linkCtx context.Context, l *link) (*link, error) {
	age := time.NewTimer(c.age())
	defer age.Stop()
	home := time.NewTicker(homeEvery)
	defer home.Stop()

	var loggedAt time.Time
	for {
		maxProblems := 0
		target := l.node
		if first := c.nodes()[0]; mesh.Target(first) {
			target = first // l.node may be one of the plain addresses after it
		}

		select {
		case <-linkCtx.Done():
			return nil, linkCtx.Err()
		case <-l.leave:
			if next := c.findBetter(clientCtx, linkCtx, l, &loggedAt); next != nil {
				return next, errReplaced
			}
			continue
		case <-age.C:
			maxProblems = len(l.reported()) // the next node must be no worse than this one
		case <-home.C:
			if l.welcome.GetRegion() == c.cfg.Region || !c.homeReachable(linkCtx) {
				continue
			}
			target = c.nodes()[0]
		}

		next, err := c.find(clientCtx, linkCtx, &search{nodes: []string{target}, maxProblems: maxProblems, headStart: headStart})
		if err == nil {
			return next, errReplaced
		}
		if linkCtx.Err() != nil {
			return nil, err
		}

		c.log.Warn("could not open a new connection to core; keeping the old one", "node", target, "error", err)
		if c.cfg.Age > 0 {
			age.Reset(min(handoverRetry, c.age()))
		}
	}
}

// findBetter returns a link to a node with fewer problems than l's. If there is none, it
// returns nil after a backoff. loggedAt is when that was last written to the log.
func (c *Client) findBetter(clientCtx, linkCtx context.Context, l *link, loggedAt *time.Time) *link {
	now := time.Now()
	v := c.evaluate(l, now)
	if v.leave == nil {
		return nil
	}

	others := slices.DeleteFunc(c.nodes(), func(node string) bool { return node == l.node && !mesh.Target(node) })
	next, err := c.find(clientCtx, linkCtx, &search{nodes: c.trouble.order(others, now), maxProblems: v.problems - 1, headStart: headStart})
	if next != nil {
		c.trouble.leave(l.node, now)
		c.met.left.Inc()
		c.log.Warn("leaving a core node for a better one", "from", l.welcome.GetNode(), "to", next.welcome.GetNode(), "reason", v.leave)
		return next
	}

	if linkCtx.Err() == nil && time.Since(*loggedAt) > logEvery {
		*loggedAt = time.Now()
		c.log.Warn("no better core node can be reached; staying", "reason", v.leave, "error", err)
	}
	sleep(linkCtx, searchEvery+rand.N(searchEvery/2))
	return nil
}

// age returns a random age limit for a link: up to a quarter more or less than
// configured, so that edges that started together do not reconnect together.
func (c *Client) age() time.Duration {
	if c.cfg.Age <= 0 {
		return 1<<63 - 1 // never
	}
	return c.cfg.Age*3/4 + rand.N(c.cfg.Age/2+1)
}

// homeReachable checks whether the first node of the list can be reached. For a target of
// a control plane it returns true, because only a new stream shows which node the control
// plane chooses.
func (c *Client) homeReachable(ctx context.Context) bool {
	first := c.nodes()[0]
	if mesh.Target(first) {
		return true
	}

	for _, n := range c.state.Load().GetNodes() {
		if n.GetAddress() == first && n.GetRegion() != c.cfg.Region {
			return false // the first node is in another region
		}
	}

	ctx, cancel := context.WithTimeout(ctx, connectTimeout)
	defer cancel()
	conn, err := c.addresses.Dial(c.cfg.Dial)(ctx, first)
	if err != nil {
		return false
	}
	_ = conn.Close()
	return true
}
