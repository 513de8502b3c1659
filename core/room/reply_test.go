package room_test

import (
	"strconv"
	"testing"

	"github.com/barrage-im/barrage/core/room/msglog"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/wire"
)

func (s *site) holdReply(want protocol.Code, seq uint64) *wire.ReviewItem {
	s.t.Helper()
	held := heldMessage("eve", "k", "yes")
	held.Item.Message.ReplyTo = seq
	return s.do(want, "eve", rpc.Rank_MEMBER, &rpc.Moderate{Action: rpc.ActionHold, Held: held}).Item
}

// retryReply publishes the message of holdReply, and requires that it is stored already.
func (s *site) retryReply(seq uint64) {
	s.t.Helper()
	retry := rpc.EncodePublish("live", 0, &rpc.PublishContent{User: "eve", Key: []byte("k"), Text: []byte("yes"), ReplyTo: seq})
	if res := s.send(protocol.OK, retry); !res.Duplicate {
		s.t.Errorf("the retry got %v, want a duplicate", res)
	}
}

func TestApprovedReplyKeepsItsSeq(t *testing.T) {
	s := newSite(t)
	s.holdReply(protocol.BadArgument, 1)
	s.say(protocol.OK, "ann", "well?", 0)
	s.holdReply(protocol.BadArgument, 2)
	item := s.holdReply(protocol.OK, 1)
	s.restart()

	s.decide(protocol.OK, "mia", protocol.Approve, item)

	s.retryReply(1)
	s.pin(2)
	s.wantChat("1:ann:well? 2:eve:yes[answers 1] pin=yes")
	if got := s.settings().GetPinned().GetReplyTo(); got != 1 {
		t.Errorf("the pin answers %d, want 1", got)
	}
}

func TestApprovedReplyDoesNotAnswerInALaterRoom(t *testing.T) {
	s := newSite(t)
	s.setPolicy(&rpc.Policy{RetainAgeMs: 7 * wallMS})
	s.say(protocol.OK, "ann", "well?", 0)
	item := s.holdReply(protocol.OK, 1)

	// The item keeps the retention that it had, so it outlasts the room.
	s.setPolicy(&rpc.Policy{RetainAgeMs: 1000, IdleMs: 1000})
	s.say(protocol.OK, "ann", "the room adopts the policy", 0)
	s.wait(3 * wallMS)
	if s.Len() != 0 {
		t.Fatal("the room is still there")
	}
	s.say(protocol.OK, "bob", "unrelated", 0)

	s.decide(protocol.OK, "mia", protocol.Approve, item)

	s.retryReply(1)
	s.wantChat("1:bob:unrelated 2:eve:yes pin=")
}

func TestSearchForAUserIsBounded(t *testing.T) {
	const perEntry, entries = 1000, 12
	s := newSite(t)
	s.setPolicy(&rpc.Policy{RetainMessages: 20_000, PublishRate: 20_000, PublishBurst: 20_000})
	s.say(protocol.OK, "eve", "needle", 0)
	for entry := range entries {
		commands := [][]byte{lease("e", 1000)}
		for i := range perEntry {
			commands = append(commands, publish("live", "ann", strconv.Itoa(entry*perEntry+i), "hay"))
		}
		s.generation++
		s.result(protocol.OK, s.must(s.now, fromEdge(laneAt{edge: 1, generation: s.generation, first: 1}, commands...)))
	}
	info, _ := s.Info("live")

	first := msglog.Read(&s.store, info.View, &rpc.HistoryRequest{Sender: "eve", Reverse: true}, 0, 0)
	if first.Count != 0 || !first.More || first.NextFrom != 2001 {
		t.Fatalf("the first page is %v, want an empty one that has searched 10,000 messages", first)
	}

	second := msglog.Read(&s.store, info.View, &rpc.HistoryRequest{Sender: "eve", Reverse: true, From: first.NextFrom}, 0, 0)
	if got := describeRecords(second.Records); got != "1:eve:needle" || second.More || second.NextFrom != 0 {
		t.Errorf("the second page has %q and continues at %d, want the message and the end", got, second.NextFrom)
	}
}
