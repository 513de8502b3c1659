package hub

import (
	"testing"
	"testing/synctest"

	"github.com/barrage-im/barrage/edge-node/upstream"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// A resubscriber is a core that counts how often a room is requested again.
type resubscriber struct {
	Core
	requests int
}

func (c *resubscriber) Resubscribe(string) { c.requests++ }

func TestUnusableFeedIsRequestedAgain(t *testing.T) {
	block := func(first uint64, records, checksummed []byte) func(upstream.Feed) {
		return func(feed upstream.Feed) {
			feed.Block(&rpc.Block{Epoch: 1, First: first, Count: 1, Records: records, Crc: protocol.CRC(checksummed)})
		}
	}

	for name, tc := range map[string]struct {
		send     func(upstream.Feed)
		requests int
	}{
		"a wrong checksum":       {block(1, run(1, 1), nil), 1},
		"a missing message":      {block(2, run(2, 1), run(2, 1)), 1},
		"a malformed record":     {block(1, []byte{0xff}, []byte{0xff}), 1},
		"the room is gone":       {func(feed upstream.Feed) { feed.Gone(&rpc.RoomGone{Epoch: 1}) }, 1},
		"another epoch is gone":  {func(feed upstream.Feed) { feed.Gone(&rpc.RoomGone{Epoch: 2}) }, 0},
		"a gap in another epoch": {func(feed upstream.Feed) { feed.Gap(&rpc.FeedGap{Epoch: 2, Last: 9}) }, 0},
		"sanctions that do not add up": {func(feed upstream.Feed) {
			feed.Update(&rpc.RoomUpdate{Epoch: 1, ModerationChanges: &rpc.ModerationChanges{Digest: 7}})
		}, 1},
	} {
		inArena(t, 0, func(t *testing.T, a *arena) {
			core := &resubscriber{}
			a.Core = core
			room := a.join("ann", policyRate, JoinRequest{}).member.Room()

			tc.send(a.feed)
			synctest.Wait()

			if core.requests != tc.requests {
				t.Errorf("%s: the room was requested %d times, want %d", name, core.requests, tc.requests)
			}
			if head := room.Subscription().GetAfter(); head != 0 {
				t.Errorf("%s: the room has advanced to %d", name, head)
			}
		})
	}
}
