package room_test

import (
	"fmt"
	"testing"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/wire"
)

// splitOff returns both shards after a split that moves the rooms of a pattern.
func (s *site) splitOff(pattern string) (parent, child *replica) {
	s.t.Helper()
	s.lead(protocol.OK, splitCommand(splitOf(1, true, pattern)))
	parent, child, err := divided(s.replica)
	if err != nil {
		s.t.Fatal(err)
	}
	return parent, child
}

func TestFloodKeepsOthersAuditRecords(t *testing.T) {
	for level, want := range map[uint32]string{3: "21 22 23 ", rpc.LevelModeration: "1 2app:a 3app:a 21app:b 22app:b 23app:b "} {
		s := siteAt(t, level, bigRate())
		s.SetModerationLimits(0, 0, 0, 3)
		s.say(protocol.OK, "eve", "hi", 0)
		s.do(protocol.OK, "sam", rpc.Rank_OPERATOR, &rpc.Moderate{Action: protocol.Ban, User: "bob"})
		s.do(protocol.OK, "mia", rpc.Rank_MODERATOR, &rpc.Moderate{Action: protocol.Ban, User: "eve", Purge: true, Application: "a"})
		for i := range 20 {
			s.fromEdge(moderate(&rpc.Moderate{Room: fmt.Sprint("b", i), Actor: "bo", Rank: uint32(rpc.Rank_OWNER), Action: protocol.Ban, User: "bea", Application: "b"}))
		}
		s.verify()
		backup := restored(t, s.replica, 5000)
		parent, _ := s.splitOff("live")
		for _, r := range []*replica{backup, parent} {
			got := ""
			for page := r.Audit(0, 1); len(page) > 0; page = r.Audit(page[0].Index, 1) {
				got += fmt.Sprint(page[0].Index, page[0].Pool, " ")
			}
			if got != want {
				t.Errorf("level %d: got %q, want %q", level, got, want)
			}
		}
	}
}

func TestDataAloneIsAuditedOnlyForStaff(t *testing.T) {
	for _, c := range []struct {
		level uint32
		rank  rpc.Rank
		raid  bool
		want  int
	}{{3, rpc.Rank_BACK_END, false, 1}, {4, rpc.Rank_BACK_END, false, 0}, {4, rpc.Rank_BACK_END, true, 1}, {4, rpc.Rank_OPERATOR, false, 1}} {
		s := siteAt(t, c.level, bigRate())
		s.configure(protocol.OK, c.rank, &wire.Configure{Set: &wire.Settings{Data: []byte("poll"), Raid: c.raid}})
		if got := s.Audit(0, 0); len(got) != c.want {
			t.Errorf("%+v: records %v", c, got)
		}
	}
}
