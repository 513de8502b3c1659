package edgenode

import (
	"crypto/ed25519"
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/barrage-im/barrage/edge-node/coretest"
	"github.com/barrage-im/barrage/filter"
	"github.com/barrage-im/barrage/filter/bundle"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/testkit/await"
	"github.com/barrage-im/barrage/protocol/testkit/tempfile"
	"github.com/barrage-im/barrage/protocol/wire"
)

// theKey signs the rules in these tests.
var theKey = ed25519.NewKeyFromSeed([]byte(strings.Repeat("k", ed25519.SeedSize)))

// startWithRules starts an edge that accepts rules signed by theKey. One word for each verdict
// is in force: blockword, holdword and so on.
func startWithRules(t *testing.T, core *coretest.Core, change ...func(*Config)) *Edge {
	t.Helper()
	text, err := bundle.MarshalPublicKey(theKey.Public().(ed25519.PublicKey))
	if err != nil {
		t.Fatal(err)
	}
	path := tempfile.Write(t, "file", text)
	e := startEdge(t, core, append([]func(*Config){func(c *Config) { c.Filter.Keys = []string{path} }}, change...)...)
	var entries []filter.Entry
	for a := filter.Flag; a <= filter.Block; a++ {
		entries = append(entries, filter.Entry{Word: a.String() + "word", Severity: 3, Action: a, Categories: []string{"test"}})
	}
	putRules(t, core, e, &rpc.FilterStage{Version: 7, Mode: "enforce"}, entries...)
	return e
}

// putRules publishes a version of the rules, and waits until the edge has it in force or
// has refused it.
func putRules(t *testing.T, core *coretest.Core, e *Edge, stage *rpc.FilterStage, entries ...filter.Entry) {
	t.Helper()
	b, err := bundle.Make(bundle.Manifest{Name: "words", Version: stage.GetVersion()}, []*filter.List{{Name: "list", Entries: entries}}, theKey)
	if err != nil {
		t.Fatal(err)
	}
	stage.Digest, stage.Size = core.PutBundle(b), uint32(len(b))
	core.PutFilters(&rpc.FilterSet{Name: "words", Rooms: "*", Stages: []*rpc.FilterStage{stage}})
	await.True(t, "the edge reports the version", func() bool {
		r := reportOf(core, e)
		return r.GetVersion() == stage.GetVersion() && r.GetMode() == stage.GetMode() || r.GetRefused() == stage.GetVersion()
	})
}

func reportOf(core *coretest.Core, e *Edge) *rpc.FilterReport {
	if list := core.Edge(e.core.Incarnation()).GetFilters(); len(list) == 1 {
		return list[0]
	}
	return nil
}

// setPolicy changes the policy and waits until the edge has received it.
func setPolicy(t *testing.T, core *coretest.Core, e *Edge, change func(*rpc.Policy)) {
	t.Helper()
	before := e.core.State().GetPolicies().GetVersion()
	core.Policy(change)
	await.True(t, "the edge has received the policy", func() bool { return e.core.State().GetPolicies().GetVersion() != before })
}

// item returns the n-th message of a moderation feed. It waits until the message is there.
func item(t *testing.T, core *coretest.Core, moderationFeed string, n int) (m *wire.Message, data map[string]any) {
	t.Helper()
	await.True(t, fmt.Sprintf("item %d of %s", n, moderationFeed), func() bool { return len(core.Messages(moderationFeed)) > n })
	m = core.Messages(moderationFeed)[n]
	if err := json.Unmarshal(m.GetData(), &data); err != nil {
		t.Fatalf("%s: %v", m.GetData(), err)
	}
	return m, data
}

func TestVerdictsOfTheFilter(t *testing.T) {
	for name := range formats {
		t.Run(name, func(t *testing.T) {
			core := startCore(t)
			e := startWithRules(t, core)
			ann := enter(t, e, name, "ann")
			say := func(key, text string) *wire.ServerFrame { return ann.call(publish("lobby", key, text)) }

			if f := say("k1", "what a BlockWord!"); code(f) != protocol.Blocked || f.GetError().GetTemporary() {
				t.Errorf("blocked: %v", f)
			}
			if f := say("k2", "what a holdword"); code(f) != protocol.Held || f.GetError().GetTemporary() {
				t.Errorf("held: %v", f)
			}
			masked := say("k3", "what a maskword, 你好").GetPublished()
			if got, want := masked.GetVerdict(), "mask"; got != want {
				t.Errorf("verdict: got %q, want %q", got, want)
			}
			if got, want := masked.GetText(), "what a ********, 你好"; got != want {
				t.Errorf("text: got %q, want %q", got, want)
			}
			if got := masked.GetSeq(); got != 1 {
				t.Errorf("seq: got %v, want 1", got)
			}

			// The sender must not be able to tell that its message is shadowed.
			shadowed := say("k4", "what a shadowword").GetPublished()
			if got, want := shadowed.GetVerdict(), ""; got != want {
				t.Errorf("verdict: got %q, want %q", got, want)
			}
			if got, want := shadowed.GetText(), ""; got != want {
				t.Errorf("text: got %q, want %q", got, want)
			}
			if got := shadowed.GetSeq(); got != 2 {
				t.Errorf("seq: got %v, want 2", got)
			}
			if p := say("k5", "what a flagword").GetPublished(); p.GetVerdict() != "" || p.GetSeq() != 3 {
				t.Errorf("flagged: %v", p)
			}
			if p := say("k6", "nothing").GetPublished(); p.GetSeq() != 4 {
				t.Errorf("clean: %v", p)
			}
			room := core.Messages("lobby")
			if len(room) != 4 {
				t.Fatalf("room: got %d, want 4: %+v", len(room), room)
			}
			if got, want := room[0].GetText(), "what a ********, 你好"; got != want {
				t.Errorf("room[0].Text: got %q, want %q", got, want)
			}
			if !room[1].GetShadow() {
				t.Error("room[1].Shadow: got false, want true")
			}
			if room[2].GetShadow() {
				t.Error("room[2].Shadow: got true, want false")
			}

			for i, want := range []struct{ kind, key, text, action string }{
				{"blocked", "k1", "what a BlockWord!", "block"},
				{"held", "k2", "what a holdword", "hold"},
				{"shadowed", "k4", "what a shadowword", "shadow"},
				{"flagged", "k5", "what a flagword", "flag"},
			} {
				m, data := item(t, core, protocol.FeedRoom("lobby"), i)
				if got := m.GetKind(); got != want.kind {
					t.Errorf("item %d: Kind: got %v, want %v", i, got, want.kind)
				}
				if got := m.GetText(); got != want.text {
					t.Errorf("item %d: Text: got %v, want %v", i, got, want.text)
				}
				if got, want := m.GetSender(), core.Messages("lobby")[0].GetSender(); got != want {
					t.Errorf("item %d: Sender: got %v, want %v", i, got, want)
				}
				if data["key"] != want.key {
					t.Errorf("item %d: data.key: got %v, want %v", i, data["key"], want.key)
				}
				if data["room"] != "lobby" {
					t.Errorf("item %d: data.room: got %q, want %q", i, data["room"], "lobby")
				}
				if data["action"] != want.action {
					t.Errorf("item %d: data.action: got %v, want %v", i, data["action"], want.action)
				}
				if data["set"] != "words" {
					t.Errorf("item %d: data.set: got %q, want %q", i, data["set"], "words")
				}
				if data["rules"] != 7.0 {
					t.Errorf("item %d: data.rules: got %v, want 7.0", i, data["rules"])
				}
				if data["severity"] != 3.0 {
					t.Errorf("item %d: data.severity: got %v, want 3.0", i, data["severity"])
				}
				if got := fmt.Sprint(data["categories"]); got != "[test]" {
					t.Errorf("item %d: data.categories: got %q, want %q", i, got, "[test]")
				}
			}
			faults(t, core)
		})
	}
}

func TestVerdictAndRulesTravelInTheCommand(t *testing.T) {
	core := startCore(t)
	e := startWithRules(t, core)
	got := make(chan *rpc.Publish, 16)
	core.Refuse(func(p *rpc.Publish) protocol.Code {
		if p.GetRoom() == "lobby" {
			got <- p
		}
		return protocol.OK
	})
	ann := enter(t, e, "tcp", "ann")
	for text, verdict := range map[string]uint32{"clean": 0, "flagword": 1, "maskword": 2, "shadowword": 3} {
		ann.call(publish("lobby", text, text))
		if p := <-got; p.GetVerdict() != verdict || p.GetRules() != 7 {
			t.Errorf("%s: verdict %d of rules %d", text, p.GetVerdict(), p.GetRules())
		}
	}
}

// A held message is in the moderation feed before its sender gets the verdict. If the moderation feed cannot
// accept it, the sender gets a temporary error and can retry.
func TestHeldIsReportedOnceTheFeedHasIt(t *testing.T) {
	core := startCore(t)
	e := startWithRules(t, core)
	refusals := 2
	core.Refuse(func(p *rpc.Publish) protocol.Code {
		if protocol.IsFeed(p.GetRoom()) && refusals > 0 {
			refusals--
			return protocol.Overloaded
		}
		return protocol.OK
	})
	ann := enter(t, e, "tcp", "ann")
	// Until the lane has sent Release to core, the edge itself refuses publishes
	// temporarily. Clients retry after any temporary refusal.
	attempts := 0
	for deadline := time.Now().Add(20 * time.Second); ; attempts++ {
		held := ann.send(ordered("lobby", "k1", "holdword", 1))
		behind := ann.send(ordered("lobby", "k2", "clean", 2))
		f, next := ann.reply(held), ann.reply(behind)
		if f.GetError().GetTemporary() && time.Now().Before(deadline) {
			if code(next) != protocol.OutOfOrder {
				t.Fatalf("attempt %d: the publish after it: %v", attempts, next)
			}
			if n := len(core.Messages("lobby")); n != 0 {
				t.Fatalf("%d messages overtook the held one", n)
			}
			continue
		}
		if code(f) != protocol.Held {
			t.Fatalf("attempt %d: %v", attempts, f)
		}
		if next.GetPublished() == nil {
			t.Errorf("%v", next)
		}
		break
	}
	if attempts < 2 {
		t.Errorf("held after %d refusals, but the moderation feed refused twice", attempts)
	}
	// A retry, as after a lost response, must not add a second item.
	if f := ann.call(publish("lobby", "k1", "holdword")); code(f) != protocol.Held {
		t.Errorf("retry: %v", f)
	}
	if n := len(core.Messages(protocol.FeedRoom("lobby"))); n != 1 {
		t.Errorf("the moderation feed has %d items, want 1", n)
	}
	faults(t, core)
}

func TestRefusedMessageKeepsOrder(t *testing.T) {
	core := startCore(t)
	e := startWithRules(t, core)
	ann := enter(t, e, "ws-json", "ann")
	var last uint64
	for n, text := range []string{"one", "blockword", "three", "holdword", "five"} {
		last = ann.send(ordered("lobby", fmt.Sprint("k", n), text, uint64(n+1)))
	}
	if f := ann.reply(last); f.GetPublished() == nil {
		t.Errorf("the last: %v", f)
	}
	if got := fmt.Sprint(core.Texts("lobby")); got != "[one three five]" {
		t.Errorf("the room has %s", got)
	}
}

func TestBlockedFloodsDoNotFloodModerators(t *testing.T) {
	core := startCore(t)
	e := startWithRules(t, core)
	ann := enter(t, e, "tcp", "ann")
	var last uint64
	const flood = 300
	for i := range flood {
		last = ann.send(publish("lobby", fmt.Sprint("k", i), "blockword"))
	}
	ann.reply(last)
	if f := ann.call(publish("lobby", "z", "flagword")); f.GetPublished() == nil {
		t.Fatal(f)
	}
	moderationFeed := protocol.FeedRoom("lobby")
	await.True(t, "the flagged message is in the moderation feed", func() bool {
		list := core.Messages(moderationFeed)
		return len(list) > 0 && list[len(list)-1].GetKind() == "flagged"
	})
	if n := len(core.Messages(moderationFeed)); n > 40 {
		t.Errorf("%d items in the moderation feed for %d blocked messages, want at most 40", n, flood)
	}
}

func TestLargeItemsAreTruncated(t *testing.T) {
	core := startCore(t)
	e := startWithRules(t, core)
	ann := enter(t, e, "tcp", "ann")
	for i, c := range []struct {
		text, data string
		truncated  bool
	}{
		{"holdword", "a document", false},
		{"holdword", strings.Repeat("d", 3500), true},
		{"holdword " + strings.Repeat("é", 2000), "", true},
	} {
		f := publish("lobby", fmt.Sprint("k", i), c.text)
		f.GetPublish().Data = []byte(c.data)
		if f := ann.call(f); code(f) != protocol.Held {
			t.Fatal(f)
		}
		m, data := item(t, core, protocol.FeedRoom("lobby"), i)
		if size := len(m.GetText()) + len(m.GetData()); size > 4096 || (data["cut"] == true) != c.truncated {
			t.Errorf("item %d has %d bytes, cut: %v", i, size, data["cut"])
		}
		if !strings.HasPrefix(c.text, m.GetText()) || len(m.GetText()) < min(len(c.text), 3000) {
			t.Errorf("item %d: text of %d bytes", i, len(m.GetText()))
		}
	}
}

func TestReportModeAndPolicies(t *testing.T) {
	core := startCore(t)
	e := startWithRules(t, core)
	ann := enter(t, e, "tcp", "ann")
	moderationFeed := protocol.FeedRoom("lobby")

	setPolicy(t, core, e, func(p *rpc.Policy) { p.Filter = "report" })
	if f := ann.call(publish("lobby", "k1", "blockword")); f.GetPublished().GetSeq() != 1 {
		t.Errorf("policy report: %v", f)
	}
	if m, data := item(t, core, moderationFeed, 0); m.GetKind() != "reported" || data["action"] != "block" {
		t.Errorf("%v %v", m, data)
	}
	setPolicy(t, core, e, func(p *rpc.Policy) { p.Filter = "off" })
	if f := ann.call(publish("lobby", "k2", "blockword")); f.GetPublished().GetSeq() != 2 {
		t.Errorf("policy off: %v", f)
	}
	setPolicy(t, core, e, func(p *rpc.Policy) { p.Filter, p.FilterSeverity = "enforce", 4 })
	if f := ann.call(publish("lobby", "k3", "blockword")); f.GetPublished().GetSeq() != 3 {
		t.Errorf("below the policy's severity: %v", f)
	}
	setPolicy(t, core, e, func(p *rpc.Policy) { p.FilterSeverity = 3 })
	if f := ann.call(publish("lobby", "k4", "blockword")); code(f) != protocol.Blocked {
		t.Errorf("enforced again: %v", f)
	}
	putRules(t, core, e, &rpc.FilterStage{Version: 8, Mode: "report"}, filter.Entry{Word: "newword", Severity: 4, Action: filter.Hold})
	if f := ann.call(publish("lobby", "k5", "newword")); f.GetPublished().GetSeq() != 4 {
		t.Errorf("a stage in report mode: %v", f)
	}
	core.PutFilters()
	await.True(t, "the set is removed", func() bool { return reportOf(core, e) == nil })
	if f := ann.call(publish("lobby", "k6", "newword")); f.GetPublished().GetSeq() != 5 {
		t.Errorf("after the set was removed: %v", f)
	}
}

func TestRefusedVersionIsReportedToCore(t *testing.T) {
	core := startCore(t)
	e := startWithRules(t, core)
	putRules(t, core, e, &rpc.FilterStage{Version: 8, Mode: "enforce"}, filter.Entry{Word: "e", Severity: 1, Action: filter.Block}, filter.Entry{Word: "的", Severity: 1, Action: filter.Block})
	r := reportOf(core, e)
	if got := r.GetVersion(); got != 7 {
		t.Errorf("Version: got %v, want 7", got)
	}
	if got := r.GetRefused(); got != 8 {
		t.Errorf("Refused: got %v, want 8", got)
	}
	if !strings.Contains(r.GetProblem(), "ordinary messages") {
		t.Errorf("Problem: got %q, want it to contain %q", r.GetProblem(), "ordinary messages")
	}

	if f := enter(t, e, "tcp", "ann").call(publish("lobby", "k1", "blockword")); code(f) != protocol.Blocked {
		t.Errorf("the previous version is no longer in force: %v", f)
	}
}

// If the current node does not have a bundle, it is fetched from another node.
func TestRulesComeFromTheNodeThatHasThem(t *testing.T) {
	empty, full := startCore(t), startCore(t)
	e := startWithRules(t, full) // stores the bundle on full
	stages := e.core.State().GetFilters()
	other := startEdge(t, empty, func(c *Config) {
		c.Name, c.Core, c.Filter.Keys = "edge-2", []string{empty.Address(), full.Address()}, e.cfg.Filter.Keys
	})
	empty.PutFilters(stages...)
	await.True(t, "the rules are in force", func() bool { return reportOf(empty, other).GetVersion() == 7 })
}
