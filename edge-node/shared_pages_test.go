package edgenode

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/edge-node/coretest"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/testkit/await"
	"github.com/barrage-im/barrage/protocol/wire"
)

func historyFrame(h *wire.History) *wire.ClientFrame {
	return &wire.ClientFrame{Command: &wire.ClientFrame_History{History: h}}
}

func readingSettings(room string) *wire.ClientFrame {
	return &wire.ClientFrame{Command: &wire.ClientFrame_Configure{Configure: &wire.Configure{Room: room}}}
}

// A crowd is many connections of different users.
type crowd []*peer

const viewers = 100

func enterCrowd(t *testing.T, edge *Edge) (c crowd) {
	t.Helper()
	for i := range viewers {
		c = append(c, enter(t, edge, "tcp", fmt.Sprint("viewer", i)))
	}
	return c
}

// joinCrowd starts an edge with a crowd in the lobby.
func joinCrowd(t *testing.T, core *coretest.Core) crowd {
	t.Helper()
	c := enterCrowd(t, startEdge(t, core))
	for _, viewer := range c {
		viewer.join("lobby", func(j *wire.Join) { j.Recent = 10 })
	}
	return c
}

// call sends the commands of all viewers at once, and returns their replies.
func (c crowd) call(command func(viewer int) *wire.ClientFrame) (replies []*wire.ServerFrame) {
	var ids []uint64
	for i, viewer := range c {
		ids = append(ids, viewer.send(command(i)))
	}
	for i, viewer := range c {
		replies = append(replies, viewer.reply(ids[i]))
	}
	return replies
}

// A randomRoom changes the room "lobby" in every way that history shows, and draws requests for its pages.
type randomRoom struct {
	core      *coretest.Core
	random    *rand.Rand
	textBytes int
	stored    []*wire.Message
}

var randomSenders = []string{"ann", "eve", "mia", "bob"}

func (r *randomRoom) sender() string { return randomSenders[r.random.IntN(len(randomSenders))] }

func (r *randomRoom) message() *wire.Message { return r.stored[r.random.IntN(len(r.stored))] }

func (r *randomRoom) write(messages int) {
	for i := range messages {
		mark := protocol.RecordMark{Shadow: r.random.IntN(8) == 0}
		r.core.Put("lobby", mark, r.sender(), "", strings.Repeat("x", 1+r.random.IntN(r.textBytes)), nil)
		if i%20 == 0 {
			r.core.Advance(time.Duration(r.random.IntN(300)) * time.Millisecond)
		}
	}
	r.stored = r.core.Messages("lobby")
}

func (r *randomRoom) change() {
	r.write(r.random.IntN(100))

	moderate := func(m *rpc.Moderate) {
		m.Room = "lobby"
		m.Actor = "olga"
		m.Rank = uint32(rpc.Rank_OWNER)
		r.core.Moderate(m)
	}
	for range 10 {
		if m := r.message(); m.GetRetracts() == 0 {
			moderate(&rpc.Moderate{Action: protocol.Retract, Seq: m.GetSeq()})
		}
	}

	switch r.random.IntN(4) {
	case 0:
		moderate(&rpc.Moderate{Action: protocol.Purge, User: r.sender()})
	case 1:
		r.core.Trim("lobby", r.stored[r.random.IntN(1+len(r.stored)/4)].GetSeq())
	}
}

func (r *randomRoom) request() *wire.History {
	h := &wire.History{Room: "lobby", Limit: 1 + r.random.Uint32N(60), Reverse: r.random.IntN(2) == 0}
	if r.textBytes < 100 && r.random.IntN(4) == 0 { // tombstones are shorter, so a page that ends by size may differ
		h.Limit = 1 + r.random.Uint32N(protocol.MaxHistory)
	}

	oldest := r.stored[0]
	newest := r.stored[len(r.stored)-1]
	switch r.random.IntN(10) {
	case 0: // from one of the ends
	case 1:
		h.From = oldest.GetSeq() - 1 + r.random.Uint64N(3)
	case 2:
		h.From = newest.GetSeq() + r.random.Uint64N(20)
	case 3:
		h.Epoch = protocol.FormatEpoch(1 << 40)
	case 4:
		h.TimeMs = uint64([]int64{1, oldest.GetTimeMs(), newest.GetTimeMs() + 5000}[r.random.IntN(3)])
	case 5, 6:
		h.TimeMs = uint64(r.message().GetTimeMs()) + r.random.Uint64N(2)
	default:
		h.From = r.message().GetSeq()
	}

	if h.TimeMs != 0 && !h.Reverse {
		h.Earlier = r.random.Uint32N(h.Limit)
	}
	return h
}

// Members get their pages from the edge's memory. A connection of the same user that has not joined gets them from core.
func TestSharedPagesEqualPagesFromCore(t *testing.T) {
	for seed, textBytes := range []int{20, 40, 2000} {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			t.Parallel()
			const rounds, connections, pagesEach = 6, 24, 4
			core := moderated(t)
			room := &randomRoom{core: core, random: rand.New(rand.NewPCG(uint64(seed), 0)), textBytes: textBytes}
			room.write(1200)
			edge := startEdge(t, core, func(c *Config) {
				c.Tails.TailMessages = 150
				c.Limits.ReadBurst = 10_000
				c.Limits.FrameBurst = 10_000
			})

			var members []*peer
			outsiders := map[string]*peer{}
			for i := range connections {
				user := randomSenders[i%len(randomSenders)]
				if outsiders[user] == nil {
					outsiders[user] = enter(t, edge, "tcp", user)
				}
				members = append(members, enter(t, edge, "tcp", user))
				members[i].join("lobby")
			}

			sharedReads := 0
			for range rounds {
				room.change()
				readsBefore, _ := core.Reads()
				var requests []*wire.History
				var ids []uint64
				for i := range connections * pagesEach {
					requests = append(requests, room.request())
					ids = append(ids, members[i%connections].send(historyFrame(requests[i])))
				}
				var replies []*wire.ServerFrame
				for i, id := range ids {
					replies = append(replies, members[i%connections].reply(id))
				}
				readsAfter, _ := core.Reads()
				sharedReads += readsAfter - readsBefore

				for i, got := range replies {
					user := randomSenders[i%len(randomSenders)]
					want := outsiders[user].call(historyFrame(requests[i]))
					if !proto.Equal(got.GetMessages(), want.GetMessages()) || !proto.Equal(got.GetError(), want.GetError()) {
						t.Fatalf("%s asks for %v:\ngot  %.600v\nwant %.600v", user, requests[i], got.String(), want.String())
					}
				}
			}

			if pages := rounds * connections * pagesEach; sharedReads > pages/3 {
				t.Errorf("%d pages took %d reads from core, so they did not come from memory", pages, sharedReads)
			}
		})
	}
}

// startSharing returns two members of the lobby whose pages are shared.
func startSharing(t *testing.T, core *coretest.Core) (ann, bob *peer) {
	t.Helper()
	edge := startEdge(t, core)
	ann = enter(t, edge, "tcp", "ann")
	bob = enter(t, edge, "tcp", "bob")
	for _, member := range []*peer{ann, bob} {
		member.join("lobby", func(j *wire.Join) { j.Recent = 10 })
		member.call(reading("lobby"))
	}
	return ann, bob
}

func TestSharedPagesAreNotOlderThanAcknowledgements(t *testing.T) {
	for name, feedRecovers := range map[string]bool{"the feed is late": true, "the feed is stuck": false} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			core := startCore(t)
			core.Append("lobby", "rude")
			ann, bob := startSharing(t, core)

			core.Lag(true)
			ann.call(publish("lobby", "k", "here"))
			core.Append("lobby", "through another edge")
			core.Moderate(&rpc.Moderate{Room: "lobby", Action: protocol.Retract, Seq: 1, Rank: uint32(rpc.Rank_OWNER)})
			if feedRecovers {
				core.WhileReading(func() { time.AfterFunc(50*time.Millisecond, func() { core.Lag(false) }) })
			}

			ids := map[*peer]uint64{ann: ann.send(reading("lobby")), bob: bob.send(reading("lobby"))}
			for member, id := range ids {
				var got []string
				for _, m := range member.reply(id).GetMessages().GetMessages() {
					got = append(got, m.GetText())
				}
				if want := ",here,through another edge,"; strings.Join(got, ",") != want {
					t.Errorf("texts: got %q, want %q", got, want)
				}
			}
		})
	}
}

func TestCrowdGetsNoRemovedText(t *testing.T) {
	removals := map[string]func(*coretest.Core){
		"retraction": func(core *coretest.Core) {
			core.Moderate(&rpc.Moderate{Room: "lobby", Action: protocol.Retract, Seq: 1, Rank: uint32(rpc.Rank_OWNER)})
		},
		"expiry": func(core *coretest.Core) { core.Trim("lobby", 3) },
	}
	for name, remove := range removals {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			core := startCore(t)
			core.Append("lobby", "rude")
			core.Append("lobby", texts(9)...)
			crowd := joinCrowd(t, core)
			older := &wire.History{Room: "lobby", From: 5, Limit: 5, Reverse: true}
			for _, viewer := range crowd[:3] {
				viewer.call(historyFrame(older))
			}

			core.Lag(true)
			remove(core)

			page := crowd[3].call(historyFrame(older)).GetMessages().GetMessages()
			if len(page) == 0 || page[0].GetText() == "rude" {
				t.Errorf("got %v, want a page without the first message's text", page)
			}
		})
	}
}

func TestSharedReadsObeyBansThatTheEdgeLacks(t *testing.T) {
	banInRoom := func(core *coretest.Core) {
		core.Moderate(&rpc.Moderate{Room: "lobby", Action: protocol.Ban, User: "ann", Rank: uint32(rpc.Rank_OWNER)})
	}
	bans := map[string]func(*coretest.Core){
		"in the room": banInRoom,
		"in all rooms": func(core *coretest.Core) {
			core.Sanction(&rpc.Sanction{Rooms: "*", Action: protocol.Ban, User: "ann", Rank: uint32(rpc.Rank_OPERATOR)})
		},
		"with an old core node": func(core *coretest.Core) {
			core.OmitSanctionsVersion()
			banInRoom(core)
		},
	}

	for name, ban := range bans {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			core := startCore(t)
			ann, bob := startSharing(t, core)
			core.Lag(true)
			core.LagState(true)

			ban(core)

			for _, request := range []func(room string) *wire.ClientFrame{reading, listing, readingSettings} {
				replies := crowd{ann, bob}.call(func(int) *wire.ClientFrame { return request("lobby") })
				if code(replies[0]) != protocol.Banned {
					t.Errorf("ann sends %v: got %v, want banned", request("lobby"), replies[0])
				}
				if err := replies[1].GetError(); err != nil {
					t.Errorf("bob sends %v: got %v", request("lobby"), err)
				}
			}
		})
	}
}

// During a wave of mutes, the feed is rarely at the same sanctions as a poll.
func TestPagesStaySharedWhileSanctionsChange(t *testing.T) {
	core := startCore(t)
	crowd := joinCrowd(t, core)
	var spammers atomic.Int64
	mute := func() {
		core.Moderate(&rpc.Moderate{Room: "lobby", Action: protocol.Mute, User: fmt.Sprint("spammer", spammers.Add(1)), Rank: uint32(rpc.Rank_OWNER)})
	}

	// The feed skips the sanctions of the first two polls, and runs ahead of the later ones.
	crowd[0].call(reading("lobby"))
	var polls atomic.Int64
	core.AfterReading(func() {
		mute()
		if polls.Add(1) == 2 {
			core.Lag(false)
		}
		time.Sleep(50 * time.Millisecond)
	})
	core.Lag(true)
	mute()

	for i, reply := range crowd[1:].call(func(int) *wire.ClientFrame { return reading("lobby") }) {
		if reply.GetMessages() == nil {
			t.Fatalf("viewer %d: %v", i, reply)
		}
	}
	if reads, _ := core.Reads(); reads > viewers/3 {
		t.Errorf("%d pages took %d reads from core", viewers, reads)
	}
}

func TestBanDuringSharedReadRefusesThePage(t *testing.T) {
	core := startCore(t)
	core.Append("lobby", "hi")
	ann, _ := startSharing(t, core)

	reached := make(chan struct{}, 1)
	release := make(chan struct{})
	core.WhileReading(func() {
		reached <- struct{}{}
		<-release
	})
	id := ann.send(reading("lobby"))
	<-reached
	core.WhileReading(nil)

	core.Moderate(&rpc.Moderate{Room: "lobby", Action: protocol.Ban, User: "ann", Rank: uint32(rpc.Rank_OWNER)})
	ann.wait("the ban", func(f *wire.ServerFrame) bool { return f.GetSanction() != nil })
	close(release)

	refused(t, ann.reply(id), protocol.Banned)
}

// A crowd comes from an edge that had more messages than this one has.
func TestJoinsAheadOfTheEdgeShareReads(t *testing.T) {
	core := startCore(t)
	edge := startEdge(t, core)
	enter(t, edge, "tcp", "first").join("lobby")
	core.Lag(true)
	head := core.Append("lobby", "one", "two")

	replies := enterCrowd(t, edge).call(func(int) *wire.ClientFrame {
		return joining("lobby", func(j *wire.Join) { j.Since = &head })
	})

	for i, reply := range replies {
		if !reply.GetJoined().GetRecovered() {
			t.Fatalf("viewer %d: %v", i, reply)
		}
	}
	if _, heads := core.Reads(); heads > viewers/4 {
		t.Errorf("%d joins took %d reads of the head", viewers, heads)
	}
}

func TestMembersSharePagesOfTheMemberList(t *testing.T) {
	core := startCore(t)
	crowd := joinCrowd(t, core)
	await.True(t, "core counts all viewers", func() bool {
		sessions, _ := core.Members("lobby")
		return sessions == viewers
	})

	// Half of them ask for a shorter page.
	limitOf := func(i int) int { return []int{viewers, 10}[i%2] }
	replies := crowd.call(func(i int) *wire.ClientFrame {
		request := listing("lobby")
		request.GetMembers().Limit = uint32(limitOf(i))
		return request
	})

	for i, reply := range replies {
		if got := len(reply.GetMembers().GetMembers()); got != limitOf(i) {
			t.Fatalf("viewer %d: got %d members, want %d", i, got, limitOf(i))
		}
	}
	if reads := core.MemberReads(); reads > viewers/3 {
		t.Errorf("%d pages took %d reads from core", viewers, reads)
	}
}

func TestMembersShareReadsOfTheSettings(t *testing.T) {
	core := startCore(t)
	crowd := joinCrowd(t, core)

	// The feed has not brought this change yet.
	core.Lag(true)
	core.Moderate(&rpc.Moderate{Room: "lobby", Action: protocol.Slow, DurationMs: 7000, Rank: uint32(rpc.Rank_OWNER)})

	replies := crowd.call(func(int) *wire.ClientFrame { return readingSettings("lobby") })

	for i, reply := range replies {
		if reply.GetConfigured().GetSettings().GetSlowModeMs() != 7000 {
			t.Fatalf("viewer %d: got %v, want a slow mode of 7000 ms", i, reply)
		}
	}
	if reads := core.SettingsReads(); reads > viewers/3 {
		t.Errorf("%d calls took %d reads from core", viewers, reads)
	}
}

func TestModeratorReadsTheSettingsWhileACrowdWaits(t *testing.T) {
	core := startCore(t)
	core.Policy(func(p *rpc.Policy) { p.Moderators = []string{"mia"} })
	edge := startEdge(t, core, func(c *Config) { c.Limits.Reads = 2 })
	mia := enter(t, edge, "tcp", "mia")
	crowd := enterCrowd(t, edge)
	for _, member := range append(crowd, mia) {
		member.join("lobby")
	}
	crowd[0].call(reading("lobby"))
	crowd[1].call(reading("lobby"))

	// The crowd takes all places among those who wait for a shared page.
	release := make(chan struct{})
	defer close(release)
	core.WhileReading(func() { <-release })
	await.True(t, "a member's refusal", func() bool {
		for _, viewer := range crowd[1:] {
			viewer.send(reading("lobby"))
		}
		return code(crowd[0].call(readingSettings("lobby"))) == protocol.Overloaded
	})

	if reply := mia.call(readingSettings("lobby")); reply.GetConfigured() == nil {
		t.Errorf("got %v, want the settings", reply)
	}
}
