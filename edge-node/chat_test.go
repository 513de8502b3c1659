package edgenode

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/token"
	"github.com/barrage-im/barrage/protocol/wire"
)

const (
	lobbyMessages   = "/v1/rooms/lobby/messages"
	lobbyModeration = "/v1/rooms/lobby/moderation"
)

// fieldOfEach returns one field of all messages of a page, such as "[1 3]".
func fieldOfEach(page apiResult, field string) string {
	var values []any
	messages, _ := page.body["messages"].([]any)
	for _, m := range messages {
		values = append(values, m.(map[string]any)[field])
	}
	return fmt.Sprint(values)
}

func TestReplyPassesHookAndReviewQueue(t *testing.T) {
	var seen atomic.Uint64
	core, e := checked(t, "closed", func(_ context.Context, req *rpc.CheckRequest) (*rpc.CheckResponse, error) {
		seen.Store(req.GetReplyTo())
		return says(req.GetText())
	})
	enter(t, e, "tcp", "ann").call(publish("lobby", "k", "pass"))
	author := enter(t, e, "ws-json", "eve")
	reply := publish("lobby", "k", "hold")

	reply.GetPublish().ReplyTo = 2
	refused(t, author.call(reply), protocol.BadArgument)
	reply.GetPublish().ReplyTo = 1
	refused(t, author.call(reply), protocol.Held)
	if got := seen.Load(); got != 1 {
		t.Errorf("the hook saw reply_to %d, want 1", got)
	}

	_, data := item(t, core, "mod:lobby", 0)
	if got := data["reply_to"]; got != 1.0 {
		t.Errorf("the moderation feed has reply_to %v, want 1", got)
	}
	core.Moderate(&rpc.Moderate{Room: "lobby", Action: protocol.Approve, Rank: uint32(rpc.Rank_MODERATOR), Item: uint64(data["item"].(float64))})

	if got := core.Messages("lobby")[1]; got.GetReplyTo() != 1 {
		t.Errorf("the approved message is %v, want a reply to 1", got)
	}
	if f := author.call(reply); !f.GetPublished().GetDuplicate() {
		t.Errorf("the retry got %v, want a duplicate", f)
	}
}

func TestBackEndReplies(t *testing.T) {
	b, _ := startAPI(t, startCore(t))
	b.post(lobbyMessages, `{"text":"well?"}`)

	b.post(lobbyMessages, `{"text":"yes","reply_to":1}`)
	b.post(lobbyMessages, `{"text":"no","reply_to":9}`).want(t, http.StatusBadRequest, "bad_argument", "no such message")
	b.post(lobbyMessages, `{"text":"no","reply_to":1,"danmaku":{"at_ms":1}}`).want(t, http.StatusBadRequest, "bad_argument", "cannot be a reply")
	b.post("/v1/messages", `{"messages":[{"rooms":["lobby","other"],"text":"no","reply_to":1}]}`)

	if got := fieldOfEach(b.call(http.MethodGet, lobbyMessages, ""), "reply_to"); got != "[<nil> 1]" {
		t.Errorf("the history answers %s, want one reply to 1", got)
	}
}

func TestUnconfirmedClearIsNotCalledRepeatable(t *testing.T) {
	core := startCore(t)
	b, _ := startAPI(t, core)
	core.Stop()

	a := b.post(lobbyModeration, `{"action":"clear"}`)

	for field, want := range map[string]string{"message": "newer messages", "hint": "read the room"} {
		if got, _ := a.body[field].(string); !strings.Contains(got, want) {
			t.Errorf("the %s is %q, want one with %q", field, got, want)
		}
	}
}

func TestMessagesClearedAtLevel5LeaveTheEdge(t *testing.T) {
	core := startCore(t)
	core.Level(rpc.LevelClear)
	b, sign := startAPI(t, core)
	viewer := func(user string) *peer {
		p := dial(t, b.edge, "ws-json")
		p.call(connect(sign(user, time.Hour, token.Grant{Pattern: "*", Role: protocol.RoleMember})))
		return p
	}
	readHistory := &wire.ClientFrame{Command: &wire.ClientFrame_History{History: &wire.History{Room: "lobby", Reverse: true}}}
	b.post(lobbyMessages, `{"text":"secret"}`)
	present := viewer("ann")
	epoch := present.join("lobby", func(j *wire.Join) { j.Recent = 10 }).GetEpoch()
	present.call(readHistory) // fills the cache

	b.post(lobbyModeration, `{"action":"clear"}`)

	present.wait("the notice", hasNotice)
	if page := present.call(readHistory); hasSecret(page) || !hasNotice(page) {
		t.Errorf("the history is %v, want the notice and no text", page)
	}

	for user, options := range map[string]func(*wire.Join){
		"new":      func(j *wire.Join) { j.Recent = 10 },
		"resuming": func(j *wire.Join) { j.Epoch, j.Since = epoch, new(uint64) },
	} {
		late := viewer(user)
		late.join("lobby", options)
		late.wait("the notice", hasNotice)
		if frames := late.received(hasSecret); len(frames) > 0 {
			t.Errorf("the %s viewer got %v, want no text", user, frames)
		}
	}
}

func TestBackEndReadsOneUsersMessages(t *testing.T) {
	core := startCore(t)
	b, sign := startAPI(t, core)
	for _, user := range []string{"eve", "ann", "eve", "eve", "ann"} {
		b.post(lobbyMessages, fmt.Sprintf(`{"text":"hi","as":%q}`, user))
	}
	const query = lobbyMessages + "?user=eve&reverse=true&limit=2"

	first := b.call(http.MethodGet, query, "")
	second := b.call(http.MethodGet, fmt.Sprint(query, "&from=", first.body["next_from"]), "")
	if got := fieldOfEach(first, "seq") + fieldOfEach(second, "seq"); got != "[3 4][1]" || second.body["next_from"] != nil {
		t.Errorf("the pages have %s and end with %v, want [3 4][1] and no cursor", got, second.body["next_from"])
	}

	b.call(http.MethodGet, lobbyMessages+"?user=eve", "").want(t, http.StatusBadRequest, "bad_argument", "set reverse")
	for _, verb := range []string{token.History, token.Moderate} {
		limited := &backend{t, b.edge, sign("bot", time.Hour, token.Grant{Pattern: "*", Verbs: []string{verb}})}
		limited.call(http.MethodGet, query, "").want(t, http.StatusForbidden, "forbidden", "does not allow")
	}

	core.IgnoreQueries()
	if a := b.call(http.MethodGet, query, ""); a.body["name"] != "unsupported" {
		t.Errorf("with an older core: got %v, want unsupported", a.body)
	}
}

func TestChatFeaturesNeedTheirLevel(t *testing.T) {
	core := startCore(t)
	core.Level(rpc.LevelClear - 1)
	b, _ := startAPI(t, core)
	b.post(lobbyMessages, `{"text":"hi","as":"eve"}`)

	for body, path := range map[string]string{
		`{"text":"yes","reply_to":1}`:                 lobbyMessages,
		`{"action":"clear"}`:                          lobbyModeration,
		`{"action":"mute","user":"eve","purge":true}`: lobbyModeration,
	} {
		if a := b.post(path, body); a.body["name"] != "unsupported" {
			t.Errorf("%s: got %v, want unsupported", body, a.body)
		}
	}
	if got := core.Moderated(); len(got) > 0 {
		t.Errorf("core got %v, want nothing", got)
	}
}

func TestFeaturesFollowTheLevel(t *testing.T) {
	core := startCore(t)
	core.Level(rpc.LevelClear - 1)
	e := startEdge(t, core)
	early := dial(t, e, "tcp")

	// The edge may learn the level only after the client has connected.
	needsNoLevel := []string{protocol.FeatureHistoryUser, protocol.FeatureOtherUser}
	if listed := early.call(connect("anonymous:ann")).GetConnected().GetFeatures(); !slices.Equal(listed, needsNoLevel) {
		early.wait("fewer features", func(f *wire.ServerFrame) bool { return slices.Equal(f.GetFeatures().GetFeatures(), needsNoLevel) })
	}

	core.Level(rpc.LevelClear)

	early.wait("a clearing that deletes", func(f *wire.ServerFrame) bool {
		listed := f.GetFeatures().GetFeatures()
		return slices.Contains(listed, protocol.FeatureClear) && !slices.Contains(listed, protocol.FeatureClearHides)
	})

	core.Level(rpc.Level)

	early.wait("all features", func(f *wire.ServerFrame) bool {
		return slices.Equal(f.GetFeatures().GetFeatures(), protocol.Features())
	})
	if listed := dial(t, e, "tcp").call(connect("anonymous:bob")).GetConnected().GetFeatures(); !slices.Equal(listed, protocol.Features()) {
		t.Errorf("a new client gets the features %q, want all", listed)
	}
}
