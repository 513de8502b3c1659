package upstream

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/barrage-im/barrage/protocol/cluster/survey"
	"github.com/barrage-im/barrage/protocol/ops/steady"
	"github.com/barrage-im/barrage/protocol/rpc"
)

const (
	// problemLimit is how long a node may report problems before the edge looks for a better
	// one. An ordinary change of leader is over sooner.
	problemLimit = 1500 * time.Millisecond
	// responseTimeout is how long a shard may leave commands unanswered before the edge looks for a better node.
	responseTimeout = 3 * time.Second
	// searchEvery is the shortest interval between two searches for a better node.
	searchEvery = time.Second
	// unhealthyAfter is how long the edge may search for a better node before Service reports a problem.
	unhealthyAfter = 2 * time.Second
	// LostAfter is how long core must be lost before clients are asked to move. Normally
	// an edge finds another core node sooner. Most of the time that it took to notice the loss counts.
	LostAfter = 4 * time.Second
	// maxBackdating limits how far an outage is backdated when a link ends whose node was already silent or
	// unhealthy. The limit leaves time to find another node before clients are asked to move.
	maxBackdating = 2500 * time.Millisecond
	// noBetterLasts is how long a node that was found unable to serve counts towards Service.Everywhere.
	noBetterLasts = 15 * time.Second
	// avoidLasts is how long a node that the edge has left is tried after the others.
	avoidLasts = time.Minute
)

// controlShard contains no rooms, so clients are served while only it has a problem.
const controlShard = 0

// A problem is a shard that a node has reported it cannot serve.
type problem struct {
	shard   uint32
	text    string
	since   time.Time
	limited bool // the node is still of use for other shards
}

func (p problem) affectsClients() bool { return p.shard != controlShard && !p.limited }

func (p problem) errorAt(node string) error {
	return fmt.Errorf("core node %s cannot serve shard %s: %s", node, survey.ShardName(p.shard), p.text)
}

// A verdict is the edge's opinion of its core node.
type verdict struct {
	problems  int   // shards that the node reports, or that do not respond
	leave     error // why another node should be tried; nil: no reason
	unhealthy error // why clients are not served; nil: they are
}

// recordHealth stores what the node has reported.
func (l *link) recordHealth(h *rpc.Health, now time.Time) {
	before := l.reported()
	var next []problem
	for _, p := range h.GetProblems() {
		since := now
		if i := slices.IndexFunc(before, func(old problem) bool { return old.shard == p.GetShard() }); i >= 0 {
			since = before[i].since
		}
		next = append(next, problem{p.GetShard(), p.GetProblem(), since, p.GetLimited()})
	}
	l.problems.Store(&next)
}

func (l *link) reported() []problem {
	if p := l.problems.Load(); p != nil {
		return *p
	}
	return nil
}

// evaluate checks a link's node, each shard by itself.
func (c *Client) evaluate(l *link, now time.Time) verdict {
	reported := l.reported()
	v := verdict{problems: len(reported)}
	for _, p := range reported {
		if now.Sub(p.since) >= problemLimit {
			v.leave = p.errorAt(l.welcome.GetNode())
			if p.affectsClients() {
				v.unhealthy = v.leave
			}
		}
	}

	for _, shard := range c.lanes.silentShards(l.inbox.handledUntil(now)) {
		err := fmt.Errorf("shard %d has not answered through core node %s for %v", shard, l.welcome.GetNode(), responseTimeout)
		i := slices.IndexFunc(reported, func(p problem) bool { return p.shard == shard })
		isReported := i >= 0
		onlyThisShard := isReported && reported[i].limited
		if v.unhealthy == nil && !onlyThisShard {
			v.unhealthy = err
		}

		// On a link this new, the commands began to wait on an earlier link. That is no reason to leave this node.
		if now.Sub(l.welcomed) < responseTimeout {
			continue
		}
		if v.leave == nil {
			v.leave = err
		}
		if !isReported {
			v.problems++
		}
	}
	return v
}

// trouble is what the edge remembers about core nodes that did not serve it.
type trouble struct {
	mu        sync.Mutex           // guards the fields below
	unhealthy error                // of the newest verdict
	since     time.Time            // if unhealthy: the first such verdict in a row, on any link
	noBetter  map[string]time.Time // by id: when a node was last found unable to serve
	left      map[string]time.Time // by address: when the edge left or lost a node
	unserved  time.Duration        // for how long the last link had been of no use when it ended
	foreign   error                // the newest refusal because of another cluster, since the last link
}

// recordVerdict stores why a node does not serve this edge's clients; nil if it does.
func (t *trouble) recordVerdict(node string, unhealthy error, now time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.unhealthy == nil {
		t.since = now
	}
	t.unhealthy = unhealthy
	if unhealthy != nil {
		remember(&t.noBetter, node, now, noBetterLasts)
	}
}

// served records that a node serves every shard. That needs a working majority of nodes, so
// the earlier findings about unhealthy nodes are discarded.
func (t *trouble) served() {
	t.mu.Lock()
	defer t.mu.Unlock()
	clear(t.noBetter)
}

// ended records for how long the link that has just ended had been silent or unhealthy. Service adds that time to
// the outage.
func (t *trouble) ended(silent time.Duration, now time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.unhealthy != nil {
		silent = max(silent, now.Sub(t.since))
	}
	t.unserved = min(silent, maxBackdating)

	// The search for another node has already had its time.
	if t.unhealthy != nil && now.Sub(t.since) >= unhealthyAfter {
		t.unserved = LostAfter
	}
}

// continueOutage makes the problems of a new link's node count at once, as part of an outage that has lasted for some
// time. They would otherwise pass for an election, and the edge would seem to work for some seconds.
func (t *trouble) continueOutage(l *link, lasted time.Duration, now time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()

	node := l.welcome.GetNode()
	problems := slices.Clone(l.reported())
	for i, p := range problems {
		if p.affectsClients() {
			t.unhealthy = p.errorAt(node)
			t.since = now.Add(-lasted)
			problems[i].since = t.since
			remember(&t.noBetter, node, now, noBetterLasts)
		}
	}
	l.problems.Store(&problems)
}

// refusedBy records that a node has too many problems to take this edge.
func (t *trouble) refusedBy(node string, now time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	remember(&t.noBetter, node, now, noBetterLasts)
}

// leave records that the edge has left or lost the node at an address.
func (t *trouble) leave(address string, now time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	remember(&t.left, address, now, avoidLasts)
}

// remember stores the time for a key, and removes the entries that are older than lasts.
func remember(times *map[string]time.Time, key string, now time.Time, lasts time.Duration) {
	if *times == nil {
		*times = map[string]time.Time{}
	}
	maps.DeleteFunc(*times, func(_ string, at time.Time) bool { return now.Sub(at) >= lasts })
	(*times)[key] = now
}

// order moves the nodes that the edge has left lately to the end, the newest last.
func (t *trouble) order(addresses []string, now time.Time) []string {
	t.mu.Lock()
	defer t.mu.Unlock()
	ago := func(address string) time.Duration { return min(now.Sub(t.left[address]), avoidLasts) }
	slices.SortStableFunc(addresses, func(a, b string) int { return cmp.Compare(ago(b), ago(a)) })
	return addresses
}

func (t *trouble) setForeign(err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.foreign = err
}

var errNoCore = errors.New("no core node can be reached")

// A Service says how well core serves this edge.
type Service struct {
	// Problem is why clients cannot publish or receive in some or all rooms; nil: they can.
	Problem error
	// Lost is about how long the edge has had no node that serves it. It is 0 without a
	// Problem, and before the first connection.
	Lost time.Duration
	// NodeUnhealthy is true if the edge is still connected, but to a node that cannot serve it. Reads may still work.
	NodeUnhealthy bool
	// Everywhere is true if most core nodes have a problem, so other edges are no better.
	Everywhere bool
}

// Lasting reports whether the problem has outlasted an ordinary election or change of node.
func (s Service) Lasting() bool { return s.NodeUnhealthy || s.Lost >= LostAfter }

// Service returns how well core serves this edge now.
func (c *Client) Service() Service {
	now := time.Now()
	state := c.state.Load()
	t := &c.trouble
	t.mu.Lock()
	defer t.mu.Unlock()

	if c.link.Load() == nil {
		s := Service{Problem: errNoCore}
		if t.foreign != nil {
			s.Problem = t.foreign
		}
		if state != nil {
			s.Lost = t.unserved + now.Sub(steady.Time(c.down.Load()))
		}
		return s
	}

	if t.unhealthy == nil || now.Sub(t.since) < unhealthyAfter {
		return Service{}
	}

	nodes, unhealthyNodes := 0, 0
	for _, n := range state.GetNodes() {
		if !n.GetRemoved() {
			nodes++
			if now.Sub(t.noBetter[n.GetId()]) < noBetterLasts {
				unhealthyNodes++
			}
		}
	}
	return Service{
		Problem: fmt.Errorf("%w; no better core node can be reached", t.unhealthy),
		Lost:    now.Sub(t.since), NodeUnhealthy: true, Everywhere: 2*unhealthyNodes > nodes,
	}
}
