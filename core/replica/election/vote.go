package election

// A LogEnd identifies the last entry of a log.
type LogEnd struct{ Term, Index uint64 }

// before reports whether a log that ends at e is less complete than another, by the rule of Raft's elections.
func (e LogEnd) before(other LogEnd) bool {
	if e.Term != other.Term {
		return e.Term < other.Term
	}
	return e.Index < other.Index
}

// MayElect reports whether Self, whose log may have lost entries, may help to elect a candidate. heard has the log
// ends that members have announced, by ID.
//
// Whatever Self has lost of the committed entries is still in another voter's log, unless a majority of disks is
// damaged. So the candidate's log must be at least as complete as each of those. Raft itself compares it with Self's.
func (g Group) MayElect(candidate LogEnd, heard map[string]LogEnd) bool {
	// An empty replica does not know the voters, so it cannot have heard all of them.
	if len(g.Members) == 0 {
		return false
	}

	mayHaveMore := g.otherVoters(func(m Member) bool {
		end, known := heard[m.ID]
		return !known || candidate.before(end)
	})
	return len(mayHaveMore) == 0
}
