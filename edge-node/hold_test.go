package edgenode

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/token"
	"github.com/barrage-im/barrage/protocol/wire"
)

func TestApprovalLiftsOnlyTheHold(t *testing.T) {
	core, e := checked(t, "closed", func(_ context.Context, req *rpc.CheckRequest) (*rpc.CheckResponse, error) {
		word, _, _ := strings.Cut(req.GetText(), " ")
		return &rpc.CheckResponse{Verdict: word, Text: "replaced holdword maskword"}, nil
	})
	setPolicy(t, core, e, func(p *rpc.Policy) {
		p.Moderators, p.Spam = []string{"mia"}, []*wire.SpamRule{
			{Rule: protocol.RuleLinks, Action: "hold"}, {Rule: protocol.RuleMentions, Action: "shadow", Limit: new(uint32(1))},
		}
	})
	for i, c := range []struct {
		sent, published string // empty: as a shadow message
	}{
		{"pass holdword", "pass holdword"},
		{"pass holdword maskword", "pass holdword ********"},
		{"pass https://a.example maskword", "pass https://a.example ********"},
		{"hold maskword", "hold ********"},
		{"mask holdword", "replaced holdword ********"},
		{"pass https://a.example shadowword", ""},
		{"pass https://a.example @bob @cy", ""},
		{"shadow holdword", ""},
	} {
		author := enter(t, e, "tcp", fmt.Sprint("user", i))
		if f := author.call(publish("lobby", "k", c.sent)); code(f) != protocol.Held || f.GetError().GetItem() != nil {
			t.Fatalf("%q: %v", c.sent, f)
		}
		_, data := item(t, core, "mod:lobby", i)
		core.Moderate(&rpc.Moderate{Room: "lobby", Action: protocol.Approve, Rank: uint32(rpc.Rank_MODERATOR), Item: uint64(data["item"].(float64))})
		stored := core.Messages("lobby")[i]
		if got, want := stored.GetShadow(), c.published == ""; got != want {
			t.Errorf("%q: stored.Shadow: got %v, want %v", c.sent, got, want)
		}
		if !stored.GetShadow() && stored.GetText() != c.published {
			t.Errorf("%q: got text %q, want %q", c.sent, stored.GetText(), c.published)
		}

		if f := author.call(publish("lobby", "k", c.sent)); !f.GetPublished().GetDuplicate() || f.GetPublished().GetVerdict() == protocol.VerdictShadow {
			t.Errorf("%q: the retry got %v", c.sent, f)
		}
	}
	refused(t, enter(t, e, "tcp", "eve").call(publish("lobby", "k", "block https://a.example")), protocol.Blocked)
}

// The rules that have held a message may not apply to its retry: a hook can fail, and each edge counts spam by itself.
func TestRetryOfHeldMessageFollowsItsItem(t *testing.T) {
	sign, trust := signer(t)
	var verdict atomic.Value
	core, e := checked(t, "open", func(context.Context, *rpc.CheckRequest) (*rpc.CheckResponse, error) {
		return &rpc.CheckResponse{Verdict: verdict.Load().(string)}, nil
	}, trust, func(c *Config) { c.Listen.API = "127.0.0.1:0" })
	shop := &backend{t, e, sign("shop", time.Hour, token.Grant{Pattern: "*", Verbs: []string{token.Speak}})}
	eve := &backend{t, e, sign("eve", time.Hour, token.Grant{Pattern: "*", Verbs: []string{token.Publish}})}

	const (
		path    = "/v1/rooms/lobby/messages"
		waiting = `{"key":"a","text":"hello"}`
		paid    = `{"key":"b","text":"thanks","as":"sue"}`
		denied  = `{"key":"c","text":"insult","as":"sue"}`
	)
	itemOf := func(body string) uint64 {
		t.Helper()
		a := shop.post(path, body)
		held, ok := a.body["item"].(map[string]any)
		if !ok {
			t.Fatalf("%s: got %v, want an item", body, a)
		}
		return uint64(held["id"].(float64))
	}

	verdict.Store("hold")
	eve.post(path, waiting)
	paidItem := itemOf(paid)
	core.Moderate(&rpc.Moderate{Room: "lobby", Action: protocol.Deny, Rank: uint32(rpc.Rank_MODERATOR), Item: itemOf(denied)})

	for _, action := range []string{"pass", "block"} {
		verdict.Store(action)
		if a := eve.post(path, waiting); a.status != 202 || a.body["item"] != nil {
			t.Errorf("%s: a user's retry got %v, want 202 without the item", action, a)
		}
		if got := itemOf(paid); got != paidItem {
			t.Errorf("%s: a back end's retry got item %d, want %d", action, got, paidItem)
		}
		if a := shop.post(path, denied); a.status != 422 {
			t.Errorf("%s: the retry of a denied message got %v, want 422", action, a)
		}
	}

	// A moderator can still lift the sanction and approve the message, so its price must stay reserved.
	for _, sanction := range []string{protocol.Mute, protocol.Ban} {
		core.Moderate(&rpc.Moderate{Room: "lobby", Action: sanction, Rank: uint32(rpc.Rank_MODERATOR), User: "sue"})
		for _, action := range []string{"pass", "hold", "block"} {
			verdict.Store(action)
			if got := itemOf(paid); got != paidItem {
				t.Errorf("%s: the retry after a %s got item %d, want %d", action, sanction, got, paidItem)
			}
		}
	}
	if got := core.Texts("lobby"); len(got) != 0 {
		t.Errorf("the room has %q, although nothing was approved", got)
	}
}

func TestOnlyServicesLearnTheVerdict(t *testing.T) {
	sign, trust := signer(t)
	e := startWithRules(t, startCore(t), trust, func(c *Config) { c.Listen.API = "127.0.0.1:0" })
	for user, verb := range map[string]string{"shop": token.Speak, "eve": token.Publish} {
		b, told := &backend{t, e, sign(user, time.Hour, token.Grant{Pattern: "*", Verbs: []string{verb}})}, verb == token.Speak
		for _, late := range []string{"", "", fmt.Sprintf(`,"sent_ms":%d`, time.Now().Add(-time.Hour).UnixMilli())} {
			a := b.post("/v1/rooms/lobby/messages", `{"key":"a","text":"shadowword"`+late+`}`)
			if a.status != 200 || (a.body["verdict"] == "shadow") != told {
				t.Errorf("%s, shadowed: %v", user, a)
			}
		}
		if a := b.post("/v1/rooms/lobby/messages", `{"key":"b","text":"holdword"}`); a.status != 202 || (a.body["item"] != nil) != told {
			t.Errorf("%s, held: %v", user, a)
		}
	}
}

func TestReasonPassesTheWordLists(t *testing.T) {
	core := moderated(t)
	mia := enter(t, startWithRules(t, core), "tcp", "mia")
	mia.join("lobby")
	mia.call(moderate(protocol.Purge, user("eve"), func(m *wire.Moderate) { m.Reason = "you blockword" }))
	if got := fmt.Sprint(core.Texts("lobby")); got != "[you *********]" {
		t.Errorf("the room has %s", got)
	}
}
