package election

import (
	"cmp"
	"fmt"
	"slices"
	"time"
)

// measurements are the reports that a node has, with its own, by ID.
type measurements struct {
	reports      map[string]Report // only the recent ones
	incarnations map[string]uint64 // of every node that has ever reported
	margin       time.Duration     // smaller differences are not worth an election
}

// A speed says how well a node would lead, with the followers that suit it best.
type speed struct {
	commit time.Duration
	write  time.Duration
	late   float64 // as in Link
}

// compare returns the voters that would clearly lead faster than a node, without its help. If there are any, cause says
// what is wrong with that node. Distance alone is never a cause, and neither is the fault of a follower.
func (m measurements) compare(id string, voters []string) (faster []string, cause string) {
	// Fewer voters have only one quorum. And a replica that is catching up may not know yet that its leader votes.
	if len(voters) < 3 || !slices.Contains(voters, id) {
		return nil, ""
	}
	followers := len(voters) / 2
	others := without(voters, id)

	own := m.bestSpeed(id, others, followers)
	for _, rival := range others {
		theirs, known := m.provenSpeed(rival, without(others, rival), followers)
		if !known || own.commit < theirs.commit+m.margin {
			continue
		}

		// If all links lose a few packets, chance alone can make one share four times another.
		beyondChance := own.late >= lateShare+2*theirs.late

		switch {
		case beyondChance && own.late >= clearFactor*theirs.late:
			cause = fmt.Sprintf("its network or CPU is slow: %.0f%% of its round trips to other core nodes were late, and %.0f%% of theirs",
				100*own.late, 100*theirs.late)
		case own.write >= m.margin && own.write >= clearFactor*theirs.write:
			cause = fmt.Sprintf("its disk is slow: a write to the log takes %d ms, and %d ms on other core nodes",
				own.write.Milliseconds(), theirs.write.Milliseconds())
		default:
			continue
		}
		faster = append(faster, rival)
	}
	return faster, cause
}

// bestSpeed estimates the speed of a suspect. What has not been measured counts in its favour.
func (m measurements) bestSpeed(id string, peers []string, followers int) speed {
	var links []speed
	for _, peer := range peers {
		link, _ := m.link(id, peer)
		links = append(links, speed{commit: link.replicationTime(), late: link.Late})
	}

	report := m.reports[id]
	return quorumSpeed(min(report.Write, report.LastWrite), links, followers)
}

// provenSpeed estimates the speed of a rival. It returns false unless a whole quorum has been measured.
func (m measurements) provenSpeed(id string, peers []string, followers int) (speed, bool) {
	var links []speed
	for _, peer := range peers {
		link, measured := m.link(id, peer)
		report, reports := m.reports[peer]
		if measured && reports {
			write := max(report.Write, report.LastWrite)
			links = append(links, speed{commit: link.replicationTime() + writesPerCommit*write, write: write, late: link.Late})
		}
	}

	report, reports := m.reports[id]
	if !reports || len(links) < followers {
		return speed{}, false
	}
	return quorumSpeed(max(report.Write, report.LastWrite), links, followers), true
}

// quorumSpeed returns the speed of a leader that waits for its own disk, and for the best of its peers.
func quorumSpeed(write time.Duration, peers []speed, followers int) speed {
	return speed{
		commit: max(writesPerCommit*write, nthBest(peers, followers, func(s speed) time.Duration { return s.commit })),
		write:  max(write, nthBest(peers, followers, func(s speed) time.Duration { return s.write })),
		late:   nthBest(peers, followers, func(s speed) float64 { return s.late }),
	}
}

func nthBest[T cmp.Ordered](peers []speed, n int, value func(speed) T) T {
	slices.SortFunc(peers, func(a, b speed) int { return cmp.Compare(value(a), value(b)) })
	return value(peers[n-1])
}

// link returns the mean of what two nodes have measured of each other.
func (m measurements) link(a, b string) (_ Link, measured bool) {
	there, hasThere := m.probed(a, b)
	back, hasBack := m.probed(b, a)
	if hasThere && hasBack {
		return Link{Late: (there.Late + back.Late) / 2, RoundTrip: (there.RoundTrip + back.RoundTrip) / 2}, true
	}
	return cmp.Or(there, back), hasThere || hasBack
}

// probed returns what one node has measured of another, unless that one has restarted since.
func (m measurements) probed(from, to string) (_ Link, measured bool) {
	link, ok := m.reports[from].Links[to]
	if !ok || link.Incarnation != m.incarnations[to] {
		return Link{}, false
	}
	return link, true
}

func without(ids []string, id string) []string {
	return slices.DeleteFunc(slices.Clone(ids), func(other string) bool { return other == id })
}
