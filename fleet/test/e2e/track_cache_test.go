package e2e

import (
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"testing"

	"github.com/barrage-im/barrage/fleet/test/rig"
	"github.com/barrage-im/barrage/protocol/testkit/await"
	"github.com/barrage-im/barrage/protocol/testkit/need"
	"github.com/barrage-im/barrage/protocol/testkit/tempfile"
)

// TestTracksBehindACache puts nginx, as docs/reference/tracks.md configures it, between viewers and an edge.
func TestTracksBehindACache(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	d, cache := startDev(t), rig.FreeAddress(t)
	runNginx(t, strings.NewReplacer("listen 8000", "listen "+cache, "edge.example.com:8080", d.pages[0]).Replace(guideFile(t, "reference/tracks.md", "cache.conf")))
	awaitPort(t, cache)
	d.operator.Run(t, "room", "policy", "set", tempfile.Write(t, "policies.yaml", `policies: [{pattern: "video:*", track: public}, {pattern: "paid:*", track: "on"}]`))
	ann, err := rig.Fetch(t.Context(), "http://"+d.pages[0]+"/dev/token?user=ann")
	succeed(t, err)
	request := func(method, path, body string, header ...string) rig.Response {
		t.Helper()
		a, err := rig.Send(t.Context(), method, "http://"+cache+"/v1/tracks/"+path, body, header...)
		succeed(t, err)
		return a
	}
	comment := func(room, text string) bool {
		return strings.Contains(request(http.MethodPost, "dplayer/v3/", fmt.Sprintf(`{"token":%q,"id":%q,"time":1,"text":%q}`, ann, room, text)).Body, `"code":0`)
	}
	expect := func(what string, a rig.Response, status int, cached, text string) {
		t.Helper()
		if a.Status != status || a.Header.Get("X-Cache") != cached || !strings.Contains(a.Body, text) || a.Header.Get("Access-Control-Allow-Origin") != "*" {
			t.Errorf("%s: status %d with %v and %q; want %d, %s and %q", what, a.Status, a.Header, a.Body, status, cached, text)
		}
	}

	await.True(t, "the edge has the policies", func() bool { return comment("paid:1", "secret") })
	for range 2 {
		expect("a token in the address", request(http.MethodGet, "paid:1/comments?token="+ann, ""), http.StatusOK, "MISS", "secret")
		expect("a token in the header", request(http.MethodGet, "paid:1/comments", "", "Authorization", "Bearer "+ann), http.StatusOK, "MISS", "secret")
		expect("no token", request(http.MethodGet, "paid:1/comments", ""), http.StatusUnauthorized, "MISS", "token_invalid")
	}

	const room = "video:第1集+上"
	if !comment(room, "rude") {
		t.Fatal("the comment was refused")
	}
	segment := url.PathEscape(room) + "/comments"
	first := request(http.MethodGet, segment, "", "Origin", "https://one.example.com")
	expect("the first viewer", first, http.StatusOK, "MISS", "rude")
	expect("a viewer on another site", request(http.MethodGet, segment, "", "Origin", "https://two.example.com"), http.StatusOK, "HIT", "rude")
	expect("a reload", request(http.MethodGet, segment, "", "If-None-Match", first.Header.Get("Etag")), http.StatusNotModified, "HIT", "")
	expect("a client without gzip", request(http.MethodGet, segment, "", "Accept-Encoding", "identity"), http.StatusOK, "MISS", "rude")

	retracted, err := rig.Send(t.Context(), http.MethodPost, "http://"+d.pages[0]+"/v1/rooms/"+url.PathEscape(room)+"/moderation",
		`{"action":"retract","seq":1}`, "Authorization", "Bearer "+d.backEndToken(t))
	if err != nil || retracted.Status != http.StatusOK {
		t.Fatalf("%v: %+v", err, retracted)
	}
	await.True(t, "the cache drops the retracted comment", func() bool { return strings.Contains(request(http.MethodGet, segment, "").Body, `"total":0`) })
}
