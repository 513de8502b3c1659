package room_test

import (
	"bytes"
	"fmt"
	"runtime"
	"strconv"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/core/machine"
	"github.com/barrage-im/barrage/core/room"
	"github.com/barrage-im/barrage/core/room/msglog"
	"github.com/barrage-im/barrage/core/room/settings"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/wire"
)

const wallMS = 24 * hourMS

// site is a shard of the newest level with one edge, which a test uses one command at a time.
type site struct {
	*replica
	t          *testing.T
	now        int64
	generation uint64
}

func newSite(t *testing.T) *site {
	s := &site{replica: newReplica(), t: t, now: 1000}
	s.must(s.now, fromLeader(raiseLevel(rpc.Level), webhooks(1, &rpc.Webhook{Name: "w", Events: rpc.EventTypes()})))
	return s
}

// restart loads the shard from its store.
func (s *site) restart() {
	s.Shard = room.New(1)
	if err := s.Load(&s.store); err != nil {
		s.t.Fatal(err)
	}
}

// wait lets time pass, and the shard do what is due.
func (s *site) wait(ms int64) {
	for end := s.now + ms; s.now < end; {
		s.now = end
		if s.Due() != 0 && s.Due() < end {
			s.now = max(s.Due(), s.Time()+1)
		}
		s.must(s.now, fromLeader(tick()))
	}
}

func (s *site) result(want protocol.Code, e *room.Effects) *rpc.Result {
	s.t.Helper()
	results := e.EdgeBatches[0].Results
	res := results[len(results)-1]
	if code := protocol.Code(res.Code); code != want {
		s.t.Fatalf("got %s, want %s", code, want)
	}
	return res
}

func (s *site) say(want protocol.Code, user, text string, settings uint64) *rpc.Result {
	s.t.Helper()
	s.generation++
	m := &rpc.PublishContent{User: user, Key: []byte("k" + strconv.FormatUint(s.generation, 10)), Text: []byte(text), Settings: settings}
	return s.result(want, s.must(s.now, fromEdge(laneAt{edge: 1, generation: s.generation, first: 1}, lease("e", 1000), rpc.EncodePublish("live", 0, m))))
}

// do applies a moderation of the room live as the leader would: with a copy of the message that it names.
func (s *site) do(want protocol.Code, actor string, rank rpc.Rank, m *rpc.Moderate) *rpc.Result {
	s.t.Helper()
	m.Room, m.Actor, m.Rank = "live", actor, uint32(rank)
	if seq := max(m.Seq, m.GetConfigure().GetSet().GetPinned().GetSeq()); seq != 0 && m.Message == nil {
		m.Message, m.Epoch = s.message(seq)
	}
	return s.result(want, s.must(s.now, fromLeader(moderate(m))))
}

func (s *site) message(seq uint64) (_ *wire.Message, epoch uint64) {
	info, _ := s.Info("live")
	page, err := msglog.History(&s.store, info.View, seq, 1, 0, false)
	if err != nil || page.Count == 0 {
		return nil, 0
	}
	_, encoded, _, _ := protocol.NextRecord(page.Records)
	return decodeMessage(encoded), info.Epoch
}

func (s *site) configure(want protocol.Code, rank rpc.Rank, c *wire.Configure) *rpc.Result {
	s.t.Helper()
	return s.do(want, "mia", rank, &rpc.Moderate{Action: rpc.ActionConfigure, Configure: c})
}

func (s *site) pin(seq uint64) {
	s.t.Helper()
	s.configure(protocol.OK, rpc.Rank_MODERATOR, &wire.Configure{Set: &wire.Settings{Pinned: &wire.Message{Seq: seq}}})
}

func (s *site) settings() *wire.Settings {
	stored, err := settings.Read(&s.store, "live")
	if err != nil {
		s.t.Fatal(err)
	}
	return stored.Whole(s.Moderation("live").SlowModeMs())
}

// stores reports whether any key or value has a text.
func (s *site) stores(text string) (found bool) {
	_ = machine.All(&s.store, func(key, value []byte) error {
		found = found || bytes.Contains(key, []byte(text)) || bytes.Contains(value, []byte(text))
		return nil
	})
	return found
}

func TestSettingsOutlastTheRoomARestartAndARestore(t *testing.T) {
	s := newSite(t)
	s.say(protocol.OK, "ann", "welcome", 0)
	set := &wire.Settings{Writers: "tags", Tags: []string{"sub"}, SlowModeMs: 5000, Pinned: &wire.Message{Seq: 1}, Data: []byte("theme"), Words: []string{"coins"}}
	res := s.configure(protocol.OK, rpc.Rank_MODERATOR, &wire.Configure{Set: set})
	want := res.Settings.Whole(res.SlowModeMs)
	if want.GetPinned().GetText() != "welcome" || want.SlowModeMs != 5000 {
		t.Fatalf("got %v", want)
	}
	s.wait(3 * wallMS)
	if s.Len() != 0 {
		t.Fatal("the room is still there")
	}
	for _, step := range []func(){func() {}, s.restart, func() { s.replica = restored(t, s.replica, 1000) }} {
		step()
		if !proto.Equal(s.settings(), want) {
			t.Errorf("got %v, want %v", s.settings(), want)
		}
		told := s.say(protocol.SettingsChanged, "bob", "judged without them", 0).Settings
		s.wait(5000)
		s.say(protocol.OK, "bob", "judged by them", told.Digest)
	}
	s.do(protocol.OK, "mia", rpc.Rank_MODERATOR, &rpc.Moderate{Action: protocol.Retract, Seq: 1})
	if s.settings().GetPinned().GetText() != "welcome" {
		t.Error("the retraction of message 1 of the new room has removed the pin from the old one")
	}
	s.configure(protocol.OK, rpc.Rank_MODERATOR, &wire.Configure{Clear: protocol.SettingNames()})
	s.say(protocol.OK, "bob", "free again", 0)
	if s.stores("theme") || !proto.Equal(s.settings(), &wire.Settings{}) {
		t.Errorf("cleared settings are still stored: %v", s.settings())
	}
}

func TestConfigureIsAtomic(t *testing.T) {
	s := newSite(t)
	first := s.configure(protocol.OK, rpc.Rank_MODERATOR, &wire.Configure{Set: &wire.Settings{Raid: true}, IfVersion: new(uint64)})
	s.configure(protocol.OK, rpc.Rank_MODERATOR, &wire.Configure{Set: &wire.Settings{Raid: true}, IfVersion: new(uint64)}) // its retry
	before := s.settings()
	for code, c := range map[protocol.Code]*wire.Configure{
		protocol.SettingsConflict: {Set: &wire.Settings{SlowModeMs: 1}, IfVersion: new(uint64)},
		protocol.Forbidden:        {Set: &wire.Settings{SlowModeMs: 1, Moderators: []string{"eve"}}},
		protocol.BadArgument:      {Set: &wire.Settings{SlowModeMs: 1, Writers: "tags"}},
		protocol.NotFound:         {Set: &wire.Settings{SlowModeMs: 1, Pinned: &wire.Message{Seq: 9}}},
	} {
		s.configure(code, rpc.Rank_MODERATOR, c)
		if !proto.Equal(s.settings(), before) {
			t.Errorf("%s has changed the settings to %v", code, s.settings())
		}
	}
	s.configure(protocol.Forbidden, rpc.Rank_MEMBER, &wire.Configure{Clear: []string{"raid"}})
	data := s.configure(protocol.OK, rpc.Rank_BACK_END, &wire.Configure{Set: &wire.Settings{Data: []byte("x")}})
	if data.Settings.Digest != first.Settings.Digest || data.Settings.Version() <= first.Settings.Version() {
		t.Errorf("new data needs a new version, and must not refuse the messages that are on their way: %v after %v", data, first)
	}
	if got := s.events("w"); strings.Count(got, rpc.EventRoomConfigured) != 2 {
		t.Errorf("two changes have these events:\n%s", got)
	}

	s.SetSettingsLimit(1)
	other := &rpc.Moderate{Room: "other", Actor: "mia", Rank: 1, Action: rpc.ActionConfigure, Configure: &wire.Configure{Set: &wire.Settings{Raid: true}}}
	s.result(protocol.Overloaded, s.must(s.now, fromLeader(moderate(other))))
	s.configure(protocol.OK, rpc.Rank_MODERATOR, &wire.Configure{Clear: []string{"raid", "data"}})
	s.result(protocol.OK, s.must(s.now, fromLeader(moderate(other))))
}

func TestPinGoesWithItsMessage(t *testing.T) {
	for name, remove := range map[string]func(*site){
		"retract": func(s *site) {
			s.do(protocol.OK, "mia", rpc.Rank_MODERATOR, &rpc.Moderate{Action: protocol.Retract, Seq: 1})
		},
		"author": func(s *site) {
			s.do(protocol.OK, "ann", rpc.Rank_MEMBER, &rpc.Moderate{Action: rpc.ActionRetractOwn, Seq: 1})
		},
		"purge": func(s *site) {
			s.do(protocol.OK, "mia", rpc.Rank_MODERATOR, &rpc.Moderate{Action: protocol.Purge, User: "ann"})
		},
		"retract after the room has gone": func(s *site) {
			s.wait(3 * wallMS)
			s.do(protocol.NotFound, "mia", rpc.Rank_MODERATOR, &rpc.Moderate{Action: protocol.Retract, Seq: 2})
			s.do(protocol.OK, "mia", rpc.Rank_MODERATOR, &rpc.Moderate{Action: protocol.Retract, Seq: 1})
		},
		"author after the message has left the history": func(s *site) {
			for range 3 {
				s.wait(wallMS / 2)
				s.say(protocol.OK, "bob", "later", 0)
			}
			s.do(protocol.Forbidden, "bob", rpc.Rank_MEMBER, &rpc.Moderate{Action: rpc.ActionRetractOwn, Seq: 1})
			s.do(protocol.OK, "ann", rpc.Rank_MEMBER, &rpc.Moderate{Action: rpc.ActionRetractOwn, Seq: 1})
		},
		"erasure after the room has gone": func(s *site) {
			s.wait(3 * wallMS)
			s.must(s.now, fromLeader(eraseName("ann", "li*")))
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := newSite(t)
			s.say(protocol.OK, "ann", "my address", 0)
			s.pin(1)
			s.do(protocol.Forbidden, "bob", rpc.Rank_MEMBER, &rpc.Moderate{Action: rpc.ActionRetractOwn, Seq: 1})
			s.must(s.now, fromLeader(eraseName("ann", "other*"), eraseName("bob", "*")))
			if s.settings().GetPinned() == nil {
				t.Fatal("the pin has gone too early")
			}
			remove(s)
			s.wait(3 * wallMS)
			if s.stores("my address") {
				t.Errorf("the text is still stored; settings: %v", s.settings())
			}
		})
	}
}

func TestPinLosesRaceWithRetraction(t *testing.T) {
	s := newSite(t)
	s.say(protocol.OK, "ann", "oops", 0)
	copied, epoch := s.message(1)
	s.do(protocol.OK, "max", rpc.Rank_MODERATOR, &rpc.Moderate{Action: protocol.Retract, Seq: 1})
	s.do(protocol.NotFound, "mia", rpc.Rank_MODERATOR, &rpc.Moderate{
		Action: rpc.ActionConfigure, Configure: &wire.Configure{Set: &wire.Settings{Pinned: &wire.Message{Seq: 1}}}, Message: copied, Epoch: epoch,
	})
}

func TestProfileIsVisibleUntilErased(t *testing.T) {
	s := newSite(t)
	profile, _ := proto.Marshal(&wire.Profile{Avatar: "/ann.png"})
	users := []*rpc.UserPresence{{User: "ann", Sessions: 1, Profile: profile}, {User: "bob", Sessions: 1}}
	s.must(s.now, fromEdge(laneAt{edge: 1, generation: 1, first: 1}, lease("e", 60_000), presence(&rpc.RoomPresence{Room: "live", Sessions: 2, Users: users})))
	s.restart()
	if got, _, _, _, _ := s.Members("live", "", 0); len(got) != 2 || !bytes.Equal(got[0].Profile, profile) || len(got[1].Profile) > 0 {
		t.Errorf("members: %v", got)
	}
	for _, want := range []int{1, 0} {
		events, err := s.follow("w", room.QueueOf("live"))
		if got := strings.Count(fmt.Sprint(events), "/ann.png"); err != nil || got != want {
			t.Errorf("%d events have the profile, want %d; error %v", got, want, err)
		}
		s.must(s.now, fromLeader(eraseName("ann", "*")))
	}
}

func TestLevel2KnowsNoSettingsAndNoQueue(t *testing.T) {
	s := &site{replica: newReplica(), t: t, now: 1000}
	s.must(s.now, fromLeader(raiseLevel(2)))
	s.configure(protocol.BadArgument, rpc.Rank_OWNER, &wire.Configure{Set: &wire.Settings{Raid: true}})
	s.hold(protocol.Forbidden, "eve", "k", "text")
	s.say(protocol.BadCommand, "ann", "judged by settings", 1)
	s.do(protocol.OK, "mia", rpc.Rank_MODERATOR, &rpc.Moderate{Action: protocol.Slow, DurationMs: 1000})
	_ = machine.Each(&s.store, 'A', 'Z'+1, func(key, _ []byte) error {
		t.Errorf("key %q is stored, which release 0.2.0 does not write", key)
		return nil
	})
}

// BenchmarkSettings gives each of b.N names settings of its own, and reports what the shard then keeps in memory.
func BenchmarkSettings(b *testing.B) {
	r := newReplica()
	r.must(1000, fromLeader(raiseLevel(rpc.Level)))
	c := &wire.Configure{Set: &wire.Settings{Writers: "tags", Tags: []string{"sub"}, Moderators: []string{"mia", "max"}, Data: make([]byte, 100)}}
	heap := func() float64 {
		var m runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&m)
		return float64(m.HeapAlloc)
	}
	before, n := heap(), 0
	for b.Loop() {
		n++
		m := &rpc.Moderate{Room: "live:" + strconv.Itoa(n), Actor: "shop", Rank: uint32(rpc.Rank_BACK_END), Action: rpc.ActionConfigure, Configure: c}
		effects, err := r.Apply(uint64(n+1), room.AppendEntry(nil, 1000, fromLeader(moderate(m))), nowhere{})
		if err != nil || effects.(*room.Effects).EdgeBatches[0].Results[0].Code != 0 && n <= settings.MaxNames {
			b.Fatal(effects, err)
		}
	}
	b.ReportMetric((heap()-before)/(1<<20), "MiB")
	runtime.KeepAlive(r)
}

// nowhere is a batch that keeps nothing, as a disk keeps nothing in memory.
type nowhere struct{}

func (nowhere) Set(_, _ []byte)         {}
func (nowhere) Delete([]byte)           {}
func (nowhere) DeleteRange(_, _ []byte) {}
