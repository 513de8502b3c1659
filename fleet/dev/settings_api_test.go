package dev

import (
	"bufio"
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/client"
	"github.com/barrage-im/barrage/protocol/testkit/await"
)

// expectAPI calls the server API, and fails unless the response has this status and contains all parts.
func (a application) expectAPI(region int, raw, request, body string, status int, parts ...string) {
	a.Helper()
	method, path, _ := strings.Cut(request, " ")
	var got int
	var text string
	await.True(a, request+" is answered", func() bool {
		got, _, text = send(a.T, method, "http://"+a.dev.hosts()[region]+"/v1"+path, body, "Authorization", "Bearer "+raw)
		return got < http.StatusTooManyRequests
	})
	if got != status || slices.ContainsFunc(parts, func(part string) bool { return !strings.Contains(text, part) }) {
		a.Errorf("%s %s: %d %s, want %d with %q", request, body, got, text, status, parts)
	}
}

func testSettingsOverHTTP(a application) {
	const get, patch, post = "GET /rooms/studio/settings", "PATCH /rooms/studio/settings", "POST /rooms/studio/messages"
	const signed = `"back_end":true,"profile":{"badges":["gold"]}`
	ann := a.user("ann", protocol.RoleMember)
	a.expectAPI(0, a.shop, get, "", 200, `"version":0,"writers":"everybody","tags":[]`)
	a.expectAPI(0, a.shop, post, `{"text":"paid","as":"bob","profile":{"badges":["gold"]}}`, 200)
	a.expectAPI(0, a.shop, post, `{"text":"paid","as":"bob","profile":{"color":"red"}}`, 400, "#rrggbb")
	a.expectAPI(0, ann, post, `{"text":"forged","profile":{"badges":["gold"]}}`, 400, "needs as")
	a.expectAPI(0, a.shop, "GET /rooms/studio/messages", "", 200, signed)

	a.expectAPI(0, a.shop, patch, `{"writers":"tags","tags":["sub"],"pinned":1,"data":"e30=","slow_mode_ms":1000.0,"words":["spoiler"],"if_version":0}`, 200,
		`"slow_mode_ms":1000`, signed, `"data":"e30="`)
	a.expectAPI(1, ann, post, `{"text":"hi"}`, 403, `"muted"`, "writers")
	a.expectAPI(0, ann, get, "", 200, `"tags":["sub"]`, `"words":[]`)
	a.expectAPI(0, ann, patch, `{"writers":null}`, 403, `"forbidden"`)
	a.expectAPI(1, a.shop, patch, `{"raid":true,"if_version":0}`, 409, "settings_conflict")
	a.expectAPI(0, a.shop, patch, `{}`, 400, "changes nothing")
	a.expectAPI(0, a.shop, patch, `{"spam":[{"rule":"links","alow":[]}]}`, 400, `alow\" in spam[0]`)
	a.expectAPI(0, a.shop, patch, `{"pinned":99}`, 404, "future")
	a.eventsHave(ann, "studio", `"settings":{`, `"badges":["gold"]`, `"back_end":true`, `data: {"seq":1`)

	a.expectAPI(1, a.shop, patch, `{"writers":null,"tags":[],"pinned":null,"data":"","slow_mode_ms":0,"spam":[{"rule":"capitals","action":"mask","limit":3}]}`, 200,
		`"writers":"everybody","tags":[],"slow_mode_ms":0,"raid":false`, `"words":["spoiler"]`)
	a.expectAPI(1, ann, post, `{"text":"a sp0iler"}`, 422, `"rule":"words"`)
	a.expectAPI(1, ann, post, `{"text":"HELLO"}`, 200, `"text":"hello","rule":"capitals"`)
}

// eventsHave reads a room as Server-Sent Events until all parts have come.
func (a application) eventsHave(raw, room string, parts ...string) {
	a.Helper()
	ctx, cancel := context.WithTimeout(a.Context(), 20*time.Second)
	defer cancel()
	r, _ := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+a.dev.hosts()[0]+"/v1/rooms/"+room+"/events?token="+raw, nil)
	response, err := http.DefaultClient.Do(r)
	if err != nil {
		a.Fatal(err)
	}
	defer response.Body.Close()
	for lines := bufio.NewScanner(response.Body); len(parts) > 0; {
		if !lines.Scan() {
			a.Fatalf("the events lack %q", parts)
		}
		parts = slices.DeleteFunc(parts, func(part string) bool { return strings.Contains(lines.Text(), part) })
	}
}

// testReviewOverHTTP has one moderator on the server API, whom the settings appoint, and one on the Go SDK.
func testReviewOverHTTP(a application) {
	const act, post, review = "POST /rooms/desk/moderation", "POST /rooms/desk/messages", "GET /rooms/desk/review"
	_, eve := request(a.T, http.MethodGet, "http://"+a.dev.hosts()[0]+"/dev/token?user=eve&badge=new")
	ann, mod := a.user("ann", protocol.RoleMember), a.user("max", protocol.RoleMember)
	mia, err := a.connects(1, a.user("mia", protocol.RoleOwner)).Join(a.Context(), "desk", client.JoinOptions{}, client.Events{})
	if err != nil {
		a.Fatal(err)
	}
	rules := []client.SpamRule{{Rule: protocol.RuleLinks, Action: "hold"}, {Rule: protocol.RuleLines, Action: "mask", Limit: new(uint32(1))}}
	if _, err := mia.Configure(a.Context(), client.SettingsChange{Moderators: &[]string{"max"}, Spam: &rules, Data: new([]byte("x"))}); err != nil {
		a.Fatal(err)
	}
	author := a.joins(eve, "desk")
	if ack, err := author.Publish(a.Context(), "desk", client.Message{Text: "so\nrude"}); err != nil || ack.Rule != protocol.RuleLines || ack.Seq != 1 {
		a.Fatalf("%+v, %v", ack, err)
	}
	if _, err := author.Publish(a.Context(), "desk", client.Message{Text: "see evil.io"}); refusalIn(err).Rule != protocol.RuleLinks {
		a.Fatal(err)
	}
	a.expectAPI(0, ann, act, `{"action":"report","seq":1,"reason":"insult"}`, 200)
	var page client.ReviewPage
	await.True(a, "mia sees two items and eve's profile", func() bool {
		page, _ = mia.Review(a.Context(), client.ReviewOptions{})
		members, _ := mia.Members(a.Context(), "", 0)
		return mia.State().Review.Waiting == 2 && len(page.Items) == 2 && string(mia.Settings().Data) == "x" &&
			slices.ContainsFunc(members.Members, func(m client.Member) bool { return m.Profile != nil })
	})
	held, reported := page.Items[0].ID, page.Items[1].ID
	a.expectAPI(1, a.shop, "GET /rooms/desk/members", "", 200, `"profile":{"badges":["new"]}`)
	a.expectAPI(1, ann, review, "", 403, "forbidden")
	a.expectAPI(1, ann, act, fmt.Sprintf(`{"action":"approve","item":%d}`, held), 403, "forbidden")
	a.expectAPI(1, mod, review, "", 200, `"rule":"links","match":"evil.io"`, `"reporters":["ann"]`, `"waiting":2`)
	a.expectAPI(1, mod, review+"?state=open", "", 400, "state")

	a.expectAPI(1, mod, act, fmt.Sprintf(`{"action":"approve","item":%d}`, held), 200, `"seq":2`, `"state":"approved"`)
	if item, err := mia.DenyItem(a.Context(), held, ""); refusalIn(err).Code != protocol.Decided || item.DecidedBy != "max" {
		a.Errorf("denied too late: %+v, %v", item, err)
	}
	if _, err := mia.DenyItem(a.Context(), reported, "be kind"); err != nil {
		a.Fatal(err)
	}
	a.expectAPI(1, a.shop, act, fmt.Sprintf(`{"action":"approve","item":%d}`, reported), 409, `"decided"`, `"decided_by":"mia"`)
	a.expectAPI(1, a.shop, review+"?state=decided&limit=1", "", 200, `"decision_reason":"be kind"`, `"cursor"`)

	a.expectAPI(1, mod, act, `{"action":"mute","user":"eve","reason":"links"}`, 200)
	a.expectAPI(1, a.shop, "GET /rooms/desk/sanctions", "", 200, `{"user":"eve","action":"mute","reason":"links","by":"max","role":"moderator"}`)
	if list, err := mia.Sanctions(a.Context(), "", 0); err != nil || len(list.Sanctions) != 1 || list.Sanctions[0].By != "max" {
		a.Errorf("%+v, %v", list, err)
	}
	for i := range 10 {
		a.expectAPI(0, ann, post, fmt.Sprintf(`{"text":"a%d.com"}`, i), 202, `"rule":"links"`)
	}
	a.expectAPI(0, ann, post, `{"text":"b.com"}`, 409, "queue_full")
}
