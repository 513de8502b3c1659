package e2e

import (
	"fmt"
	"slices"
	"testing"

	"github.com/barrage-im/barrage/fleet/test/rig"
)

// pathFaults break one path between the victim and the others, and leave the rest working. They are grey faults, on a
// cluster that also has an edge in the home region. A change of this table changes the schedules of their seeds.
var pathFaults = []fault{
	pathFault("large-packets", bothDirections(packetsAbove(tunnelMTU))),
	pathFault("grpc-reset", refuseNewAndReset(grpcConnections)),
	pathFault("calls-in", callsIn),
	pathFault("raft-entries", dropCalls(raftEntries)),
	pathFault("grpc", dropCalls(grpcConnections)),
	pathFault("raft-heartbeats", dropCalls(raftHeartbeats)),
	pathFault("probes", dropCalls(raftProbes)),
	pathFault("edge-calls", edgeCalls),
	pathFault("large-packets-in", inbound(packetsAbove(tunnelMTU))),
	pathFault("large-packets-out", outbound(packetsAbove(tunnelMTU))),
	pathFault("jumbo-packets", bothDirections(packetsAbove(jumboMTU))),
	pathFault("calls-out", callsOut),
	pathFault("raft-reset", refuseNewAndReset(raftConnections)),
	pathFault("new-connections", bothDirections(newConnections+" "+packetsDropped)),
}

// The seeds that have a path fault.
const (
	firstPathSeed = 20001
	lastPathSeed  = 29999
)

// The largest packets that pass, in bytes. A TLS handshake fits into jumboMTU, so a new connection works until it carries
// a resident's message.
const (
	tunnelMTU = 1400
	jumboMTU  = 3000
)

// pathSchedule returns the round of a seed with a path fault. The faults take turns, and every fourth turn spares the leaders.
func pathSchedule(seed uint64) []faultRound {
	n := int(seed - firstPathSeed)
	turn := n / len(pathFaults)
	return []faultRound{{faults: []fault{pathFaults[n%len(pathFaults)]}, leader: turn%4 != 3}}
}

// pathVictim returns the core node that a path fault hits. It is known before the load starts.
func (s *search) pathVictim(r faultRound) *rig.Process {
	if r.leader {
		return s.Cores[slices.Index(greyRegions, homeRegion)]
	}
	return s.Cores[slices.Index(greyRegions, remoteRegion)]
}

// A border is where a path is broken: around the victim, or around its region.
type border struct {
	net             *network
	inside, outside []*rig.Process
	edge            *rig.Process // of the victim's region, on either side
}

// A brokenPath returns the rules that break a path across a border.
type brokenPath func(border) []string

func pathFault(name string, path brokenPath) fault {
	f := greyFault(name, sustain(breakPath(path)), judgeService)
	f.breaksPath = true
	return f
}

func (f fault) isPath() bool { return f.breaksPath }

func breakPath(path brokenPath) beginFault {
	return func(t *testing.T, s *search, p *rig.Process) func() {
		b := border{net: s.net, inside: []*rig.Process{p}, edge: s.edgeBeside(p)}
		if wholeRegion := s.source.IntN(3) > 0; wholeRegion {
			b.inside = append(b.inside, b.edge)
		}
		b.outside = slices.DeleteFunc(s.All(), func(q *rig.Process) bool { return slices.Contains(b.inside, q) })
		t.Logf("the border is around the whole region: %t", len(b.inside) > 1)

		s.markFaulty(b.edge)
		heal := s.net.impose(t, path(b))
		return func() {
			s.net.checkCounters(t)
			heal()
		}
	}
}

func packetsAbove(bytes int) string { return fmt.Sprintf("meta length > %d %s", bytes, packetsDropped) }

func inbound(action string) brokenPath {
	return func(b border) []string { return b.net.oneWay(b.outside, b.inside, action) }
}

func outbound(action string) brokenPath {
	return func(b border) []string { return b.net.oneWay(b.inside, b.outside, action) }
}

func bothDirections(action string) brokenPath {
	return func(b border) []string { return slices.Concat(inbound(action)(b), outbound(action)(b)) }
}

// callsIn breaks the connections that are opened from outside, as a firewall's rule for one port does.
func callsIn(b border) []string { return b.net.calls(b.outside, b.inside, packetsDropped) }

func callsOut(b border) []string { return b.net.calls(b.inside, b.outside, packetsDropped) }

func edgeCalls(b border) []string { return b.net.bothWays(b.edge, b.net.cluster.Cores, packetsDropped) }

// dropCalls breaks one kind of call between core nodes, whichever side makes it.
func dropCalls(kind string) brokenPath {
	return func(b border) []string {
		cores := b.net.cluster.Cores
		victim := b.inside[:1]
		action := kind + " counter " + packetsDropped
		return slices.Concat(b.net.calls(cores, victim, action), b.net.calls(victim, cores, action))
	}
}

// refuseNewAndReset refuses all new connections. It also resets the established ones of a kind, so that new ones are needed.
func refuseNewAndReset(kind string) brokenPath {
	return func(b border) []string {
		refuse := bothDirections(newConnections + " " + packetsRefused)
		reset := bothDirections(kind + " counter " + packetsRefused)
		return slices.Concat(refuse(b), reset(b))
	}
}
