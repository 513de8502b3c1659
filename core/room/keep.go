package room

import (
	"slices"

	"github.com/barrage-im/barrage/protocol/rpc"
)

// A room that is kept forever has no retention, so no timer wakes it. A quota bounds it instead.

// decideKeeping turns a room's retention off or on, as its policy says.
func (s *Shard) decideKeeping(r *room) {
	kept := rpc.KeepsForever(r.policy.Policy, r.name, r.kept) && s.Level() >= rpc.LevelTracks
	began := kept && !r.kept
	if r.kept = kept; began && r.oldest != 0 {
		s.planErasing(r, 1, r.head) // earlier retractions have relied on retention
	}
}

// wakeReleased makes the rooms due whose retention a new table of policies turns on again.
func (s *Shard) wakeReleased() {
	if !slices.ContainsFunc(s.table.policies, func(p *rpc.Policy) bool { return p.Keep == rpc.KeepRetention }) {
		return
	}
	s.wake(func(r *room) bool { return r.kept && s.table.match(r.name).Keep == rpc.KeepRetention })
}

// wake makes some rooms due, so that they adopt their policies.
func (s *Shard) wake(which func(*room) bool) {
	s.order.after("", func(r *room) bool {
		if which(r) {
			s.timers.set(r, s.time)
			s.deferred.of(r)
		}
		return true
	})
}

// full reports whether a body of this size would take a room beyond its quota. Retractions are never refused for that.
func (r *room) full(size int) bool {
	if !r.kept {
		return false
	}
	messages, bytes := rpc.QuotaOf(r.policy.Policy)
	return r.head+1-r.first >= messages || r.bytes+uint64(size) > bytes
}
