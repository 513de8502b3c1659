package dev

import (
	"net/http"
	"strings"
	"time"

	roomcmd "github.com/barrage-im/barrage/federation/cmd/room"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/client"
	"github.com/barrage-im/barrage/protocol/testkit/await"
	"github.com/barrage-im/barrage/protocol/testkit/tempfile"
)

// testComments shows that a position passes through what other rooms have: keys, the filter, the review queue and pushes.
func testComments(a application) {
	const room, post, history = "video:film", "POST /rooms/video:film/messages", "GET /rooms/video:film/messages"
	a.operate(roomcmd.Command(), "policy", "set", tempfile.Write(a.T, "policies.yaml", `policies: [{pattern: "video:*", track: "on"}]`))
	for edge := range 2 {
		await.True(a, "the edge has the policy", func() bool {
			return a.once(edge, a.shop, http.MethodPost, "/rooms/video:film/comments", `{"comments":[]}`).Name == ""
		})
	}
	ann, got := a.user("ann", protocol.RoleMember), make(chan client.Message, 9)
	mia, err := a.connects(1, a.user("mia", protocol.RoleOwner)).Join(a.Context(), room, client.JoinOptions{}, client.Events{OnMessages: func(list []client.Message) {
		for _, m := range list {
			got <- m
		}
	}})
	if err != nil {
		a.Fatal(err)
	}
	place := client.Danmaku{At: 1500 * time.Millisecond, Mode: protocol.ModeTop, Color: "#ff0000", Size: 36}
	if _, err := a.connects(0, ann).Publish(a.Context(), room, client.Message{Text: "hi", Key: "k", Danmaku: &place}); err != nil {
		a.Fatal(err)
	}
	if m := <-got; m.Danmaku == nil || *m.Danmaku != place {
		a.Errorf("the other region has got %+v", m)
	}
	a.expectAPI(1, ann, post, `{"text":"hi","key":"k","danmaku":{"at_ms":1500,"mode":"top","color":"#FF0000","size":36}}`, 200, `"duplicate":true`)
	a.expectAPI(1, ann, post, `{"text":"hi","key":"k","danmaku":{"at_ms":1501,"mode":"top","color":"#FF0000","size":36}}`, 409, "key_conflict")
	a.expectAPI(0, ann, post, `{"text":"hi"}`, 400, "needs danmaku")
	a.expectAPI(0, ann, post, `{"text":"hi","danmaku":{"at_ms":1,"color":"red"}}`, 400, "#rrggbb")
	a.expectAPI(0, a.shop, post, `{"text":"hi","danmaku":{"at_ms":1,"id":"7"}}`, 400, "only an import")
	a.expectAPI(0, ann, post, `{"text":"`+strings.Repeat("x", protocol.MaxComment+1)+`","danmaku":{"at_ms":1}}`, 413, "1000")
	a.expectAPI(0, ann, "POST /rooms/chat/messages", `{"text":"hi","danmaku":{"at_ms":1}}`, 400, "not a track")

	rules := []client.SpamRule{{Rule: protocol.RuleLinks, Action: "hold"}, {Rule: protocol.RuleCapitals, Action: "mask", Limit: new(uint32(3))}}
	if _, err := mia.Configure(a.Context(), client.SettingsChange{Spam: &rules}); err != nil {
		a.Fatal(err)
	}
	a.expectAPI(0, ann, post, `{"text":"HELLO","danmaku":{"at_ms":0}}`, 200, `"text":"hello"`)
	a.expectAPI(0, ann, post, `{"text":"see evil.io","danmaku":{"at_ms":9000}}`, 202, `"held"`)
	var page client.ReviewPage
	await.True(a, "mia sees the held comment", func() bool {
		page, _ = mia.Review(a.Context(), client.ReviewOptions{})
		return len(page.Items) == 1
	})
	if _, err := mia.ApproveItem(a.Context(), page.Items[0].ID); err != nil {
		a.Fatal(err)
	}
	<-got
	<-got
	a.expectAPI(1, a.shop, history, "", 200, `"text":"hello","danmaku":{"at_ms":0}`, `"text":"see evil.io","danmaku":{"at_ms":9000}`)
}
