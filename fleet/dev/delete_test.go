package dev

import (
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"

	"github.com/barrage-im/barrage/federation/cmd/room"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/client"
	"github.com/barrage-im/barrage/protocol/testkit/await"
	"github.com/barrage-im/barrage/protocol/token"
)

// viewer joins a room, and returns a function that waits for the notice of a deletion and returns all messages so far.
func (i importer) viewer(user, name string, options client.JoinOptions) func() []client.Message {
	var mu sync.Mutex
	var seen []client.Message
	_, err := i.connects(0, i.user(user, protocol.RoleMember)).Join(i.Context(), name, options, client.Events{OnMessages: func(messages []client.Message) {
		mu.Lock()
		defer mu.Unlock()
		seen = append(seen, messages...)
	}})
	if err != nil {
		i.Fatal(err)
	}
	return func() (all []client.Message) {
		await.True(i, user+" gets the notice", func() bool {
			mu.Lock()
			defer mu.Unlock()
			all = slices.Clone(seen)
			return len(all) > 0 && all[len(all)-1].Purge == protocol.PurgeAll
		})
		return all
	}
}

func testDeleteTrack(i importer) {
	const name, request = "video:gone", "DELETE /rooms/video:gone"
	i.wantText(numbered(300), "import "+name+" -", "imported 300 comments\n")
	present := i.viewer("ann", name, client.JoinOptions{Recent: 50})
	reader := i.user("dan", protocol.RoleMember)
	served := func(path string) bool {
		status, _, text := send(i.T, http.MethodGet, "http://"+i.dev.hosts()[0]+"/v1"+path, "", "Authorization", "Bearer "+reader)
		return status != http.StatusOK || strings.Contains(text, "no. ")
	}
	deleter := i.sign("cms", false, token.Grant{Pattern: "video:*", Verbs: []string{token.DeleteRoom}})
	allElse := i.sign("boss", true, token.Grant{Pattern: "*", Role: protocol.RoleOwner, Verbs: slices.Concat(token.Verbs(), token.ServerVerbs(), []string{"*"})})
	i.expectAPI(0, allElse, request, "", http.StatusForbidden, "delete_room")
	i.expectAPI(0, allElse, "POST /rooms/video:gone/moderation", `{"action":"delete_room"}`, http.StatusBadRequest)
	i.expectAPI(0, allElse, "POST /rooms/video:gone/moderation", `{"action":"purge","user":"*"}`, http.StatusBadRequest)
	i.expectAPI(0, deleter, "DELETE /rooms/lobby", "", http.StatusForbidden)
	i.expectAPI(0, deleter, "DELETE /rooms/video:*", "", http.StatusBadRequest)
	i.expectAPI(0, deleter, request+"?dry_run=true", "", http.StatusBadRequest)
	i.expectAPI(0, deleter, "DELETE /rooms/video:typo", "", http.StatusOK, `"found":false`)
	for args, want := range map[string]string{name: "--yes", "video:* --yes": "exact name", "video:typo --yes": "nothing is stored"} {
		err := room.Command().Run(i.Context(), append(strings.Fields("delete "+args), i.dev.shell(i.T).flags...), io.Discard, io.Discard)
		if err == nil || !strings.Contains(err.Error(), want) {
			i.Errorf("room delete %s: %v, want %q", args, err, want)
		}
	}
	i.expectAPI(0, reader, "GET /tracks/video:gone/comments", "", http.StatusOK, "no. ") // fills the cache

	i.expectAPI(0, deleter, request+"?reason=withdrawn", "", http.StatusOK, `"found":true`, `"messages":300`)
	i.expectAPI(0, deleter, request, "", http.StatusOK, `"found":true`, `"messages":0`)
	first := present()[0]
	if got := i.viewer("bob", name, client.JoinOptions{Recent: 50})(); len(got) != 1 || got[0].Text != "withdrawn" {
		i.Errorf("a new viewer gets %v", got)
	}
	for _, m := range i.viewer("cat", name, client.JoinOptions{Since: &client.Position{Epoch: first.Epoch, Seq: first.Seq}})() {
		if strings.Contains(m.Text, "no. ") {
			i.Fatalf("a viewer that resumes gets %v", m)
		}
	}
	for _, path := range []string{"/tracks/video:gone/comments", "/rooms/video:gone/messages", "/rooms/video:gone/export"} {
		await.True(i, path+" has no text", func() bool { return !served(path) })
	}

	i.post(0, i.shop, "/rooms/video:gone/messages", `{"text":"late","danmaku":{"at_ms":1}}`, "")
	if out := i.operate(room.Command(), "delete", name, "--yes"); out != "deleted video:gone with 1 message\n" {
		i.Errorf("room delete prints %q", out)
	}
	await.True(i, "both deletions are audited", func() bool {
		out := i.operate(room.Command(), "audit", "--room", name)
		return strings.Count(out, "delete_room") == 2 && strings.Contains(out, "cms") && strings.Contains(out, "withdrawn")
	})
}
