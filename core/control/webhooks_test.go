package control_test

import (
	"fmt"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/core/control"
	"github.com/barrage-im/barrage/core/machine"
	"github.com/barrage-im/barrage/protocol/rpc"
)

func putWebhook(w *rpc.Webhook) *rpc.ControlCommand {
	return &rpc.ControlCommand{Actor: "ann", Op: &rpc.ControlCommand_PutWebhook{PutWebhook: &rpc.PutWebhook{Webhook: w}}}
}

func removeWebhook(name string) *rpc.ControlCommand {
	return &rpc.ControlCommand{Actor: "ann", Op: &rpc.ControlCommand_RemoveWebhook{RemoveWebhook: &rpc.RemoveWebhook{Name: name}}}
}

func webhook(name string) *rpc.Webhook {
	return &rpc.Webhook{Name: name, Url: "https://example.com/" + name}
}

// level2 returns a replica of a cluster that allows webhooks.
func level2(t *testing.T) *replica {
	t.Helper()
	r := newReplica()
	if got := codes(r.must(t, 1000, initCluster(), putNode(levelNode("n1", 2, nil)), raiseLevel(2))); got != "ok ok ok" {
		t.Fatal(got)
	}
	return r
}

func TestWebhooksAreKept(t *testing.T) {
	r := level2(t)
	chat := webhook("chat")
	chat.Rooms, chat.Events, chat.Key = []string{"live:*"}, []string{rpc.EventMemberLeft}, 3
	before := r.State()
	if got := codes(r.must(t, 1000, putWebhook(webhook("zebra")), putWebhook(chat), putWebhook(chat))); got != "ok ok ok" {
		t.Fatal(got)
	}
	want := &rpc.Webhooks{Version: 2, Webhooks: []*rpc.Webhook{chat, webhook("zebra")}} // the third command changes nothing
	if got := r.State().Webhooks; !proto.Equal(got, want) || before.Webhooks != nil {
		t.Fatalf("the state has %v, want %v; before: %v", got, want, before.Webhooks)
	}
	loaded := control.New()
	if err := loaded.Load(&r.store); err != nil || !proto.Equal(loaded.State(), r.State()) {
		t.Errorf("loaded: %v, %v", err, loaded.State())
	}
	before = r.State()
	chat = proto.CloneOf(chat)
	chat.Off = "410 Gone"
	if got := codes(r.must(t, 1000, putWebhook(chat), removeWebhook("zebra"), removeWebhook("zebra"))); got != "ok ok not_found" {
		t.Fatal(got)
	}
	if got := r.State().Webhooks; got.Version != 4 || len(got.Webhooks) != 1 || got.Webhooks[0].Off == "" || !proto.Equal(before.Webhooks, want) {
		t.Errorf("the state has %v, and the earlier one %v", got, before.Webhooks)
	}
	last := r.Audit(0, 0)
	if a := last[len(last)-2]; a.Action != "put_webhook" || a.Detail != "chat to https://example.com, off: 410 Gone, key 3, events member.left, rooms live:*" {
		t.Errorf("the audit log has %v", a)
	}
}

func TestAuditLogHasNoSecretsOfURLs(t *testing.T) {
	r := level2(t)
	w := webhook("a")
	w.Url = "https://user:secret@example.com:8443?token=secret"
	if got := codes(r.must(t, 1000, putWebhook(w))); got != "ok" {
		t.Fatal(got)
	}
	last := r.Audit(0, 0)
	if a := last[len(last)-1]; a.Detail != "a to https://example.com:8443" {
		t.Errorf("the audit log has %v", a)
	}
}

func TestBadWebhooksAreRefused(t *testing.T) {
	for says, change := range map[string]func(*rpc.Webhook){
		`only letters, digits, "-" and "_", not "a.b"`:   func(w *rpc.Webhook) { w.Name = "a.b" },
		"the name of a webhook must have 1 to 64":        func(w *rpc.Webhook) { w.Name = "" },
		"must begin with https:// or http:// and a host": func(w *rpc.Webhook) { w.Url = "example.com" },
		"such as https://example.com/barrage":            func(w *rpc.Webhook) { w.Url = "https:///path" },
		"the URL has 3020 bytes; the limit is 2048":      func(w *rpc.Webhook) { w.Url = "https://example.com/" + strings.Repeat("x", 3000) },
		"use 1 MiB to 16 GiB":                            func(w *rpc.Webhook) { w.KeepBytes = 1000 },
		"for a replay for at most 24 hours":              func(w *rpc.Webhook) { w.ReplayMs = rpc.MaxEventAgeMS + 1 },
		"encode others with %":                           func(w *rpc.Webhook) { w.Url += "/a b" },
		"65 patterns of rooms; the limit is 64":          func(w *rpc.Webhook) { w.Rooms = make([]string, 65) },
		`pattern "" must be valid UTF-8`:                 func(w *rpc.Webhook) { w.Rooms = []string{""} },
		`unknown type of event "member.gone"; use some`:  func(w *rpc.Webhook) { w.Events = []string{"member.gone"} },
		"event member.left is named twice":               func(w *rpc.Webhook) { w.Events = []string{"member.left", "member.left"} },
		"the reason why it is off must be valid UTF-8":   func(w *rpc.Webhook) { w.Off = strings.Repeat("x", 300) },
	} {
		r := level2(t)
		w := webhook("chat")
		change(w)
		if e := r.must(t, 1000, putWebhook(w)); codes(e) != "bad_argument" || !strings.Contains(e.Results[0].Message, says) || e.Changed {
			t.Errorf("%v: %v, want %q", w, e.Results, says)
		}
	}
	r := level2(t)
	if e := r.must(t, 1000, putWebhook(nil)); codes(e) != "bad_argument" {
		t.Errorf("no webhook: %v", e.Results)
	}
	for i := range rpc.MaxWebhooks {
		r.must(t, 1000, putWebhook(webhook(fmt.Sprint("w", i))))
	}
	if e := r.must(t, 1000, putWebhook(webhook("more")), putWebhook(&rpc.Webhook{Name: "w1", Url: "https://new"})); codes(e) != "overloaded ok" {
		t.Errorf("above the limit: %v", e.Results)
	}
}

func TestWebhooksNeedTheirLevel(t *testing.T) {
	r := newReplica()
	r.must(t, 1000, initCluster(), putNode(node("n1")))
	for _, c := range []*rpc.ControlCommand{putWebhook(webhook("chat")), removeWebhook("chat")} {
		before := r.store.Clone()
		e := r.must(t, 1000, c)
		if codes(e) != "forbidden" || !strings.Contains(e.Results[0].Message, "needs level 2 of the cluster, which uses level 1") || !before.Same(&r.store) {
			t.Errorf("%v: %v", c, e.Results)
		}
	}
}

func TestChangesOfRegionsAreKeptForWebhooks(t *testing.T) {
	r := level2(t)
	other := levelNode("n2", 2, nil)
	other.Region = "far"
	r.must(t, 1000, putNode(other), putRegion(region("far", "lost"), ""))
	if got := r.State().Webhooks; got != nil {
		t.Fatalf("without webhooks: %v", got)
	}
	r.must(t, 2000, putWebhook(webhook("a")), putRegion(&rpc.Region{Name: "far", State: "lost", Reason: "only the reason changes"}, ""),
		putRegion(region("far", "active"), ""), putWebhook(webhook("b")))
	want := &rpc.RegionChange{Number: 1, TimeMs: 2000, Region: "far", State: "active", Previous: "lost"}
	if got := r.State().Webhooks; len(got.RegionChanges) != 1 || !proto.Equal(got.RegionChanges[0], want) || got.RegionShard == 0 {
		t.Fatalf("got %v, want %v", got, want)
	}
	for range control.MaxRegionChanges {
		r.reload(t)
		r.must(t, 3000, putRegion(region("far", "draining"), ""), putRegion(region("far", "active"), ""))
	}
	if got := r.State().Webhooks.RegionChanges; len(got) != control.MaxRegionChanges || got[0].Number != control.MaxRegionChanges+2 {
		t.Errorf("%d changes are kept, from %v", len(got), got[0])
	}
}

func TestWebhookIsPausedAndHasHeadersFromLevel3(t *testing.T) {
	r, off, secret := level2(t), webhook("off"), webhook("secret")
	off.Off, secret.Headers = "holiday", []*rpc.WebhookHeader{{Name: "X-Key", Value: "sesame"}}
	if got := codes(r.must(t, 2000, putWebhook(off), putWebhook(secret))); got != "ok forbidden" || r.State().GetWebhooks().Level() != 2 {
		t.Errorf("at level 2: %s, %v", got, r.State().GetWebhooks())
	}
	got := codes(r.must(t, 3000, putNode(levelNode("n1", 3, nil)), raiseLevel(3), putWebhook(off), putWebhook(secret)))
	if got != "ok ok ok ok" || !r.State().GetWebhooks().GetWebhooks()[0].KeepsEvents() || strings.Contains(fmt.Sprint(r.Audit(0, 100)), "sesame") {
		t.Errorf("at level 3: %s, %v", got, r.State().GetWebhooks())
	}
}

func TestRefusalOfWebhookNamesEventThatNeedsLevel3(t *testing.T) {
	w := &rpc.Webhook{Events: []string{rpc.EventMessageHeld, rpc.EventMessageDenied}}
	if err := rpc.WebhookFeature(w).Require(2); err == nil || !strings.Contains(err.Message, "the event message.denied needs level 3") {
		t.Errorf("got %v", err)
	}
}

// Signing keys are derived from the name and the number, so a number must not be used again.
func TestRemovedWebhookDoesNotGetItsKeyBack(t *testing.T) {
	for level, want := range map[uint32]uint32{rpc.LevelRetiredKeys - 1: 0, rpc.LevelRetiredKeys: 3} {
		r := newReplica()
		rotated := webhook("shop")
		rotated.Key = 2
		r.must(t, 1000, initCluster(), putNode(levelNode("n1", level, nil)), raiseLevel(level), putWebhook(rotated), removeWebhook("shop"))
		if err := r.Load(&r.store); err != nil {
			t.Fatal(err)
		}

		// The second command for the shop is a retry.
		r.must(t, 1000, putWebhook(webhook("shop")), putWebhook(webhook("shop")), putWebhook(webhook("zebra")))

		hooks := r.State().GetWebhooks().GetWebhooks()
		if got := hooks[0].GetKey(); got != want {
			t.Errorf("level %d: the webhook has key %d, want %d", level, got, want)
		}
		if got := hooks[1].GetKey(); got != 0 {
			t.Errorf("level %d: a new name has key %d, want 0", level, got)
		}
	}
}

func TestRetiredKeysAreBoundedAndBackedUp(t *testing.T) {
	r := newReplica()
	r.must(t, 1000, initCluster(), putNode(levelNode("n1", rpc.Level, nil)), raiseLevel(rpc.Level))
	for i := range control.MaxRetiredKeys + 1 {
		name := fmt.Sprint("w", i)
		r.must(t, 1000, putWebhook(webhook(name)), removeWebhook(name))
	}

	r.must(t, 1000, putWebhook(webhook("w0")), putWebhook(webhook("w1")))

	if hooks := r.State().GetWebhooks().GetWebhooks(); hooks[0].GetKey() != 0 || hooks[1].GetKey() != 1 {
		t.Errorf("got %v, want only the oldest name to be forgotten", hooks)
	}
	counts := control.NewCounts()
	if err := machine.All(&r.store, counts.Add); err != nil || len(counts.Deletions.Records) != 0 {
		t.Errorf("a backup reads the deletions %v, with the error %v; want neither", counts.Deletions.Records, err)
	}
}
