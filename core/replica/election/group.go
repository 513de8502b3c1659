// Package election makes the decisions about votes and leaders that Barrage adds to Raft: whom a replica with a doubtful
// log may elect, what counts as a quorum, which nodes are slow, and when and to whom a leader transfers its leadership.
//
// All of it is pure. Package replica gathers the observations, and acts on the decisions.
package election

import (
	"slices"
	"time"
)

// A Group is a Raft group, as one of its replicas sees it at one moment.
type Group struct {
	Shard   uint32
	Self    string   // the ID of the replica that decides
	Members []Member // includes Self, unless it was removed or has not joined yet
}

// A Member is a voter or a learner. Only a leader knows the fields after Standing, and only about the other members.
type Member struct {
	ID       string
	Address  string
	Voter    bool
	Standing Standing

	Connected   bool      // it has responded recently, to any request
	Unreachable bool      // the latest heartbeat got no response
	Unfit       bool      // it asks not to be made the leader
	Match       uint64    // its log is the same as the leader's up to this index
	Confirmed   time.Time // when the latest request was sent that it has accepted in this term
}

// AnswersHeartbeats reports whether the member has answered the leader's latest heartbeat.
func (m Member) AnswersHeartbeats() bool {
	return !m.Unreachable && !m.Confirmed.IsZero()
}

// CaughtUp reports whether the member has the entries up to committed, and has accepted a request sent after since.
func (m Member) CaughtUp(committed uint64, since time.Time) bool {
	return m.Match >= committed && m.Confirmed.After(since)
}

// ConfirmedSince reports whether a quorum has accepted Self as its leader at or after a time. If so, no other leader
// can have committed anything before that time.
func (g Group) ConfirmedSince(since time.Time) bool {
	confirmed := g.voters(func(m Member) bool { return m.ID == g.Self || !m.Confirmed.Before(since) })
	return g.isQuorum(len(confirmed))
}

// Dispensable returns the candidate that should leave the group next. The voters that remain have a quorum that has accepted
// Self at or after since. It returns false if no candidate can leave yet.
func (g Group) Dispensable(candidates []string, since time.Time) (id string, found bool) {
	// The member that has been silent longest goes first, because it is the most likely to be down.
	members := slices.Clone(g.Members)
	slices.SortStableFunc(members, func(a, b Member) int { return a.Confirmed.Compare(b.Confirmed) })

	for i, m := range members {
		remaining := g
		remaining.Members = slices.Concat(members[:i], members[i+1:])
		if slices.Contains(candidates, m.ID) && remaining.ConfirmedSince(since) {
			return m.ID, true
		}
	}
	return "", false
}

// QuorumWithoutSelf reports whether the other voters could elect a leader if Self stopped.
func (g Group) QuorumWithoutSelf() bool {
	connected := g.otherVoters(func(m Member) bool { return m.Connected })
	return g.isQuorum(len(connected))
}

// rotated returns the group with its members in an order that depends on the shard. So among equals, each shard prefers
// another member, which spreads the leaders.
func (g Group) rotated() Group {
	if len(g.Members) > 0 {
		first := int(g.Shard) % len(g.Members)
		g.Members = slices.Concat(g.Members[first:], g.Members[:first])
	}
	return g
}

func (g Group) voterIDs() (ids []string) {
	for _, m := range g.Members {
		if m.Voter {
			ids = append(ids, m.ID)
		}
	}
	return ids
}

func (g Group) isQuorum(votes int) bool { return votes > g.voterCount()/2 }

func (g Group) voterCount() int { return len(g.voterIDs()) }

// voters returns the voters that meet a condition.
func (g Group) voters(meets func(Member) bool) []Member {
	var found []Member
	for _, m := range g.Members {
		if m.Voter && meets(m) {
			found = append(found, m)
		}
	}
	return found
}

// otherVoters is voters without Self.
func (g Group) otherVoters(meets func(Member) bool) []Member {
	return g.voters(func(m Member) bool { return m.ID != g.Self && meets(m) })
}
