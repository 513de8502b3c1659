package room_test

import (
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/core/room"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/wire"
)

func splitOf(id uint64, split bool, patterns ...string) *rpc.CutShard {
	cmd := &rpc.CutShard{Cut: &rpc.Cut{Id: id, From: 1, To: 2, Split: split}}
	for _, p := range patterns {
		cmd.Cut.Rules = append(cmd.Cut.Rules, &rpc.CutRule{Pattern: p, Moves: true})
	}
	if split {
		cmd.FirstIndex, cmd.Members = 1<<41, []*rpc.ShardMember{{Id: "a", Voter: true}}
	}
	return cmd
}

func splitCommand(cmd *rpc.CutShard) []byte {
	return encode(&rpc.Command{Op: &rpc.Command_CutShard{CutShard: cmd}})
}

func leaseAfter(split uint64) []byte {
	return encode(&rpc.Command{Op: &rpc.Command_Lease{Lease: &rpc.Lease{Edge: "e", Region: "eu", TtlMs: 5000, Cut: split}}})
}

func (s *site) lead(want protocol.Code, commands ...[]byte) *rpc.Result {
	s.t.Helper()
	return s.result(want, s.must(s.now, fromLeader(commands...)))
}

func TestSplitDecisionIsFinal(t *testing.T) {
	s := newSite(t)
	cancel := splitOf(3, false, "x")
	cancel.Cancel = true
	s.lead(protocol.OK, splitCommand(cancel))
	s.restart()
	for _, late := range []*rpc.CutShard{splitOf(3, false, "x"), splitOf(3, true, "x"), splitOf(2, false, "x")} {
		if got := s.lead(protocol.OK, splitCommand(late)).Cut; !proto.Equal(got, cancel) || s.LastSplit() != 0 {
			t.Errorf("%v gives %v, and the last split is %d", late, got, s.LastSplit())
		}
	}
	s.lead(protocol.Overloaded, splitCommand(splitOf(4, false, "x")), splitCommand(splitOf(5, false, "y")))
	cancel.Cut.Id = 4
	s.restart()
	if s.lead(protocol.OK, splitCommand(cancel)).Cut.Cancel || s.LastSplit() != 4 {
		t.Errorf("a split was cancelled after it was carried out; the last one is %d", s.LastSplit())
	}
	for _, spoil := range []func(*rpc.CutShard){
		func(c *rpc.CutShard) { c.Cut.From = 7 }, func(c *rpc.CutShard) { c.Cut.To = 1 }, func(c *rpc.CutShard) { c.Cut = nil },
		func(c *rpc.CutShard) { c.Members = nil }, func(c *rpc.CutShard) { c.FirstIndex = 1 },
	} {
		bad := splitOf(9, true, "x")
		spoil(bad)
		s.lead(protocol.BadCommand, splitCommand(bad))
	}
	if room.Known(splitCommand(splitOf(9, false))) {
		t.Error("an edge may send a split")
	}
	old := withLobby(2)
	s.result(protocol.BadCommand, old.must(1000, fromLeader(splitCommand(splitOf(1, false, "x")))))
}

func TestReassignmentMovesOnlyUnusedNames(t *testing.T) {
	by := func(m *rpc.Moderate) []byte {
		m.Room, m.Actor, m.Rank = "live", "op", uint32(rpc.Rank_OPERATOR)
		return moderate(m)
	}
	ban := by(&rpc.Moderate{Action: protocol.Ban, User: "eve"})
	for name, commands := range map[string][][]byte{
		"a room":      {by(&rpc.Moderate{Action: rpc.ActionHold, Held: heldMessage("eve", "k", "text")}), by(&rpc.Moderate{Action: protocol.Approve, Item: 1})},
		"a sanction":  {ban},
		"a slow mode": {by(&rpc.Moderate{Action: protocol.Slow, DurationMs: 1000})},
		"settings":    {by(&rpc.Moderate{Action: rpc.ActionConfigure, Configure: &wire.Configure{Set: &wire.Settings{Words: []string{"w"}}}})},
		"an item":     {by(&rpc.Moderate{Action: rpc.ActionHold, Held: heldMessage("eve", "k", "text")})},
		"an event":    {webhooks(3, &rpc.Webhook{Name: "w", Events: rpc.EventTypes()}), ban, by(&rpc.Moderate{Action: protocol.Unban, User: "eve"})},
	} {
		t.Run(name, func(t *testing.T) {
			s := newSite(t)
			s.lead(protocol.OK, webhooks(2))
			reassignment := splitCommand(splitOf(1, false, "live"))
			inSameEntry := s.lead(protocol.OK, append(commands, reassignment)...).Cut
			s.restart()
			if later := s.lead(protocol.OK, reassignment).Cut; inSameEntry != nil || later != nil || s.LastSplit() != 0 {
				t.Errorf("decided %v, then %v", inSameEntry, later)
			}
			if s.lead(protocol.OK, splitCommand(splitOf(1, false, "other"))).Cut == nil || s.LastSplit() != 1 {
				t.Error("other names were not reassigned")
			}
		})
	}
}

func TestSplitFencesStaleRoutes(t *testing.T) {
	s := &site{replica: withLobby(rpc.Level), t: t, now: 1000}
	if e := s.must(s.now, fromLeader(splitCommand(splitOf(5, false, "x")))); e.Split.GetCut().GetId() != 5 {
		t.Fatalf("the effects have the split %v", e.Split)
	}
	s.restart()
	hi := publish("lobby", "u", "k", "hi")
	for i, stale := range [][]byte{fromEdge(laneAt{edge: 1, generation: 1, first: 3}, hi), fromEdge(laneAt{edge: 1, generation: 1, first: 0}, hi), fromEdge(laneAt{edge: 1, generation: 2, first: 1}, leaseAfter(4), hi), fromEdge(laneAt{edge: 2, generation: 1, first: 1}, leaseAfter(0), hi), fromEdge(laneAt{edge: 1, generation: 3, first: 1}, leaseAfter(4))} {
		s.now += 10_000 // twice the lease
		if got := s.must(s.now, stale).EdgeBatches[0].Reset; got != protocol.Fenced {
			t.Errorf("batch %d: %s", i, got)
		}
	}
	s.result(protocol.OK, s.must(s.now, fromEdge(laneAt{edge: 1, generation: 4, first: 1}, leaseAfter(5), hi)))
	if info, _ := s.Info("lobby"); info.Members != 1 || info.Head != 1 {
		t.Errorf("the room has %d members and %d messages", info.Members, info.Head)
	}
	for split, want := range map[uint64]protocol.Code{4: protocol.Fenced, 5: protocol.OK, 6: protocol.OK} {
		s.lead(want, moderate(&rpc.Moderate{Room: "x", Actor: "op", Rank: uint32(rpc.Rank_OPERATOR), Action: protocol.Ban, User: "eve", Cut: split}))
		s.lead(want, encode(&rpc.Command{Op: &rpc.Command_EraseName{EraseName: &rpc.EraseName{User: "eve", Rooms: "*", Cut: split}}}))
	}
	s.wait(6000)
	if s.List("", 1, nil)[0].Members != 0 {
		t.Error("the lease no longer ends")
	}
}
