package rpc

import (
	"cmp"

	"google.golang.org/protobuf/proto"
)

// endToleranceMS is how much later than its stored wall-clock time a sanction may end. It covers ordinary differences
// between clocks, so that every process shows the same end.
const endToleranceMS = 5000

// End returns the shard's time at which a sanction ends; 0: when it is lifted.
func (s *Sanction) End() int64 {
	if s.GetUntilMs() == 0 {
		return 0
	}
	return cmp.Or(s.GetOverMs(), s.GetUntilMs())
}

// Outlasts reports whether a sanction ends after another one of the same shard.
func (s *Sanction) Outlasts(other *Sanction) bool {
	return other.End() != 0 && (s.End() == 0 || s.End() > other.End())
}

// WithCurrentEnd returns a sanction as people must see it. behindMS is how far its shard's time is behind the wall clock.
//
// UntilMs was calculated when the sanction was given. If the shard's time has stopped since then, as during
// a reboot, the sanction ends later, and the result is a copy with that end. s may be nil.
func (s *Sanction) WithCurrentEnd(behindMS int64) *Sanction {
	untilMS := s.End() + behindMS
	if s.GetUntilMs() == 0 || untilMS <= s.GetUntilMs()+endToleranceMS {
		return s
	}

	// Round up to a second, because estimates of behindMS vary by milliseconds.
	const second = 1000
	shown := proto.CloneOf(s)
	shown.OverMs = s.End()
	shown.UntilMs = (untilMS + second - 1) / second * second
	return shown
}
