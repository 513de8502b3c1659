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
	if l.returnsSoon {
		home.Reset(homeSoon)
	}

	var loggedAt time.Time
	for {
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
		case <-home.C:
			home.Reset(homeEvery)
			if next := c.findHome(clientCtx, linkCtx, l); next != nil {
				return next, errReplaced
			}
			continue
		case <-age.C:
		}

		maxProblems := len(l.reported()) // the next node must be no worse than this one
		next, err := c.find(clientCtx, linkCtx, &search{nodes: []string{target}, maxProblems: maxProblems, headStart: headStart})
		if err == nil {
			return next, errReplaced
		}
		if linkCtx.Err() != nil {
			return nil, err
		}

		c.log.Warn("could not open a new connection to core; keeping the old one", "node", target, "error", err)
		age.Reset(min(replaceRetry, c.age()))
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
		// In a long election, the edges go to whichever node first knows the winner. A node that had served well until
		// then is probably healthy.
		next.returnsSoon = l.welcome.GetRegion() == c.cfg.Region && now.Sub(l.since) >= avoidLasts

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

// findHome returns a link to a node without problems in this edge's region. It returns nil if there is none, or if l
// leads to that region already.
func (c *Client) findHome(clientCtx, linkCtx context.Context, l *link) *link {
	if l.welcome.GetRegion() == c.cfg.Region {
		return nil
	}

	next, err := c.find(clientCtx, linkCtx, &search{nodes: c.homeNodes(), headStart: headStart})
	if err != nil && linkCtx.Err() == nil {
		c.log.Warn("no core node of this region can serve; staying in another one", "node", l.welcome.GetNode(), "error", err)
	}
	return next
}

// homeNodes returns the first configured address, and the nodes in this edge's region. It returns none if the operator
// has put a node of another region first.
func (c *Client) homeNodes() []string {
	nodes := c.nodes()
	first := nodes[0]
	if mesh.Target(first) { // only a new stream shows which node the control plane chooses
		return []string{first}
	}

	regions := map[string]string{first: c.cfg.Region} // unless the state knows better
	for _, n := range c.state.Load().GetNodes() {
		if !n.GetRemoved() {
			regions[n.GetAddress()] = n.GetRegion()
		}
	}
	if regions[first] != c.cfg.Region {
		return nil
	}

	return slices.DeleteFunc(nodes, func(address string) bool {
		region, known := regions[address]
		return !known || region != c.cfg.Region
	})
}
