package election

import (
	"cmp"
	"slices"
)

// Health lists what can make a replica a bad leader. The zero value is a healthy replica.
type Health struct {
	WriteHangs   bool // every commit waits for the leader's disk
	NearlyFull   bool // its disk is nearly full, so it refuses proposals
	Differs      bool // its state differs from a quorum's, and the leader's state decides what is acknowledged
	Misaddressed bool // see Group.Misaddressed
	Abstains     bool // its log may have lost entries
}

// Unfit reports whether a follower should ask not to be made the leader.
func (h Health) Unfit() bool { return h != Health{} }

// A StepDown is a way in which a leader gives up its role.
type StepDown int

const (
	// Stay means that the leader keeps its role.
	Stay StepDown = iota
	// Transfer is Raft's leadership transfer.
	Transfer
	// ForceElection tells FasterVoter, if there is one, to start an election. A transfer would wait for the leader's
	// disk at each step.
	ForceElection
)

// StepDown decides whether Self, which leads, gives up that role.
func (g Group) StepDown(self Health) StepDown {
	switch {
	case self.WriteHangs:
		return ForceElection
	case self.Differs, self.Misaddressed:
		return Transfer
	case self.NearlyFull && g.HasFitVoter(): // otherwise the leadership would circle among full disks
		return Transfer
	}
	return Stay
}

// HasFitVoter reports whether another voter answers this leader and is fit to lead.
func (g Group) HasFitVoter() bool {
	fit := g.otherVoters(func(m Member) bool { return m.AnswersHeartbeats() && !m.Unfit })
	return len(fit) > 0
}

// Misaddressed reports whether the other members know Self by another address than the one that it advertises. Such a
// node can win an election, because it dials the others. But they would relay their proposals to that address.
func (g Group) Misaddressed(advertised string) bool {
	isWrong := func(m Member) bool { return m.ID == g.Self && m.Address != advertised }
	return len(g.Members) > 1 && slices.ContainsFunc(g.Members, isWrong)
}

// Priority ranks the members by ID. The one with the highest value should lead.
type Priority func(id string) int

func (p Priority) compare(a, b Member) int { return cmp.Compare(p(a.ID), p(b.ID)) }

// excludes reports whether a member should not lead at all, as in a drained region.
func (p Priority) excludes(id string) bool { return p(id) <= 0 }

// FasterVoter returns the voter that should replace a leader whose writes hang, and whose log ends at lastIndex.
func (g Group) FasterVoter(lastIndex uint64, writeHangs bool, priority Priority) (Member, bool) {
	ready := g.otherVoters(func(m Member) bool { return m.Connected && !m.Unfit && m.Match >= lastIndex })
	if len(ready) == 0 {
		return Member{}, false
	}

	// A new leader is faster only if it can commit without the slow disk. But if a write hangs, nothing is lost by
	// trying with fewer voters: they may reach one that this node does not. Of two voters, both are always needed.
	worthTrying := writeHangs && g.voterCount() > 2
	if !g.isQuorum(len(ready)) && !worthTrying {
		return Member{}, false
	}

	return slices.MaxFunc(ready, priority.compare), true
}

// Successors returns the fit and trusted voters that have a higher priority than Self, the best one first.
func (g Group) Successors(priority Priority) []Member {
	ownPriority := priority(g.Self)
	better := g.rotated().otherVoters(func(m Member) bool { return m.Connected && !m.Unfit && priority(m.ID) > ownPriority })

	// A drain cannot wait for the end of a probation, so it takes the best that there is.
	if priority.excludes(g.Self) {
		slices.SortStableFunc(better, func(a, b Member) int { return cmp.Or(cmp.Compare(a.Standing, b.Standing), priority.compare(b, a)) })
		return better
	}

	better = slices.DeleteFunc(better, func(m Member) bool { return m.Standing != Trusted })
	slices.SortStableFunc(better, func(a, b Member) int { return priority.compare(b, a) })
	return better
}

// A Target says who may receive the leadership in a transfer.
type Target struct {
	self         string
	id           string // empty: any voter
	acceptsUnfit bool
	avoidsSlow   bool
}

// Target returns the target of a transfer to the voter with an ID, or to any other voter if id is empty. It returns
// false if there is no such voter.
func (g Group) Target(id string, selfNearlyFull bool) (Target, bool) {
	target := Target{self: g.Self, id: id}

	// If all disks are nearly full, no voter is fit. A shutdown or a removal must still be able to transfer the leadership.
	target.acceptsUnfit = selfNearlyFull && !g.HasFitVoter()

	// A slow voter is taken only if it is asked for, or if there is no other.
	healthy := g.otherVoters(func(m Member) bool { return m.AnswersHeartbeats() && !m.Unfit && m.Standing != Slow })
	target.avoidsSlow = id == "" && len(healthy) > 0

	return target, slices.ContainsFunc(g.Members, target.names)
}

// Accepts reports whether a member may take over, once it has caught up.
func (t Target) Accepts(m Member) bool {
	if t.avoidsSlow && m.Standing == Slow {
		return false
	}
	return t.names(m) && (t.acceptsUnfit || !m.Unfit)
}

func (t Target) names(m Member) bool {
	return m.Voter && m.ID != t.self && (t.id == "" || m.ID == t.id)
}
