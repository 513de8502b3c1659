package replica

import (
	"testing"

	"github.com/barrage-im/barrage/core/replica/raftnet"
)

// Followers up to 0.4.0 read the applied index only from a heartbeat without the time.
func TestEverySecondHeartbeatHasTheTime(t *testing.T) {
	t.Parallel()
	const term = 5
	s := &Shard{}
	s.clock.clock = (&watch{}).clock("")
	s.clock.lead(term, birth.UnixMilli())

	for i, want := range []int{heartbeatWithTime, heartbeatWithIndex, heartbeatWithTime, heartbeatWithIndex} {
		if got := len(s.encodeHeartbeat(term, "b")); got != want {
			t.Errorf("heartbeat %d has %d bytes, want %d", i, got, want)
		}
		s.followers.Update(term, "b", func(f *raftnet.Follower) { f.Heartbeats++ })
	}
}

func TestFollowerReportsThatItIsUnfitToLead(t *testing.T) {
	t.Parallel()
	c, a := one(t, nil)
	b := c.must(c.open("b", "", nil))
	c.addPeer(Peer{ID: "b", Address: b.cfg.Address})
	leader := a.Shard(1)
	seemsUnfit := func() bool { return leader.followers.Get(leader.Term(), "b").Unfit }

	if err := b.Shard(1).SetVerdict(Differs, 1); err != nil {
		t.Fatal(err)
	}
	eventually(t, "the leader to know that b is unfit", seemsUnfit)

	if err := b.Shard(1).SetVerdict(Agrees, 2); err != nil {
		t.Fatal(err)
	}
	eventually(t, "the leader to know that b is fit again", func() bool { return !seemsUnfit() })
}
