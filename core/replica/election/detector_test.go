package election

import (
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"
)

// A fault describes one simulated node. The zero value is healthy.
type fault struct {
	lossIn, lossOut float64
	distance        time.Duration // added to each way
	write           time.Duration
	cpuWait         time.Duration // the longest
	partitioned     bool
	old             bool // it does not support probes
	unfit           bool
	unusable        bool // it responds to no real request or trial
	idle            bool // it forwards no real requests
	isolated        bool // its own real requests and trials fail, whatever their target
}

type faults = map[string]fault

// A simulation runs one detector for each voter of a shard whose home is a.
type simulation struct {
	random    *rand.Rand
	now       time.Time
	group     Group
	priority  Priority
	faults    faults
	detectors map[string]*Detector
	reports   map[string]*Report
	inFlight  map[[2]string][]response // by prober and peer; they arrive in order, as with TCP

	waitingSince map[[2]string]time.Time // by sender and target
	load         int                     // bytes of each write
	leaderFault  fault                   // replaces the fault of whichever node leads, unless it is zero

	leader string
	moves  int
	blamed map[string]string
}

type response struct{ due, arrives time.Time }

const simulationStep = 125 * ms

func simulate(voters string, seed uint64) *simulation {
	s := &simulation{
		random:    rand.New(rand.NewPCG(seed, 0)),
		now:       now,
		group:     group(voters),
		priority:  func(id string) int { return 1 + strings.Count(id, "a") },
		detectors: map[string]*Detector{},
		reports:   map[string]*Report{},
		inFlight:  map[[2]string][]response{},
		leader:    "a",

		waitingSince: map[[2]string]time.Time{},
		blamed:       map[string]string{},
	}
	for _, id := range s.group.voterIDs() {
		s.restart(id)
	}
	return s
}

func (s *simulation) restart(id string) {
	s.detectors[id] = NewDetector(id, s.random.Uint64()|1, time.Second)
	delete(s.reports, id)
}

func (s *simulation) run(duration time.Duration, faults faults) {
	s.faults = faults
	voters := s.group.voterIDs()
	for range duration / simulationStep {
		s.now = s.now.Add(simulationStep)
		if s.leaderFault != (fault{}) {
			// A leader with full links still responds now and then.
			current := s.leaderFault
			current.unusable = current.unusable && !s.isDue(8*time.Second)
			s.faults = map[string]fault{s.leader: current}
		}
		for _, id := range voters {
			s.probe(id, without(voters, id))
			if s.isDue(500 * ms) {
				s.decide(id, voters)
			}
		}
	}
}

func (s *simulation) isDue(interval time.Duration) bool { return s.now.Sub(now)%interval == 0 }

func (s *simulation) probe(id string, peers []string) {
	detector := s.detectors[id]
	due := s.isDue(detector.ProbeInterval())
	if due {
		detector.RecordProbe(s.now)
	}

	for _, peer := range peers {
		from := s.faults[id]
		to := s.faults[peer]
		if from.partitioned || to.partitioned || from.old || to.old {
			continue
		}

		queue := s.inFlight[[2]string{id, peer}]
		for len(queue) > 0 && !queue[0].arrives.After(s.now) {
			detector.RecordResponse(peer, queue[0].due, s.reports[peer], queue[0].arrives)
			queue = queue[1:]
		}
		if due {
			arrives := s.now.Add(s.oneWay(from, to) + s.oneWay(to, from))
			if len(queue) > 0 && arrives.Before(queue[len(queue)-1].arrives) {
				arrives = queue[len(queue)-1].arrives
			}
			queue = append(queue, response{due: s.now, arrives: arrives})
		}
		s.inFlight[[2]string{id, peer}] = queue
	}
}

// oneWay draws the delay of a packet, with jitter and retransmissions.
func (s *simulation) oneWay(from, to fault) time.Duration {
	distance := 40*ms + from.distance + to.distance
	delay := distance + time.Duration(s.random.Float64()*float64(20*ms+to.cpuWait))
	for timeout := 2*distance + simulationStep; s.random.Float64() < max(from.lossOut, to.lossIn); timeout *= 2 {
		delay += timeout
	}
	return delay
}

// waits does what package traffic does: a wait begins with a request or a trial, and lasts until the target responds.
func (s *simulation) waits(id string, peers []string) (waits map[string]time.Duration, proven []string) {
	doubted := s.detectors[id].Doubted(s.now)
	waits = map[string]time.Duration{}
	for _, peer := range peers {
		link := [2]string{id, peer}
		_, isWaiting := s.waitingSince[link]
		sends := peer == s.leader && !s.faults[id].idle || slices.Contains(doubted, peer)

		switch {
		case !s.faults[peer].unusable && !s.faults[id].isolated:
			delete(s.waitingSince, link)
			if slices.Contains(doubted, peer) {
				proven = append(proven, peer)
			}
		case isWaiting:
			waits[peer] = s.now.Sub(s.waitingSince[link])
		case sends:
			s.waitingSince[link] = s.now
		}
	}
	return waits, proven
}

func (s *simulation) decide(id string, voters []string) {
	detector := s.detectors[id]
	detector.RecordWrite(s.load, 2*ms+s.faults[id].write, s.now)
	waits, proven := s.waits(id, without(voters, id))
	detector.RecordWaits(waits, proven, s.now)
	detector.RecordLeaders(map[uint32]string{1: s.leader}, s.now)
	s.reports[id] = new(detector.Evaluate([][]string{voters}, s.faults[id].unfit, s.now))
	maps.Copy(s.blamed, detector.SlowPeers(s.now))

	s.group.Self = id
	for i, m := range s.group.Members {
		s.group.Members[i].Standing = detector.Standing(m.ID, s.now)
		s.group.Members[i].Connected = !s.faults[m.ID].partitioned
	}

	if to, _ := detector.Replacement(s.group, s.leader, s.priority, s.now); to == id {
		s.leader = id
		s.moves++
	} else if successors := s.group.Successors(s.priority); id == s.leader && len(successors) > 0 {
		s.leader = successors[0].ID
		s.moves++
	}
}

// timeToReturn heals all nodes, and returns how long it takes until a leads.
func (s *simulation) timeToReturn() time.Duration {
	began := s.now
	for s.leader != "a" && s.now.Sub(began) < time.Hour {
		s.run(time.Second, nil)
	}
	return s.now.Sub(began)
}

var (
	lossyNode    = fault{lossIn: 0.2, lossOut: 0.2}
	slowDiskNode = fault{write: 300 * ms}
)

func everywhere(f fault) faults { return faults{"a": f, "b": f, "c": f} }

func TestSimulatedFaults(t *testing.T) {
	for _, tc := range []struct {
		name   string
		voters string
		faults faults
		moves  int
		blamed string
	}{
		{"disk", "a b c", faults{"a": slowDiskNode}, 1, "a"},
		{"CPU", "a b c", faults{"a": {cpuWait: 400 * ms}}, 1, "a"},
		{"loss", "a b c", faults{"a": lossyNode}, 1, "a"},
		{"inbound loss", "a b c", faults{"a": {lossIn: 0.2}}, 1, "a"},
		{"outbound loss", "a b c", faults{"a": {lossOut: 0.2}}, 1, "a"},
		{"lossy follower", "a b c", faults{"b": lossyNode}, 0, "b"},
		{"follower's disk", "a b c", faults{"b": slowDiskNode}, 0, "b"},
		{"all disks", "a b c", everywhere(slowDiskNode), 0, ""},
		{"all links", "a b c", everywhere(lossyNode), 0, ""},
		{"all CPUs", "a b c", everywhere(fault{cpuWait: 400 * ms}), 0, ""},
		{"no fit quorum", "a b c", faults{"a": slowDiskNode, "c": {unfit: true}}, 0, "a"},
		{"unusable", "a b c", faults{"a": {unusable: true}}, 1, "a"},
		{"unusable, with one sender", "a b c", faults{"a": {unusable: true}, "c": {idle: true}}, 1, "a"},
		{"unusable, with one sender of five", "a b c d e", faults{"a": {unusable: true}, "b": {idle: true}, "c": {idle: true}, "d": {idle: true}}, 1, "a"},
		{"unusable, and no fit quorum", "a b c", faults{"a": {unusable: true}, "c": {unfit: true}}, 0, ""},
		{"all are unusable", "a b c", everywhere(fault{unusable: true}), 0, ""},
		{"unusable follower", "a b c", faults{"b": {unusable: true}}, 0, ""},
		{"follower that can use nobody", "a b c", faults{"b": {isolated: true}}, 0, ""},
		{"two of five", "a b c d e", faults{"a": lossyNode, "b": slowDiskNode}, 1, "ab"},
		{"two followers of five", "a b c d e", faults{"b": lossyNode, "c": lossyNode}, 0, "bc"},
	} {
		for seed := range uint64(2) {
			// With an even seed, the fault is there from the start.
			s := simulate(tc.voters, seed)
			s.run(time.Duration(seed%2)*15*time.Second, nil)

			for _, duration := range []time.Duration{15 * time.Second, 45 * time.Second} {
				s.run(duration, tc.faults)
				if s.moves != tc.moves {
					t.Errorf("%s, seed %d: got %d moves after %s more, want %d", tc.name, seed, s.moves, duration, tc.moves)
				}
			}
			if got := strings.Join(slices.Sorted(maps.Keys(s.blamed)), ""); got != tc.blamed {
				t.Errorf("%s, seed %d: blamed %v, want %q", tc.name, seed, s.blamed, tc.blamed)
			}
		}
	}
}

func TestUsualConditionsRaiseNoAlarm(t *testing.T) {
	noisy := fault{lossIn: 0.01, lossOut: 0.01, cpuWait: 30 * ms, write: 20 * ms}
	for name, faults := range map[string]faults{
		"jitter, some loss and busy CPUs": everywhere(noisy),
		"the same only at home":           {"a": noisy},
		"a far home":                      {"a": {distance: 200 * ms, lossIn: 0.01, lossOut: 0.01}},
		"an older release at home":        {"a": {old: true}},
		"older followers":                 {"b": {old: true}, "c": {old: true}},
	} {
		s := simulate("a b c", 1)

		s.run(5*time.Minute, faults)

		if len(s.blamed) > 0 {
			t.Errorf("%s: blamed %v, want nobody", name, s.blamed)
		}
	}
}

func TestDeadFollowerIsNotSlow(t *testing.T) {
	s := simulate("a b c", 1)
	s.run(15*time.Second, faults{"c": {distance: 200 * ms}})

	s.run(15*time.Second, faults{"b": {partitioned: true}, "c": {distance: 200 * ms}})

	if s.moves != 0 {
		t.Errorf("got %d moves, want none", s.moves)
	}
	if got := s.detectors["a"].SlowPeers(s.now); len(got) > 0 {
		t.Errorf("got the slow peers %v, want none", got)
	}
}

func TestFlappingNodeStaysSlow(t *testing.T) {
	s := simulate("a b c", 1)
	s.run(15*time.Second, nil)

	for round := range 10 {
		s.run(4*time.Second, faults{"a": {partitioned: true}})
		s.run(8*time.Second, nil)
		if s.detectors["b"].SlowPeers(s.now)["a"] == "" {
			t.Errorf("a is not named after round %d", round)
		}
	}

	if s.moves != 1 {
		t.Errorf("got %d moves, want 1", s.moves)
	}
}

func TestProbationDoublesWithEachRelapse(t *testing.T) {
	s := simulate("a b c", 1)
	for relapse, want := range []time.Duration{20 * time.Second, 40 * time.Second, 80 * time.Second} {
		s.run(15*time.Second, faults{"a": slowDiskNode})
		s.leader = []string{"b", "c"}[relapse%2] // any healthy node must remember

		if got := s.timeToReturn(); (got - want).Abs() > 3*time.Second {
			t.Errorf("relapse %d: the leader returned after %s, want about %s", relapse, got, want)
		}
	}

	s.now = s.now.Add(time.Hour)
	s.run(15*time.Second, faults{"a": slowDiskNode})
	if got := s.timeToReturn(); got > 23*time.Second {
		t.Errorf("after a healthy hour, the leader returned after %s, want about 20s", got)
	}
}

// restartHome stops a, and starts it again after a while.
func (s *simulation) restartHome(downtime time.Duration) {
	s.run(downtime, faults{"a": {partitioned: true}})
	s.restart("a")
}

func TestOnlyFrequentRestartsNeedProbation(t *testing.T) {
	s := simulate("a b c", 1)
	for i, step := range []struct{ uptime, want time.Duration }{
		{15 * time.Second, time.Second},
		{15 * time.Second, time.Second},
		{15 * time.Second, 20 * time.Second},
		{15 * time.Second, 40 * time.Second},
		{10 * time.Minute, time.Second},
	} {
		s.run(step.uptime, nil)

		s.restartHome(8 * time.Second)

		if got := s.timeToReturn(); got < step.want || got > step.want+2*time.Second {
			t.Errorf("restart %d: the leader returned after %s, want about %s", i+1, got, step.want)
		}
	}
}

func TestProbationOutlastsInterruptions(t *testing.T) {
	for name, interrupt := range map[string]func(*simulation){
		"a quick restart": func(s *simulation) { s.restartHome(time.Second) },
		"a long stop":     func(s *simulation) { s.restartHome(time.Minute) },
		"a refused probe": func(s *simulation) { s.detectors[s.leader].StopMeasuring("a") },
	} {
		s := simulate("a b c", 1)
		s.run(15*time.Second, faults{"a": slowDiskNode})

		interrupt(s)

		if got := s.timeToReturn(); (got - 20*time.Second).Abs() > 3*time.Second {
			t.Errorf("%s: the leader returned after %s, want about 20s", name, got)
		}
	}
}

func TestRollbackNeedsNoProbation(t *testing.T) {
	s := simulate("a b c", 1)
	s.run(15*time.Second, nil)
	s.restartHome(8 * time.Second)

	s.detectors["b"].StopMeasuring("a")
	s.detectors["c"].StopMeasuring("a")
	s.run(time.Second, faults{"a": {old: true}})

	if s.leader != "a" {
		t.Errorf("got the leader %s, want a", s.leader)
	}
}

func TestDrainOverridesStanding(t *testing.T) {
	s := simulate("a b c", 1)
	s.run(15*time.Second, faults{"a": slowDiskNode})

	s.priority = func(id string) int { return strings.Count(id, "a") }
	s.run(15*time.Second, faults{"a": slowDiskNode})

	if s.moves != 2 {
		t.Errorf("got %d moves, want one away from a and one back", s.moves)
	}
}

func TestUnusableLeaderIsReplacedWithoutProbes(t *testing.T) {
	s := simulate("a b c", 1)

	s.run(time.Minute, faults{"a": {unusable: true, old: true}})

	if s.moves != 1 {
		t.Errorf("got %d moves, want 1", s.moves)
	}
}

func TestUnusableNodeGetsNoLeadersUntilItResponds(t *testing.T) {
	s := simulate("a b c", 1)

	s.run(20*time.Minute, faults{"a": {unusable: true}})

	if s.moves != 1 {
		t.Errorf("got %d moves, want 1", s.moves)
	}
	if got := s.timeToReturn(); (got - 20*time.Second).Abs() > 3*time.Second {
		t.Errorf("the leader returned after %s, want about 20s", got)
	}
}

func TestWaitForCrashedLeaderNeedsNoProbation(t *testing.T) {
	s := simulate("a b c", 1)
	s.run(15*time.Second, nil)
	s.run(8*time.Second, faults{"a": {partitioned: true, unusable: true}})

	// Probes reach the new process a moment before a trial does.
	s.restart("a")
	s.run(2*time.Second, faults{"a": {unusable: true}})

	if got := s.timeToReturn(); got > 2*time.Second {
		t.Errorf("the leader returned after %s, want at once", got)
	}
}

func TestLeadersStayIfSlownessFollowsThem(t *testing.T) {
	for seed := range uint64(5) {
		s := simulate("a b c", seed)
		s.run(15*time.Second, nil)

		s.load = heavyBytes
		s.leaderFault = []fault{{cpuWait: 500 * ms}, {unusable: true}}[seed%2]
		s.run(5*time.Minute, nil)

		if s.moves != 1 {
			t.Errorf("seed %d: got %d moves, want only the one that shows the cause", seed, s.moves)
		}
		for id, detector := range s.detectors {
			if got := detector.Busy(s.now); !slices.Equal(got, []string{s.leader}) {
				t.Errorf("seed %d: %s finds %v busy, want the leader %s", seed, id, got, s.leader)
			}
			if got := detector.SlowPeers(s.now); len(got) > 0 {
				t.Errorf("seed %d: %s blames %v, want nobody", seed, id, got)
			}
		}

		s.load = 0
		s.leaderFault = fault{}
		if got := s.timeToReturn(); got > time.Minute {
			t.Errorf("seed %d: after the load, the leader returned after %s, want within a minute", seed, got)
		}
	}
}

func TestSecondFaultIsNotPutDownToLoad(t *testing.T) {
	for name, tc := range map[string]struct {
		load   int
		first  time.Duration
		second fault
	}{
		"without load":   {first: 8 * time.Second, second: lossyNode},
		"later":          {load: heavyBytes, first: 30 * time.Second, second: lossyNode},
		"of the disk":    {load: heavyBytes, first: 8 * time.Second, second: slowDiskNode},
		"of all its use": {load: heavyBytes, first: 8 * time.Second, second: fault{unusable: true}},
	} {
		s := simulate("a b c", 1)
		s.run(15*time.Second, nil)
		s.load = tc.load
		s.run(tc.first, faults{"a": lossyNode})
		successor := s.leader

		s.run(25*time.Second, faults{successor: tc.second})

		if successor == "a" || s.leader == successor {
			t.Errorf("%s: %s has succeeded a, and %s leads now; want two moves", name, successor, s.leader)
		}
	}
}
