package simulate

import (
	"math/rand/v2"
	"time"

	"github.com/barrage-im/barrage/edge-node/heartbeat"
	"github.com/barrage-im/barrage/protocol/cluster/idle"
)

// Parameters of the simulations in which all clients share one path.
const (
	clientsPerLimit  = 5 // one limit between the floor and the cap is tried for this many Options.Clients
	pathClients      = 20
	pathLearns       = 5 * time.Hour    // less than the time until brackets are tested again
	pathSteady       = 26 * time.Hour   // more than the longest time between two tests
	desktopKeepAlive = 45 * time.Second // Chromium's
)

// Paths has the results of clients that share a proxy or a NAT. Counts are the highest over
// all limits and clients.
type Paths struct {
	Learn int `json:"learn"` // connections that a client loses until it has learnt a proxy's limit
	Fall  int `json:"fall"`  // the same after that limit has fallen
	// Used is the smallest part of the proxy's limit that the interval is then.
	Used float64 `json:"used"`
	// Kept is the smallest part of their interval that clients keep after the proxy has restarted.
	Kept float64 `json:"kept"`
	// The connections that all clients that do not probe lose together, once a limit is learnt.
	BehindProxy int `json:"behind_proxy"`
	AfterFall   int `json:"after_fall"`
	BehindNAT   int `json:"behind_nat"`
	// Unlearnt is the number of NATs whose timeout is not learnt when a desktop browser and a
	// visible page connect before a phone.
	Unlearnt int `json:"unlearnt"`
}

// A path is the clients behind one proxy or NAT.
type path struct {
	q       queue
	net     network
	rules   heartbeat.Rules
	classes *heartbeat.Classes
	now     time.Duration
}

// A guest is one client on a path.
type guest struct {
	*learnt
	*tally
}

// join adds a client that connects within a minute.
func (p *path) join(mode heartbeat.Mode, desktop bool) guest {
	net := p.net
	r := p.net.rand
	l := &learnt{net: &net, rand: r, rules: p.rules, mode: mode, classes: p.classes, user: r.Uint64()}
	l.joins = p.now + 1 + time.Duration(r.Int64N(int64(time.Minute)))
	if desktop {
		net.keepAlive = desktopKeepAlive
		l.rules = heartbeat.RulesFor(idle.WebSocket, true, p.rules.Floor, p.rules.Cap)
	}

	g := guest{l, &tally{}}
	p.q.begin(&actor{rule: l, tally: g.tally})
	return g
}

// crowd adds hidden and visible pages, on phones and desktops.
func (p *path) crowd() (all []guest) {
	for i := range pathClients {
		all = append(all, p.join([]heartbeat.Mode{0, 0, heartbeat.Foreground}[i%3], i%4 == 0))
	}
	return all
}

func (p *path) play(d time.Duration) {
	p.now += d
	p.q.play(p.now)
}

// followersLose adds a crowd, and returns how many connections its members lose, without the probers.
func (p *path) followersLose() (n int) {
	all := p.crowd()
	p.play(pathSteady)
	for _, g := range all {
		if !g.tracker.Prober() {
			n += len(g.failures)
		}
	}
	return n
}

// Paths simulates proxies and NATs with many limits. No heartbeat is lost by chance.
func (o *Options) Paths(rules heartbeat.Rules) Paths {
	result := Paths{Used: 1, Kept: 1}
	for i := range max(o.Clients/clientsPerLimit, 1) {
		r := rand.New(rand.NewPCG(o.Seed, uint64(i)))
		lowest := rules.Floor * 101 / 100
		limit := spread(r, lowest, max(rules.Cap, lowest))
		higher := spread(r, limit, 2*max(rules.Cap, limit))
		open := func(n network) *path {
			n.rand = r
			return &path{net: n, rules: rules, classes: heartbeat.NewClasses(0)}
		}

		result.proxy(open(network{proxy: true, timeout: limit}))
		falls := network{proxy: true, timeout: higher, changed: pathLearns, then: limit}
		result.fall(open(falls), false)
		result.fall(open(falls), true)
		result.restart(open(network{proxy: true, timeout: higher, restart: spread(r, time.Minute, pathLearns/2)}))
		result.nat(open(network{nat: NATs()[i%int(nats)], timeout: limit}))
	}
	return result
}

func (s *Paths) proxy(p *path) {
	first := p.join(0, false)
	p.play(pathLearns)
	s.Learn = max(s.Learn, len(first.failures))
	s.Used = min(s.Used, float64(first.interval)/float64(p.net.timeout))
	s.BehindProxy += p.followersLose()
}

func (s *Paths) fall(p *path, crowded bool) {
	all := []guest{p.join(0, false)}
	p.play(pathLearns / 2)
	if crowded {
		all = append(all, p.crowd()...)
	}
	p.play(pathLearns / 2)

	// The limit falls now, so only later failures count.
	for _, g := range all {
		g.failures = nil
	}

	p.play(pathLearns)
	for _, g := range all {
		s.Fall = max(s.Fall, len(g.failures))
	}
	s.AfterFall += p.followersLose()
}

func (s *Paths) restart(p *path) {
	all := p.crowd()
	p.play(pathLearns)
	for _, g := range all {
		if g.mode == 0 {
			s.Kept = min(s.Kept, float64(g.interval)/float64(min(p.net.timeout, p.rules.Cap)))
		}
	}
}

func (s *Paths) nat(p *path) {
	p.join(0, true)
	p.join(heartbeat.Foreground, false)
	p.play(time.Minute)

	phone := p.join(0, false)
	p.play(pathLearns)
	if phone.interval < p.net.timeout*8/10 || !phone.tracker.Prober() {
		s.Unlearnt++
	}
	s.BehindNAT += p.followersLose()
}
