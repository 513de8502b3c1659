package simulate

import (
	"math/rand/v2"
	"time"

	"github.com/barrage-im/barrage/edge-node/heartbeat"
	"github.com/barrage-im/barrage/protocol/cluster/idle"
)

// Parameters of the simulations in which all clients share one path.
const (
	clientsPerLimit  = 5 // Paths tries Options.Clients / clientsPerLimit random idle timeouts, called limits here
	pathClients      = 20
	pathLearningTime = 5 * time.Hour    // ends before clients retest the limit that they have learnt
	pathSteady       = 26 * time.Hour   // long enough to include such a retest
	desktopKeepAlive = 45 * time.Second // Chromium's
)

// Paths has the results of clients that share a proxy or a NAT. Counts are the highest over
// all limits and clients.
type Paths struct {
	Learn int `json:"learn"` // connections that a client loses until it has learnt a proxy's limit
	Fall  int `json:"fall"`  // the same after that limit has fallen
	// Used is the lowest ratio of a learnt interval to the proxy's limit.
	Used float64 `json:"used"`
	// Kept is the smallest part of their interval that clients keep after the proxy has restarted.
	Kept float64 `json:"kept"`
	// These count the connections lost after a limit was learnt, summed over the clients that do not probe.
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

// Arguments of path.join.
const (
	inBackground heartbeat.Mode = 0

	onPhone   = false
	onDesktop = true
)

// join adds a client that connects within a minute.
func (p *path) join(mode heartbeat.Mode, desktop bool) guest {
	net := p.net
	r := p.net.rand
	l := &learnt{net: &net, rand: r, rules: p.rules, mode: mode, classes: p.classes, user: r.Uint64()}
	// The extra nanosecond keeps joinsAt above 0, the time at which the queue starts every actor.
	l.joinsAt = p.now + 1 + time.Duration(r.Int64N(int64(time.Minute)))
	if desktop {
		net.keepAlive = desktopKeepAlive
		l.rules = heartbeat.RulesFor(idle.WebSocket, true, p.rules.Floor, p.rules.Cap)
	}

	g := guest{l, &tally{}}
	p.q.begin(&actor{rule: l, tally: g.tally})
	return g
}

// crowd adds pathClients clients. Every third is a visible page, and every fourth is on a desktop.
func (p *path) crowd() (all []guest) {
	for i := range pathClients {
		all = append(all, p.join([]heartbeat.Mode{inBackground, inBackground, heartbeat.Foreground}[i%3], i%4 == 0))
	}
	return all
}

func (p *path) play(d time.Duration) {
	p.now += d
	p.q.play(p.now)
}

// followerLosses adds a crowd, and returns how many connections its members lose, without the probers.
func (p *path) followerLosses() (n int) {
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

		result.measureProxy(open(network{proxy: true, timeout: limit}))
		falls := network{proxy: true, timeout: higher, changesAt: pathLearningTime, newTimeout: limit}
		result.measureFall(open(falls), false)
		result.measureFall(open(falls), true)
		result.measureRestart(open(network{proxy: true, timeout: higher, restartsAt: spread(r, time.Minute, pathLearningTime/2)}))
		result.measureNAT(open(network{nat: NATs()[i%int(natCount)], timeout: limit}))
	}
	return result
}

// measureProxy lets one client learn a proxy's limit before the others join.
func (s *Paths) measureProxy(p *path) {
	first := p.join(inBackground, onPhone)
	p.play(pathLearningTime)
	s.Learn = max(s.Learn, len(first.failures))
	s.Used = min(s.Used, float64(first.interval)/float64(p.net.timeout))
	s.BehindProxy += p.followerLosses()
}

// measureFall counts the connections that clients lose after a proxy's limit has fallen.
func (s *Paths) measureFall(p *path, crowded bool) {
	all := []guest{p.join(inBackground, onPhone)}
	p.play(pathLearningTime / 2)
	if crowded {
		all = append(all, p.crowd()...)
	}
	p.play(pathLearningTime / 2)

	// The limit falls now, so only later failures count.
	for _, g := range all {
		g.failures = nil
	}

	p.play(pathLearningTime)
	for _, g := range all {
		s.Fall = max(s.Fall, len(g.failures))
	}
	s.AfterFall += p.followerLosses()
}

// measureRestart checks that clients do not mistake a proxy's restart for a short limit.
func (s *Paths) measureRestart(p *path) {
	all := p.crowd()
	p.play(pathLearningTime)
	for _, g := range all {
		if g.mode == inBackground {
			s.Kept = min(s.Kept, float64(g.interval)/float64(min(p.net.timeout, p.rules.Cap)))
		}
	}
}

// measureNAT checks that a phone learns at least 80 % of a NAT's timeout, although a desktop
// browser and a visible page have connected first.
func (s *Paths) measureNAT(p *path) {
	p.join(inBackground, onDesktop)
	p.join(heartbeat.Foreground, onPhone)
	p.play(time.Minute)

	phone := p.join(inBackground, onPhone)
	p.play(pathLearningTime)
	if phone.interval < p.net.timeout*8/10 || !phone.tracker.Prober() {
		s.Unlearnt++
	}
	s.BehindNAT += p.followerLosses()
}
