package hub

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/barrage-im/barrage/edge-node/upstream"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/transport"
	"github.com/barrage-im/barrage/protocol/wire"
)

// An arena is a hub with one room, and its core, in virtual time.
type arena struct {
	Core
	t    *testing.T
	hub  *Hub
	feed upstream.Feed

	mu      sync.Mutex // guards the fields below
	log     [][]byte
	reads   int
	expired uint64 // history begins after this seq
	down    bool   // reads fail
}

func inArena(t *testing.T, rate uint32, test func(*testing.T, *arena)) {
	synctest.Test(t, func(t *testing.T) {
		a := &arena{t: t}
		var err error
		if a.hub, err = New(Config{TailMessages: 300, Behind: 3000}, a, slog.New(slog.DiscardHandler), nil); err != nil {
			t.Fatal(err)
		}
		defer a.hub.Close()
		a.policy(rate)
		test(t, a)
	})
}

func (a *arena) policy(rate uint32) {
	a.hub.SetPolicies(&rpc.Policies{Policies: []*rpc.Policy{{Pattern: "*", DeliverRate: rate}}})
}

func (a *arena) Subscribe(_ string, feed upstream.Feed) {
	a.feed = feed
	feed.Subscribed(&rpc.Subscribed{Epoch: 1})
}

func (*arena) Enter(_, _, _ string, _ []byte) {}
func (*arena) Exit(_, _ string)               {}
func (*arena) Crowded(string, bool)           {}

func (a *arena) ReadHistory(_ context.Context, req *rpc.HistoryRequest) (*rpc.HistoryPage, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.reads++
	page := &rpc.HistoryPage{First: a.expired + 1, Head: uint64(len(a.log)), Start: req.GetFrom()}
	switch {
	case a.down:
		return nil, errNoCore
	case req.GetFrom() <= a.expired:
		page.Code = uint32(protocol.Trimmed)
	default:
		rest := a.log[req.GetFrom()-1:]
		page.Records = slices.Concat(rest[:min(len(rest), int(req.GetLimit()))]...)
	}
	return page, nil
}

// say appends a message of eve, and returns its seq.
func (a *arena) say(mark protocol.RecordMark, text string) uint64 {
	return a.append(mark, protocol.AppendBody(nil, "eve", "", "", text, nil))
}

func (a *arena) append(mark protocol.RecordMark, body []byte) uint64 {
	a.mu.Lock()
	seq := uint64(len(a.log) + 1)
	record := protocol.AppendMarkedRecord(nil, seq, time.Now().UnixMilli(), mark, body)
	a.log = append(a.log, record)
	a.mu.Unlock()
	a.feed.Block(&rpc.Block{Epoch: 1, First: seq, Count: 1, Records: record, Crc: protocol.CRC(record)})
	return seq
}

// roar appends n messages at a rate.
func (a *arena) roar(n, rate int) {
	for i := range n {
		a.say(protocol.RecordMark{}, fmt.Sprint(i%100))
		time.Sleep(time.Second / time.Duration(rate))
	}
}

// A spectator is a member with its connection. It checks that every seq is accounted for.
type spectator struct {
	Owner
	transport.Conn
	arena  *arena
	user   string
	member *Member
	busy   atomic.Bool

	mu     sync.Mutex // guards the fields below
	at     uint64
	got    map[uint64]*wire.Message
	images []*byte // of batches
	state  *wire.RoomState
}

// Special rates for arena.join.
const (
	allMessages = -1
	policyRate  = 0
)

// join adds a member that has chosen a rate.
func (a *arena) join(user string, rate int, req JoinRequest) *spectator {
	s := &spectator{arena: a, user: user, at: req.Since, got: map[uint64]*wire.Message{}}
	s.member = NewMember(s, s, new(atomic.Int64), req)
	if rate >= 0 {
		s.member.AcceptSamples(uint32(rate))
	}
	a.hub.Join(s.member, "arena")
	synctest.Wait()
	return s
}

func (s *spectator) Identity(string) (user, name string, profile []byte) { return s.user, "", nil }
func (*spectator) Info() transport.Info                                  { return transport.Info{Format: transport.Stream} }

func (s *spectator) Joined(m *Member, reply *wire.Joined, _ []byte) {
	s.mu.Lock()
	s.at = max(s.at, reply.GetGap().GetLast())
	if !m.Join.Resume {
		s.at = reply.GetHead()
	}
	s.mu.Unlock()
	m.Activate()
}

func (s *spectator) Send(image []byte) error {
	if s.busy.Load() {
		return transport.ErrBusy
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	t := s.arena.t
	raw, _, tooLarge := protocol.NextFrame(image, maxBatch+protocol.MaxMessage)
	f, err := protocol.DecodeServer(protocol.Proto, raw)
	if tooLarge != nil || err != nil {
		t.Error(tooLarge, err)
	}
	if state := f.GetRoom(); state != nil {
		s.state = state
	}
	if g := f.GetGap(); g != nil {
		if g.GetFirst() != s.at+1 {
			t.Errorf("%s at %d: gap %v", s.user, s.at, g)
		}
		s.at = g.GetLast()
	}
	if b := f.GetBatch(); b != nil {
		end := s.at + b.GetMerged() + b.GetDropped() + uint64(len(b.GetMessages()))
		for _, m := range b.GetMessages() {
			if m.GetSeq() <= s.at {
				t.Errorf("%s: %d follows %d", s.user, m.GetSeq(), s.at)
			}
			s.at, s.got[m.GetSeq()] = m.GetSeq(), m
		}
		s.images = append(s.images, &image[0])
		if s.at != end {
			t.Errorf("%s: a batch ends at %d, but its counts lead to %d", s.user, s.at, end)
		}
	}
	return nil
}

// wantCountBetween checks that the member reaches the head, with least to most messages that include seqs.
func (s *spectator) wantCountBetween(minimum, maximum int, seqs ...uint64) {
	t := s.arena.t
	t.Helper()
	synctest.Sleep(sampleEvery + maxWindow)
	s.mu.Lock()
	defer s.mu.Unlock()
	head := uint64(len(s.arena.log))
	if s.at != head {
		t.Errorf("%s: position: got %v, want %v", s.user, s.at, head)
	}
	if len(s.got) < minimum {
		t.Errorf("%s: got %d messages, want at least %d", s.user, len(s.got), minimum)
	}
	if len(s.got) > maximum {
		t.Errorf("%s: got %d messages, want at most %d", s.user, len(s.got), maximum)
	}

	for _, seq := range seqs {
		if s.got[seq] == nil {
			t.Errorf("%s lacks %d", s.user, seq)
		}
	}
}

func TestMembersShareTheSampleOfTheirRate(t *testing.T) {
	inArena(t, 20, func(t *testing.T, a *arena) {
		ann, bob := a.join("ann", policyRate, JoinRequest{}), a.join("bob", 20, JoinRequest{})
		eve, old := a.join("eve", 5, JoinRequest{}), a.join("old", allMessages, JoinRequest{})
		next := a.join("next", 5, JoinRequest{}) // shares the rate of the shadow message's sender
		var essential []uint64
		for _, mark := range []protocol.RecordMark{{Moderator: true}, {Retracts: 1}, {Retracts: 2, Purge: "troll"}} {
			a.roar(2500, 5000)
			essential = append(essential, a.say(mark, "listen"))
		}
		late := a.join("late", policyRate, JoinRequest{})
		a.roar(2500, 5000)
		secret := a.say(protocol.RecordMark{Shadow: true}, "secret")
		ann.wantCountBetween(55, 70, essential...)
		eve.wantCountBetween(14, 21, essential...)
		late.wantCountBetween(10, 20)
		old.wantCountBetween(10_004, 10_004)
		if !slices.Equal(ann.images, bob.images) || len(ann.images) > 32 {
			t.Errorf("%d and %d batches, which should be few and the same", len(ann.images), len(bob.images))
		}
		if got, want := next.got[secret].GetGone(), protocol.GoneWithheld; got != want {
			t.Errorf("placeholder: got %v, want %v", got, want)
		}
		if got, want := old.got[secret].GetText(), ""; got != want {
			t.Errorf("text for another member: got %q, want %q", got, want)
		}
		if got, want := eve.got[secret].GetText(), "secret"; got != want {
			t.Errorf("text for the sender: got %q, want %q", got, want)
		}
	})
}

func TestRoomBelowItsRateLosesNothing(t *testing.T) {
	inArena(t, 20, func(t *testing.T, a *arena) {
		ann := a.join("ann", policyRate, JoinRequest{})
		a.roar(400, 20)
		ann.wantCountBetween(400, 400)
		if len(ann.images) != 400 {
			t.Errorf("%d batches: messages have waited", len(ann.images))
		}
		a.join("back", policyRate, JoinRequest{Resume: true}).wantCountBetween(400, 400)
	})
}

func TestMembersBehindGetSamplesWithEveryRetraction(t *testing.T) {
	for _, missed := range []int{100, 1000, 5000} { // from the tail, from history, with gaps
		inArena(t, 10, func(_ *testing.T, a *arena) {
			slow := a.join("slow", policyRate, JoinRequest{})
			a.roar(1, 1)
			slow.busy.Store(true)
			var retractions []uint64
			for range 2 {
				retractions = append(retractions, a.say(protocol.RecordMark{Retracts: 1}, ""))
				a.roar(missed, 5000)
			}
			a.join("back", policyRate, JoinRequest{Resume: true, Since: 1}).wantCountBetween(3, 25, retractions...)
			a.join("further", policyRate, JoinRequest{Resume: true, Since: 5}).wantCountBetween(2, 25, retractions[1])
			slow.busy.Store(false)
			slow.member.Writable()
			slow.wantCountBetween(3, 25, retractions...)
		})
	}
}

func TestLargeSampleIsSplit(t *testing.T) {
	inArena(t, 5, func(_ *testing.T, a *arena) {
		ann := a.join("ann", policyRate, JoinRequest{})
		var all []uint64
		for range 40 {
			a.roar(10, 5000)
			all = append(all, a.say(protocol.RecordMark{Moderator: true}, strings.Repeat("x", 30_000)))
		}
		ann.wantCountBetween(40, 50, all...)
	})
}

func TestSamplesFollowThePolicyAndTheFeed(t *testing.T) {
	inArena(t, 0, func(_ *testing.T, a *arena) {
		ann := a.join("ann", policyRate, JoinRequest{})
		for _, rate := range []uint32{50, 0, 5} {
			a.policy(rate)
			a.roar(1000, 1000)
		}
		a.mu.Lock()
		a.log = append(a.log, run(3001, 1))
		a.mu.Unlock()
		a.feed.Gap(&rpc.FeedGap{Epoch: 1, Last: 3001})
		a.roar(100, 1000)
		ann.wantCountBetween(1000, 1600)
	})
}

func (*arena) WithCurrentEnd(_ string, sanction *rpc.Sanction) *rpc.Sanction { return sanction }

func (*arena) AgeOf(string, int64) time.Duration { return 0 }

func TestMessagesWithoutTextTakeNoPlaceOfChat(t *testing.T) {
	inArena(t, 5, func(_ *testing.T, a *arena) {
		ann := a.join("ann", policyRate, JoinRequest{})
		var chat []uint64
		for range 10 {
			chat = append(chat, a.say(protocol.RecordMark{}, "hello"), a.say(protocol.RecordMark{}, "hi"))
			for range 100 {
				a.say(protocol.RecordMark{}, "")
				time.Sleep(10 * time.Millisecond)
			}
		}

		// The others are sampled at the same rate.
		ann.wantCountBetween(len(chat)+45, len(chat)+60, chat...)
	})
}

func TestModeratorsGetNoSampleOfThePolicy(t *testing.T) {
	inArena(t, 5, func(_ *testing.T, a *arena) {
		moderator := JoinRequest{Rank: rpc.Rank_MODERATOR}
		mia := a.join("mia", policyRate, moderator)
		dashboard := a.join("dashboard", 5, moderator)
		promoted := a.join("promoted", policyRate, JoinRequest{})
		demoted := a.join("demoted", policyRate, moderator)
		a.roar(200, 100)
		mia.wantCountBetween(200, 200)

		promoted.member.SetRights(Rights{Rank: rpc.Rank_MODERATOR})
		demoted.member.SetRights(Rights{})
		a.roar(200, 100)

		mia.wantCountBetween(400, 400)
		dashboard.wantCountBetween(20, 35)
		promoted.wantCountBetween(210, 220)
		demoted.wantCountBetween(210, 220)
	})
}
