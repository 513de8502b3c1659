package room_test

import (
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/core/room"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/wire"
)

func reshardOf(id uint64, split bool, patterns ...string) *rpc.CutShard {
	cmd := &rpc.CutShard{Cut: &rpc.Cut{Id: id, From: 1, To: 2, Split: split}}
	for _, p := range patterns {
		cmd.Cut.Rules = append(cmd.Cut.Rules, &rpc.CutRule{Pattern: p, Moves: true})
	}
	if split {
		cmd.FirstIndex, cmd.Members = 1<<41, []*rpc.ShardMember{{Id: "a", Voter: true}}
	}
	return cmd
}

func reshardCommand(cmd *rpc.CutShard) []byte {
	return encode(&rpc.Command{Op: &rpc.Command_CutShard{CutShard: cmd}})
}

func leaseAfter(reshard uint64) []byte {
	return encode(&rpc.Command{Op: &rpc.Command_Lease{Lease: &rpc.Lease{Edge: "e", Region: "eu", TtlMs: 5000, Cut: reshard}}})
}

func (s *site) lead(want protocol.Code, commands ...[]byte) *rpc.Result {
	s.t.Helper()
	return s.result(want, s.must(s.now, fromLeader(commands...)))
}

func TestReshardDecisionIsFinal(t *testing.T) {
	s := newSite(t)
	cancel := reshardOf(3, false, "x")
	cancel.Cancel = true
	s.lead(protocol.OK, reshardCommand(cancel))
	s.restart()
	for _, late := range []*rpc.CutShard{reshardOf(3, false, "x"), reshardOf(3, true, "x"), reshardOf(2, false, "x")} {
		if got := s.lead(protocol.OK, reshardCommand(late)).Cut; !proto.Equal(got, cancel) || s.LastReshard() != 0 {
			t.Errorf("%v gives %v, and the last reshard is %d", late, got, s.LastReshard())
		}
	}
	s.lead(protocol.Overloaded, reshardCommand(reshardOf(4, false, "x")), reshardCommand(reshardOf(5, false, "y")))
	cancel.Cut.Id = 4
	s.restart()
	if s.lead(protocol.OK, reshardCommand(cancel)).Cut.Cancel || s.LastReshard() != 4 {
		t.Errorf("a reshard was cancelled after it was carried out; the last one is %d", s.LastReshard())
	}
	for _, spoil := range []func(*rpc.CutShard){
		func(c *rpc.CutShard) { c.Cut.From = 7 }, func(c *rpc.CutShard) { c.Cut.To = 1 }, func(c *rpc.CutShard) { c.Cut = nil },
		func(c *rpc.CutShard) { c.Members = nil }, func(c *rpc.CutShard) { c.FirstIndex = 1 },
	} {
		bad := reshardOf(9, true, "x")
		spoil(bad)
		s.lead(protocol.BadCommand, reshardCommand(bad))
	}
	if room.Known(reshardCommand(reshardOf(9, false))) {
		t.Error("an edge may send a cut")
	}
	old := withLobby(2)
	s.result(protocol.BadCommand, old.must(1000, fromLeader(reshardCommand(reshardOf(1, false, "x")))))
}

func TestReshardMovesOnlyUnusedNames(t *testing.T) {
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
			handOver := reshardCommand(reshardOf(1, false, "live"))
			inSameEntry := s.lead(protocol.OK, append(commands, handOver)...).Cut
			s.restart()
			if later := s.lead(protocol.OK, handOver).Cut; inSameEntry != nil || later != nil || s.LastReshard() != 0 {
				t.Errorf("decided %v, then %v", inSameEntry, later)
			}
			if s.lead(protocol.OK, reshardCommand(reshardOf(1, false, "other"))).Cut == nil || s.LastReshard() != 1 {
				t.Error("other names were not handed over")
			}
		})
	}
}

func TestReshardFencesStaleRoutes(t *testing.T) {
	s := &site{replica: withLobby(rpc.Level), t: t, now: 1000}
	if e := s.must(s.now, fromLeader(reshardCommand(reshardOf(5, false, "x")))); e.Reshard.GetCut().GetId() != 5 {
		t.Fatalf("the effects have the reshard %v", e.Reshard)
	}
	s.restart()
	hi := publish("lobby", "u", "k", "hi")
	for i, stale := range [][]byte{fromEdge(laneAt{edge: 1, generation: 1, first: 3}, hi), fromEdge(laneAt{edge: 1, generation: 1, first: 0}, hi), fromEdge(laneAt{edge: 1, generation: 2, first: 1}, leaseAfter(4), hi), fromEdge(laneAt{edge: 2, generation: 1, first: 1}, leaseAfter(0), hi), fromEdge(laneAt{edge: 1, generation: 3, first: 1}, leaseAfter(4))} {
		s.now += 10_000 // twice the lease
		if got := s.must(s.now, stale).Sections[0].Reset; got != protocol.Fenced {
			t.Errorf("section %d: %s", i, got)
		}
	}
	s.result(protocol.OK, s.must(s.now, fromEdge(laneAt{edge: 1, generation: 4, first: 1}, leaseAfter(5), hi)))
	if info, _ := s.Info("lobby"); info.Members != 1 || info.Head != 1 {
		t.Errorf("the room has %d members and %d messages", info.Members, info.Head)
	}
	for reshard, want := range map[uint64]protocol.Code{4: protocol.Fenced, 5: protocol.OK, 6: protocol.OK} {
		s.lead(want, moderate(&rpc.Moderate{Room: "x", Actor: "op", Rank: uint32(rpc.Rank_OPERATOR), Action: protocol.Ban, User: "eve", Cut: reshard}))
		s.lead(want, encode(&rpc.Command{Op: &rpc.Command_EraseName{EraseName: &rpc.EraseName{User: "eve", Rooms: "*", Cut: reshard}}}))
	}
	s.wait(6000)
	if s.List("", 1, nil)[0].Members != 0 {
		t.Error("the lease no longer ends")
	}
}
