package dev

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	roomcmd "github.com/barrage-im/barrage/federation/cmd/room"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/client"
	"github.com/barrage-im/barrage/protocol/testkit/await"
	"github.com/barrage-im/barrage/protocol/testkit/tempfile"
)

// These are parts of TestBackEndOnTwoRegions.

func (a application) connects(region int, raw string) *client.Client {
	a.Helper()
	c, err := visitor(a.T, a.dev.hosts()[region], raw)
	if err != nil {
		a.Fatal(err)
	}
	return c
}

// refusalIn returns the server's error in err, or an empty one.
func refusalIn(err error) *protocol.Error {
	if e, ok := errors.AsType[*protocol.Error](err); ok {
		return e
	}
	return &protocol.Error{}
}

// awaitFilter waits until an edge answers a new message with a filtered word like this.
func (a application) awaitFilter(region int, refusal string) {
	a.Helper()
	await.True(a, "a new message gets "+refusal, func() bool {
		return a.call(region, a.shop, http.MethodPost, "/rooms/probe/messages", `{"text":"rutabaga"}`).Name == refusal
	})
}

func testRetriesOverAConnection(a application) {
	message := client.Message{Key: "k", Text: "hello"}
	first, err := a.connects(0, a.user("bob", protocol.RoleMember)).Publish(a.Context(), "wire", message)
	if err != nil {
		a.Fatal(err)
	}
	recognised := func(c *client.Client, refusal protocol.Code) {
		a.Helper()
		if again, err := c.Publish(a.Context(), "wire", message); err != nil || !again.Duplicate || again.Seq != first.Seq || !again.Time.Equal(first.Time) {
			a.Errorf("in place of %v: %+v, %v", refusal, again, err)
		}
		for key, want := range map[string]protocol.Code{"k": protocol.KeyConflict, "new": refusal} {
			if _, err := c.Publish(a.Context(), "wire", client.Message{Key: key, Text: "other"}); refusalIn(err).Code != want {
				a.Errorf("key %s: %v, want %v", key, err, want)
			}
		}
	}
	recognised(a.connects(1, a.sign("bob", false)), protocol.Forbidden)
	recognised(a.connects(1, a.user("bob", protocol.RoleMuted)), protocol.Muted)
	joined := a.joins(a.user("bob", protocol.RoleMember), "wire")
	a.post(0, a.shop, "/rooms/wire/moderation", `{"action":"ban","user":"bob"}`, "")
	recognised(joined, protocol.Banned)
}

func testHeldRetries(a application) {
	const path = "/rooms/held/messages"
	bob := a.user("bob", protocol.RoleMember)
	a.post(0, a.shop, "/rooms/held/moderation", `{"action":"slow","duration_ms":3600000}`, "")
	a.post(0, a.user("ann", protocol.RoleMember), path, `{"text":"the answer tells the edge of slow mode"}`, "")
	a.filters("hold")
	a.awaitFilter(0, "held")
	for range 2 {
		a.post(0, bob, path, `{"key":"k1","text":"rutabaga"}`, "held")
		a.post(0, bob, path, `{"key":"k2","text":"rutabaga"}`, "slow_mode")
	}
}

// Nobody is in the room, so no edge knows its sanctions, and the responses are core's.
func testSanctionsInErrors(a application) {
	a.post(0, a.shop, "/rooms/why/messages", `{"text":"hi"}`, "")
	c := a.connects(0, a.user("mia", protocol.RoleModerator))
	var until int64
	explained := func(what string, err error, code protocol.Code, action string) {
		a.Helper()
		e := refusalIn(err)
		if x := e.Sanction; e.Code != code || e.RetryAfter == 0 || x.GetRoom() != "why" || x.GetAction() != action || x.GetUntilMs() != until || x.GetReason() != "rude" {
			a.Errorf("%s: %v with %v", what, err, x)
		}
	}
	for _, action := range []string{protocol.Mute, protocol.Ban} {
		until = a.post(0, a.shop, "/rooms/why/moderation", `{"action":"`+action+`","user":"mia","duration_ms":3600000,"reason":"rude"}`, "").UntilMS
		_, err := c.Publish(a.Context(), "why", client.Message{Text: "hi"})
		explained("publish", err, map[string]protocol.Code{protocol.Mute: protocol.Muted, protocol.Ban: protocol.Banned}[action], action)
	}
	_, err := c.Moderate(a.Context(), "why", client.Moderation{Action: protocol.Mute, User: "bob"})
	explained("moderate", err, protocol.Banned, protocol.Ban)
	await.True(a, "the region's replica has the ban", func() bool {
		return a.call(0, a.user("mia", protocol.RoleModerator), http.MethodGet, "/rooms/why/messages", "").Name == "banned"
	})
	_, err = c.History(a.Context(), "why", client.HistoryOptions{})
	explained("history", err, protocol.Banned, protocol.Ban)
	_, err = c.Members(a.Context(), "why", "", 1)
	explained("members", err, protocol.Banned, protocol.Ban)
}

// The room "empty" never exists.
func testBannedModerators(a application) {
	mia := a.user("mia", protocol.RoleModerator)
	a.joins(a.user("ann", protocol.RoleMember), "busy")
	for _, room := range []string{"busy", "empty"} {
		feed, c := protocol.FeedRoom(room), a.connects(0, mia)
		var notified atomic.Bool
		if _, err := c.Join(a.Context(), feed, client.JoinOptions{}, client.Events{
			OnSanction: func(s client.Sanction) { notified.Store(s.Action == protocol.Ban && s.Reason == "rude") },
		}); err != nil {
			a.Fatal(err)
		}
		a.post(0, a.shop, "/rooms/"+room+"/moderation", `{"action":"ban","user":"mia","reason":"rude"}`, "")
		await.True(a, "mia is removed from "+feed, notified.Load)

		c = a.connects(0, mia)
		_, join := c.Join(a.Context(), feed, client.JoinOptions{}, client.Events{})
		_, history := c.History(a.Context(), feed, client.HistoryOptions{})
		_, members := c.Members(a.Context(), feed, "", 1)
		for _, err := range []error{join, history, members} {
			if e := refusalIn(err); e.Code != protocol.Banned || e.Sanction.GetRoom() != feed {
				a.Errorf("%s: %v", feed, err)
			}
		}
		for _, path := range []string{"/messages", "/members", "/events"} {
			if got := a.call(0, mia, http.MethodGet, "/rooms/"+feed+path, ""); got.Name != "banned" {
				a.Errorf("%s%s: %+v", feed, path, got)
			}
		}
		a.joins(a.user("max", protocol.RoleModerator), feed)

		a.post(0, a.shop, "/rooms/"+room+"/moderation", `{"action":"unban","user":"mia"}`, "")
		await.True(a, "mia may read again", func() bool { return a.call(0, mia, http.MethodGet, "/rooms/"+feed+"/messages", "").Name == "" })
	}
}

// The room's burst is enough for the messages that are stored, and is hardly refilled.
func testSpamWave(a application) {
	const path, spammers = "/rooms/wave/messages", 5
	a.operate(roomcmd.Command(), "policy", "set", tempfile.Write(a.T, "policies.yaml", fmt.Sprintf("policies: [{pattern: 'wave*', publish_rate: 1, publish_burst: %d, message_bytes: 100}]", 2*spammers)))
	// In another room: until the edge has the policy, this message is stored, and takes from the burst.
	await.True(a, "the edge has the policy", func() bool {
		return a.call(0, a.shop, http.MethodPost, "/rooms/wave-probe/messages", `{"text":"`+strings.Repeat("x", 101)+`"}`).Name == "too_large"
	})
	a.filters("block")
	a.awaitFilter(0, "blocked")
	a.post(0, a.shop, "/rooms/wave/moderation", `{"action":"slow","duration_ms":3600000}`, "")
	var wave sync.WaitGroup
	for n := range spammers {
		for refusal, text := range map[string]string{"muted": "hi", "banned": "hi", "slow_mode": "hi", "blocked": "rutabaga"} {
			user := fmt.Sprint(refusal, n)
			raw := a.user(user, protocol.RoleMember)
			if action := map[string]string{"muted": protocol.Mute, "banned": protocol.Ban}[refusal]; action != "" {
				a.post(0, a.shop, "/rooms/wave/moderation", `{"action":"`+action+`","user":"`+user+`"}`, "")
			} else if refusal == "slow_mode" {
				a.post(0, raw, path, `{"key":"first","text":"hi"}`, "")
			}
			wave.Go(func() {
				for key := range 8 {
					a.post(0, raw, path, fmt.Sprintf(`{"key":"k%d","text":%q}`, key, text), refusal)
				}
			})
		}
		if got := a.once(0, a.user(fmt.Sprint("ann", n), protocol.RoleMember), http.MethodPost, path, `{"text":"hi"}`); got.Name == "rate_limited" || got.Name == "overloaded" {
			a.Errorf("a message during the wave: %+v", got)
		}
	}
	wave.Wait()
}

func testSiteWideBans(a application) {
	const path = "/rooms/site:1/sanctions"
	a.post(0, a.shop, "/users/customer/ban", `{"rooms":"site:*","reason":"chargeback"}`, "")
	a.post(0, a.shop, "/users/troll/ban", `{"rooms":"site:*","reason":"fraud"}`, "")
	a.post(0, a.user("mia", protocol.RoleModerator), "/rooms/site:1/moderation", `{"action":"ban","user":"troll","reason":"rude"}`, "")

	await.True(a, "the back end sees the site's bans", func() bool {
		return fmt.Sprint(a.call(0, a.shop, http.MethodGet, path, "").Sanctions) == "[{customer chargeback site:*} {troll fraud site:*}]"
	})
	for _, role := range []string{protocol.RoleModerator, protocol.RoleOwner} {
		if got, want := fmt.Sprint(a.call(0, a.user("mia", role), http.MethodGet, path, "").Sanctions), "[{troll rude }]"; got != want {
			a.Errorf("the %s sees %s, want %s", role, got, want)
		}
	}
}

func testKeepLonger(a application) {
	const path = "/rooms/longer/moderation"
	await.True(a, "the level allows it", func() bool {
		return a.call(0, a.shop, http.MethodPost, path, `{"action":"mute","user":"probe","keep_longer":true}`).Name == ""
	})

	for path, fields := range map[string]string{path: `"action":"ban","user":"eve"`, "/users/eve/ban": `"rooms":"longer:*"`} {
		long := a.post(0, a.shop, path, `{"duration_ms":3600000,`+fields+`}`, "")
		short := a.post(0, a.shop, path, `{"duration_ms":1000,"keep_longer":true,`+fields+`}`, "")
		if !short.Kept || short.UntilMS < long.UntilMS-60_000 {
			a.Errorf("%s: got %+v, want the ban that ends at %d", path, short, long.UntilMS)
		}
	}
	a.post(0, a.shop, path, `{"action":"unban","user":"eve","keep_longer":true}`, "bad_argument")

	moderator := a.connects(0, a.user("mia", protocol.RoleModerator))
	result, err := moderator.Moderate(a.Context(), "longer", client.Moderation{Action: protocol.Ban, User: "eve", Duration: time.Second, KeepLonger: true})
	if err != nil || !result.Kept {
		a.Errorf("the SDK got %+v and %v, want the earlier ban", result, err)
	}

	if out := a.operate(roomcmd.Command(), "ban", "longer", "eve", "--for", "1m", "--keep-longer"); !strings.Contains(out, "by an earlier ban that lasts longer") {
		a.Errorf("a shorter ban prints %q", out)
	}
	if out := a.operate(roomcmd.Command(), "ban", "longer", "eve", "--for", "7d", "--keep-longer"); strings.Contains(out, "earlier") {
		a.Errorf("a longer ban prints %q", out)
	}
}

func testUnknownIDs(a application) {
	for _, author := range []string{"wrote", "purged"} {
		a.post(0, a.user(author, protocol.RoleMember), "/rooms/ids/messages", `{"text":"hi"}`, "")
	}
	a.post(0, a.shop, "/rooms/ids/moderation", `{"action":"purge","user":"purged"}`, "")
	a.post(0, a.shop, "/rooms/ids/moderation", `{"action":"mute","user":"muted"}`, "")
	a.joins(a.user("lurker", protocol.RoleMember), "ids")
	await.True(a, "core lists the member", func() bool {
		_, _, members := send(a.T, http.MethodGet, "http://"+a.dev.hosts()[0]+"/v1/rooms/ids/members", "", "Authorization", "Bearer "+a.shop)
		return strings.Contains(members, "lurker")
	})

	warns := func(user string) bool {
		var warnings strings.Builder
		if err := roomcmd.Command().Run(a.Context(), append([]string{"ban", "ids", user}, a.dev.shell(a.T).flags...), io.Discard, &warnings); err != nil {
			a.Fatal(err)
		}
		return strings.Contains(warnings.String(), "display name")
	}
	for _, user := range []string{"wrote", "purged", "muted", "lurker"} {
		if warns(user) {
			a.Errorf("banning %s warns of an unknown id", user)
		}
	}

	// The command does not wait for a slow core, and a ban makes its user known. So each attempt needs a new name.
	attempt := 0
	await.True(a, "banning an unknown id warns", func() bool {
		attempt++
		return warns(fmt.Sprint("Name", attempt))
	})
}
