package room_test

import (
	"testing"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/wire"
)

func TestRaidModeIncludesSlowMode(t *testing.T) {
	s := newSite(t)
	change := func(c *wire.Configure) uint64 { return s.configure(protocol.OK, rpc.Rank_MODERATOR, c).Settings.Digest }
	digest := change(&wire.Configure{Set: &wire.Settings{Raid: true, Words: []string{"coins"}}})
	s.say(protocol.OK, "eve", "creates the room", digest)
	s.restart()
	if res := s.say(protocol.SlowMode, "eve", "too soon", digest); res.RetryAfterMs != 5000 {
		t.Errorf("retry after %d ms, want 5000", res.RetryAfterMs)
	}

	change(&wire.Configure{Set: &wire.Settings{SlowModeMs: 100}})
	s.wait(100)
	s.say(protocol.OK, "eve", "the room's own slow mode wins", digest)

	digest = change(&wire.Configure{Clear: []string{"raid", "slow_mode_ms"}})
	s.say(protocol.OK, "eve", "the raid is over", digest)
}

func TestRaidSlowModeWaitsForItsLevel(t *testing.T) {
	s := &site{replica: newReplica(), t: t, now: 1000}
	s.must(s.now, fromLeader(raiseLevel(rpc.LevelRaidSlowMode-1)))
	digest := s.configure(protocol.OK, rpc.Rank_MODERATOR, &wire.Configure{Set: &wire.Settings{Raid: true}}).Settings.Digest
	s.say(protocol.OK, "eve", "one", digest)
	s.say(protocol.OK, "eve", "two", digest)
}
