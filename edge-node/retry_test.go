package edgenode

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/testkit/await"
	"github.com/barrage-im/barrage/protocol/token"
)

// recognises checks that ann's first message is a duplicate, although a new one is refused.
func recognises(t *testing.T, ann *peer, refusal protocol.Code) {
	t.Helper()
	if f := ann.call(publish("lobby", "first", "hello")); f.GetPublished().GetSeq() != 1 || !f.GetPublished().GetDuplicate() {
		t.Errorf("a retry in place of %v: %v", refusal, f)
	}
	refused(t, ann.call(publish("lobby", "first", "hallo")), protocol.KeyConflict)
	refused(t, ann.call(publish("lobby", refusal.Name(), "hello")), refusal)
}

func TestRetryIsRecognisedDespiteHook(t *testing.T) {
	var verdict atomic.Value
	verdict.Store("pass")
	core, e := checked(t, "closed", func(context.Context, *rpc.CheckRequest) (*rpc.CheckResponse, error) {
		if verdict.Load() == "" {
			return nil, errors.New("broken")
		}
		return says(verdict.Load().(string))
	})
	ann := enter(t, e, "tcp", "ann")
	ann.call(publish("lobby", "first", "hello"))
	verdict.Store("block")
	recognises(t, ann, protocol.Blocked)
	verdict.Store("hold")
	recognises(t, ann, protocol.Held)
	verdict.Store("")
	recognises(t, ann, protocol.Unchecked)
	if items := core.Messages("mod:lobby"); len(items) != 2 {
		t.Errorf("moderators must see only the new messages: %v", items)
	}
	// The items have the keys of their messages, which a look-up must not reveal.
	refused(t, ann.call(publish("mod:lobby", "held", "hello")), protocol.Forbidden)
	faults(t, core)
}

func TestLookUpsKeepTheOrderOfMessages(t *testing.T) {
	core := startCore(t)
	ann := enter(t, startWithRules(t, core), "tcp", "ann")
	for n, text := range []string{"one", "blockword", "two", "blockword", "three"} {
		ann.send(ordered("lobby", fmt.Sprint("k", n), text, uint64(n+1)))
	}
	var got []string
	for id := range uint64(5) {
		got = append(got, code(ann.reply(id+2)).Name())
	}
	if fmt.Sprint(got, core.Texts("lobby")) != "[ok blocked ok blocked ok] [one two three]" {
		t.Errorf("answers %v, messages %v", got, core.Texts("lobby"))
	}
}

func TestFinalRefusalRequiresCore(t *testing.T) {
	core := startCore(t)
	e := startWithRules(t, core, func(c *Config) { c.BufferTimeout = time.Millisecond })
	ann := enter(t, e, "tcp", "ann")
	core.Stop()
	await.True(t, "the edge has lost core", func() bool { return !e.core.Connected() })
	refused(t, ann.call(publish("lobby", "k", "blockword")), protocol.Unavailable)
	refused(t, ann.call(publish("lobby", "", "blockword")), protocol.BadKey) // it cannot have been stored
}

func TestLookUpsCountAgainstTheRate(t *testing.T) {
	for refusal, grants := range map[protocol.Code][]token.Grant{
		protocol.Forbidden: nil,
		protocol.Muted:     {{Pattern: "*", Role: protocol.RoleMuted}},
	} {
		core := startCore(t)
		core.Policy(func(p *rpc.Policy) { p.UserRate, p.UserBurst = 1, 1 })
		b, sign := startAPI(t, core)
		eve := dial(t, b.edge, "tcp")
		eve.call(connect(sign("eve", time.Hour, grants...)))
		began, lookUps := time.Now(), 0
		for n := range 20 {
			if f := eve.call(publish(fmt.Sprint("room-", n), "k", "hi")); code(f) != protocol.RateLimited {
				refused(t, f, refusal)
				lookUps++
			}
		}
		if lookUps == 0 {
			t.Errorf("got no answer %v, want at least one", refusal)
		}
		if took := time.Since(began); took < time.Duration(lookUps-1)*time.Second {
			t.Errorf("got %d look-ups in %v, want at most one a second", lookUps, took)
		}
		if got, want := core.Publishes(), lookUps; got != want {
			t.Errorf("commands in the log: got %v, want %v", got, want)
		}
	}
}

// An edge without members of a room does not have the room's sanctions.
func TestSanctionedUserCannotWriteToTheFeed(t *testing.T) {
	core := startCore(t)
	sign, trust := signer(t)
	e := startWithRules(t, core, trust, func(c *Config) { c.Listen.API = "127.0.0.1:0" })
	core.Moderate(&rpc.Moderate{Room: "lobby", Action: protocol.Ban, Rank: uint32(rpc.Rank_MODERATOR), User: "eve"})
	core.Moderate(&rpc.Moderate{Room: "lobby", Action: protocol.Mute, Rank: uint32(rpc.Rank_MODERATOR), User: "max"})

	post := func(user, role, body string) any {
		caller := &backend{t, e, sign(user, time.Hour, token.Grant{Pattern: "*", Role: role})}
		return caller.post("/v1/rooms/lobby/messages", body).body["name"]
	}
	for user, want := range map[string]string{"eve": "banned", "max": "muted"} {
		for _, body := range []string{`{"text":"blockword"}`, `{"key":"k","text":"blockword"}`} {
			if got := post(user, protocol.RoleMember, body); got != want {
				t.Errorf("%s, %s: got %v, want %s", user, body, got, want)
			}
		}
	}

	// A moderator's mute does not apply to another moderator.
	if got := post("max", protocol.RoleModerator, `{"text":"blockword again"}`); got != "blocked" {
		t.Errorf("a moderator got %v, want blocked", got)
	}
	if first, _ := item(t, core, "mod:lobby", 0); first.GetText() != "blockword again" {
		t.Errorf("the feed begins with %v, want the moderator's message", first)
	}
	faults(t, core)
}

func TestGeneratedKeyIsNotLookedUp(t *testing.T) {
	core := startCore(t)
	b, sign := startAPI(t, core)
	b.token = sign("eve", time.Hour)
	for n, body := range []string{`{"text":"hi"}`, `{"key":"k","text":"hi"}`} {
		b.post("/v1/rooms/lobby/messages", body).want(t, http.StatusForbidden, "forbidden", "does not allow")
		if core.Publishes() != n {
			t.Errorf("%s: %d look-ups", body, core.Publishes())
		}
	}
}
