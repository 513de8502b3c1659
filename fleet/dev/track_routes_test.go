package dev

import (
	"cmp"
	"compress/gzip"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"
	"github.com/prometheus/client_golang/prometheus"

	edgenode "github.com/barrage-im/barrage/edge-node"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/peer/pki"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/rpc/operator"
	"github.com/barrage-im/barrage/protocol/testkit/await"
	"github.com/barrage-im/barrage/protocol/token"
)

// A videoSite is a dev server with a second edge, which is configured as in production and shows its metrics.
type videoSite struct {
	testing.TB
	f       *federation
	edge    string // http://HOST:PORT
	metrics *prometheus.Registry
	client  *http.Client
}

const sitePage = "https://videos.example.com"

func startVideoSite(t testing.TB) videoSite {
	if testing.Short() {
		t.Skip("starts a cluster")
	}
	v := videoSite{TB: t, metrics: prometheus.NewRegistry(), client: &http.Client{Transport: &http.Transport{DisableCompression: true, MaxIdleConnsPerHost: 64}}}
	dev := Default()
	dev.Data, dev.HTTP, dev.TCP = t.TempDir(), "127.0.0.1:0", "127.0.0.1:0"
	ca, err := pki.NewCA(cluster, time.Now())
	v.must(err)
	v.f, err = start(t.Context(), dev, ca, slog.New(slog.DiscardHandler))
	v.must(err)
	t.Cleanup(func() { v.must(v.f.close()) })

	cfg := edgenode.Default()
	cfg.Name, cfg.Region, cfg.Core = "edge-videos", v.f.sites[0].region, []string{v.f.sites[0].address}
	cfg.Auth.Keys = []string{token.EdDSA + ":" + v.f.gate.publicKey()}
	cfg.Listen.HTTP, cfg.Listen.Origins, cfg.Proxy.Trusted = "127.0.0.1:0", []string{sitePage}, []string{"127.0.0.0/8"}
	cfg.Limits.ReadRate, cfg.Limits.ReadBurst = 1, 200
	secure, err := v.f.credentials(pki.Edge, cfg.Name)
	v.must(err)
	edge, err := edgenode.Start(t.Context(), cfg, edgenode.Options{Credentials: secure, Registry: v.metrics})
	v.must(err)
	t.Cleanup(edge.Close)
	t.Cleanup(v.client.CloseIdleConnections)
	at, err := url.Parse(edge.Endpoints()[0])
	v.must(err)
	v.edge = "http://" + at.Host
	await.Success(t, "the edge is ready", edge.Ready)
	v.setFilms(rpc.TrackPublic)
	return v
}

func (v videoSite) must(err error) {
	v.Helper()
	if err != nil {
		v.Fatal(err)
	}
}

// setFilms sets the policies, with this value of track for the rooms film:*.
func (v videoSite) setFilms(track string) {
	conn, err := operator.Options{Server: v.f.sites[0].address, TLS: v.f.operatorDir()}.Dial(io.Discard)
	v.must(err)
	defer conn.Close()
	core := rpc.NewOperatorClient(conn)
	now, err := core.GetPolicies(v.Context(), &rpc.StatusRequest{})
	v.must(err)
	res, err := core.SetPolicies(v.Context(), &rpc.PutPolicies{Expect: now.GetVersion(), Policies: []*rpc.Policy{
		{Pattern: "film:*", Track: track}, {Pattern: "paid:*", Track: rpc.TrackOn}, {Pattern: "slow", Track: rpc.TrackPublic, UserRate: 1, UserBurst: 1},
	}})
	v.must(cmp.Or(err, res.Err()))
	for _, edge := range []string{v.edge, "http://" + v.f.sites[0].http} {
		await.True(v, "the edge has the policies", func() bool {
			status := v.do(http.MethodGet, edge+"/v1/tracks/film:none/counts", "").StatusCode
			return status == map[string]int{rpc.TrackPublic: http.StatusOK, rpc.TrackOn: http.StatusUnauthorized}[track]
		})
	}
}

func (v videoSite) token(user, pattern string) string {
	raw, err := token.Sign(token.Claims{
		RegisteredClaims: jwt.RegisteredClaims{Subject: user, IssuedAt: jwt.NewNumericDate(time.Now().Add(-10 * time.Minute)), ExpiresAt: jwt.NewNumericDate(time.Now().Add(time.Hour))},
		Rooms:            []token.Grant{{Pattern: pattern, Role: protocol.RoleMember}},
	}, token.EdDSA, v.f.gate.key, "")
	v.must(err)
	return raw
}

type siteResponse struct {
	*http.Response
	body string
}

// do sends a request. header has names and values in turn.
func (v videoSite) do(method, address, body string, header ...string) siteResponse {
	v.Helper()
	r, err := http.NewRequestWithContext(v.Context(), method, address, strings.NewReader(body))
	v.must(err)
	for i := 0; i < len(header); i += 2 {
		r.Header.Set(header[i], header[i+1])
	}
	res, err := v.client.Do(r)
	v.must(err)
	defer res.Body.Close()
	text, err := io.ReadAll(res.Body)
	v.must(err)
	return siteResponse{res, string(text)}
}

func (v videoSite) get(path string, header ...string) siteResponse {
	v.Helper()
	return v.do(http.MethodGet, v.edge+"/v1/tracks/"+path, "", header...)
}

func (v videoSite) sendDPlayer(body string, header ...string) siteResponse {
	v.Helper()
	return v.do(http.MethodPost, v.edge+"/v1/tracks/dplayer/v3/", body, header...)
}

// backEnd calls the server API.
func (v videoSite) backEnd(path, body string) siteResponse {
	v.Helper()
	a := v.do(http.MethodPost, "http://"+v.f.sites[0].http+"/v1"+path, body, "Authorization", "Bearer "+v.f.serverToken)
	if a.StatusCode != http.StatusOK {
		v.Fatalf("%s: %s", path, a.body)
	}
	return a
}

// want checks the status, and that a page can read the response. Each part is in the body, or is a line of the header.
func (v videoSite) want(a siteResponse, status int, parts ...string) {
	v.Helper()
	var all strings.Builder
	v.must(a.Header.Write(&all))
	all.WriteString(a.body)
	for _, part := range append(parts, "Access-Control-Allow-Origin: *") {
		if a.StatusCode != status || !strings.Contains(all.String(), part) {
			v.Errorf("%.100s: want %d with %s, got %d:\n%.1500s", a.Request.URL, status, part, a.StatusCode, all.String())
			return
		}
	}
}

// coreReads returns how often the edge has needed core for its cache, with this result.
func (v videoSite) coreReads(result string) int {
	families, err := v.metrics.Gather()
	v.must(err)
	for _, family := range families {
		for _, m := range family.GetMetric() {
			if family.GetName() == "barrage_edge_track_reads_total" && m.GetLabel()[0].GetValue() == result {
				return int(m.GetCounter().GetValue())
			}
		}
	}
	v.Fatalf("no metric for %s", result)
	return 0
}

func TestTrackRoutes(t *testing.T) {
	site := startVideoSite(t)
	for _, test := range []struct {
		name string
		run  func(videoSite)
	}{
		{"formats", testTrackFormats},
		{"caching", testTrackCaching},
		{"other segments", testOtherSegmentsStayCached},
		{"own comments", testOwnComments},
		{"duration", testTrackDuration},
		{"bad requests", testBadTrackRequests},
		{"tokens", testTrackTokens},
		{"sending", testDPlayerSends},
		{"many viewers", testManyViewers},
		{"odd queries", testOddQueries},
		{"no longer public", testNoLongerPublic},
	} {
		t.Run(test.name, func(t *testing.T) {
			v := site
			v.TB = t
			test.run(v)
		})
	}
}

func testTrackFormats(v videoSite) {
	v.want(v.get("film:a+b/comments?to_ms=5"), 200, `{"room":"film:a+b","epoch":"","head":0,"from_ms":0,"to_ms":5,"total":0,"comments":[]}`)
	v.want(v.get("film:a+b/counts?step_ms=5"), 200, `"total":0,"counts":[]}`)
	v.want(v.get("dplayer/v3/?id=film:a+b&max=5"), 200, `{"code":0,"data":[]}`)
	if a := v.do(http.MethodGet, "http://"+v.f.sites[0].http+"/v1/rooms/film:a+b/messages", "", "Authorization", "Bearer "+v.f.serverToken); a.StatusCode != 404 {
		v.Errorf("reading has created the room: %s", a.body)
	}
	v.backEnd("/rooms/film:a+b/comments", `{"comments":[
		{"at_ms":25000,"text":"late","user":"bob","mode":"bottom","written_ms":1600000000000},
		{"at_ms":1500,"text":"<b>\"x\" & 'y'</b>","user":"ann@example.com","mode":"top","color":"#ff8000","size":36,"written_ms":1600000000000}]}`)
	v.want(v.get("film:a+b/comments?_=1"), 200, "Content-Type: application/json", `"head":2,`,
		`"total":2,"comments":[{"seq":2,"at_ms":1500,"text":"<b>\"x\" & 'y'</b>","author":"2fba8b47","mode":"top","color":"#ff8000","size":36},{"seq":1,`)
	v.want(v.get("film:a+b/comments?from_ms=1501&to_ms=25000"), 200, `"total":0,"comments":[]`)
	v.want(v.get("film:a+b/comments?from_ms=25000&to_ms=&max="), 200, `"total":1,"comments":[{"seq":1,"at_ms":25000,"text":"late","author":"df04afde","mode":"bottom"}]`)
	if a := v.get("film:a+b/comments?max=1"); strings.Count(a.body, `"seq"`) != 1 || !strings.Contains(a.body, `"total":2`) {
		v.Errorf("not thinned out: %s", a.body)
	}
	v.want(v.get("film:a+b/counts"), 200, `{"room":"film:a+b","from_ms":0,"step_ms":10000,"total":2,"counts":[1,0,1]}`)
	v.want(v.get("film:a+b/counts?step_ms=1"), 400, "raise step_ms")
	v.want(v.get("film:a+b/comments.xml"), 200, "text/xml", `<d p="1.500,5,36,16744448,1600000000,0,2fba8b47,2">&lt;b&gt;"x" &amp; 'y'&lt;/b&gt;</d>`)
	v.want(v.get("dplayer/v3/?id=film:a+b"), 200,
		`{"code":0,"data":[[1.5,1,16744448,"2fba8b47","&lt;b&gt;&#34;x&#34; &amp; &#39;y&#39;&lt;/b&gt;"],[25,2,16777215,"df04afde","late"]]}`)
}

func testTrackCaching(v videoSite) {
	v.backEnd("/rooms/film:cached/comments", `{"comments":[{"at_ms":1,"text":"regretted","user":"ann"}]}`)
	plain, zipped := v.get("film:cached/comments"), v.get("film:cached/comments", "Accept-Encoding", "br, gzip")
	v.want(plain, 200, "regretted")
	v.want(zipped, 200, "Content-Encoding: gzip", "Vary: Accept-Encoding", "Cache-Control: public, max-age=0, s-maxage=30, must-revalidate")
	r, err := gzip.NewReader(strings.NewReader(zipped.body))
	v.must(err)
	if text, err := io.ReadAll(r); err != nil || string(text) != plain.body {
		v.Errorf("unzipped: %q, %v", text, err)
	}
	tag := zipped.Header.Get("ETag")
	v.want(v.get("film:cached/comments", "If-None-Match", `"other", `+tag), 304, "Etag: "+tag, "s-maxage")
	v.want(v.do(http.MethodGet, "http://"+v.f.sites[0].http+"/v1/tracks/film:cached/comments", "", "If-None-Match", tag), 304) // another edge
	v.backEnd("/rooms/film:cached/moderation", `{"action":"retract","seq":1}`)
	await.True(v, "the answer changes", func() bool { return v.get("film:cached/comments", "If-None-Match", tag).StatusCode != 304 })
	v.want(v.get("film:cached/comments"), 200, `"head":2,`, `"comments":[]`)
}

func testOtherSegmentsStayCached(v videoSite) {
	const segment = "film:parts/comments?to_ms=120000"
	v.backEnd("/rooms/film:parts/comments", `{"comments":[{"at_ms":1,"text":"early","user":"ann"}]}`)
	v.want(v.get(segment), 200, `"head":1,`)
	before := v.coreReads("read")
	v.backEnd("/rooms/film:parts/comments", `{"comments":[{"at_ms":120000,"text":"late","user":"ann"}]}`)
	await.True(v, "the head advances", func() bool { return strings.Contains(v.get(segment).body, `"head":2,`) })
	if v.coreReads("read") != before {
		v.Error("the unchanged segment was read again")
	}
	v.want(v.do(http.MethodGet, "http://"+v.f.sites[0].http+"/v1/tracks/"+segment, "", "If-None-Match", v.get(segment).Header.Get("ETag")), 304) // another edge
}

func testOwnComments(v videoSite) {
	v.want(v.sendDPlayer(fmt.Sprintf(`{"token":%q,"id":"film:own","time":1,"text":"mine"}`, v.token("dan", "*"))), 200, `"code":0`)
	v.want(v.get("film:own/own?token="+v.token("dan", "*")), 200, "mine", "Cache-Control: no-store")
	v.want(v.get("film:own/own?token="+v.token("eve", "*")), 200, `"comments":[]`)
	v.want(v.get("film:own/own?token="+v.token("dan", "paid:*")), 403)
	v.want(v.get("film:own/own"), 401, "needs a token")
}

func testTrackDuration(v videoSite) {
	v.backEnd("/rooms/film:short/comments", `{"comments":[{"at_ms":1,"text":"a","user":"ann"},{"at_ms":5000,"text":"b","user":"ann"},{"at_ms":169200000,"text":"far","user":"ann"}]}`)
	v.want(v.get("film:short/counts"), 200, `"total":3,"counts":[2],"beyond":1}`)
	set := func(value, want string) {
		a := v.do(http.MethodPatch, "http://"+v.f.sites[0].http+"/v1/rooms/film:short/settings", `{"duration_ms":`+value+`}`, "Authorization", "Bearer "+v.f.serverToken)
		if !strings.Contains(a.body, want) {
			v.Fatalf("duration_ms %s: %s", value, a.body)
		}
	}
	late := fmt.Sprintf(`{"token":%q,"id":"film:short","time":6,"text":"late"}`, v.token("dan", "*"))
	set("172800001", "at most")
	set("5000", `"duration_ms":5000`)
	v.want(v.sendDPlayer(late), 200, "the video ends at 5000")
	await.True(v, "the far comment is hidden", func() bool { return strings.Contains(v.get("film:short/counts").body, `"total":2,"counts":[2]}`) })
	set("null", `"version"`)
	v.want(v.sendDPlayer(late), 200, `"code":0`)
	v.want(v.get("dplayer/v3/?id=film:short"), 200, "far", "late")
}

func testBadTrackRequests(v videoSite) {
	for path, message := range map[string]string{
		"lobby/comments": "set track to on or public", "a%20b/comments": "a room name", "film:x/comments?from=1": "use from_ms, to_ms, max or token",
		"film:x/comments?max=0": "from 1 to 10000", "film:x/comments.xml?max=10001": "from 1 to 10000", "film:x/comments?from_ms=1.5": "whole number",
		"film:x/comments?from_ms=7&to_ms=7": "must be above from_ms", "film:x/comments?max=1&max=2": "more than once", "film:x/counts?step_ms=0": "step_ms is",
		"film:x/counts?max=1": "unknown parameter", "film:x/comments?max=%": "not URL-encoded",
	} {
		v.want(v.get(path), 400, message, `"hint":`, "Cache-Control: no-store")
	}
	v.want(v.get("film:x"), 404, "ROOM/comments")
	v.want(v.get("dplayerv3/?id=film:x"), 404, "danmaku.api must end with")
	v.want(v.do(http.MethodDelete, v.edge+"/v1/tracks/film:x/comments", ""), 405, "Allow: GET")
	v.want(v.get("dplayer/v3/"), 200, `"code":1`, "danmaku.id", "no-store")
	v.want(v.get("dplayer/v3/?id=lobby"), 200, `"code":1`, "not a track")
	v.want(v.get("dplayer/v3/?id=film:x&max=%3Cb%3E"), 200, `"code":1`, "‹b›")
	if a := v.do(http.MethodPost, v.edge+"/v1/tracks/film:x/comments", "{}"); a.StatusCode != 400 {
		v.Errorf("a body on another path: %d %s", a.StatusCode, a.body)
	}
}

func testTrackTokens(v videoSite) {
	v.backEnd("/rooms/paid:1/comments", `{"comments":[{"at_ms":1,"text":"secret","user":"ann"}]}`)
	ann, bob := v.token("ann", "paid:*"), v.token("bob", "paid:*")
	v.want(v.do(http.MethodOptions, v.edge+"/v1/tracks/paid:1/comments", "", "Origin", sitePage), 204, "Allow-Headers: Authorization, Content-Type", "GET, POST")
	v.want(v.get("paid:1/comments", "Authorization", "Bearer "+ann, "Origin", sitePage), 200, "secret", "Cache-Control: private, no-cache")
	cached := v.get("paid:1/comments?token=" + bob)
	v.want(cached, 200, "secret")
	v.want(v.get("dplayer/v3/?id=paid:1&token="+bob), 200, "secret", "private")
	for _, route := range []string{"comments", "comments.xml", "counts"} {
		v.want(v.get("paid:1/"+route, "If-None-Match", "*"), 401, "not public")
	}
	v.want(v.get("dplayer/v3/?id=paid:1"), 200, `"code":1`, "not public")
	v.want(v.get("paid:1/comments?token=anonymous:ann"), 401, "token_invalid")
	v.want(v.get("paid:1/comments?token="+v.f.serverToken), 401, "only for the server API")
	v.want(v.get("paid:1/comments?token="+v.token("eve", "film:*")), 403, "does not allow history")
	v.want(v.get("paid:1/comments?token="+ann, "Origin", "https://other.example.com"), 403, "listen.origins")
	v.want(v.get("film:x/comments", "Origin", "https://other.example.com"), 200)

	v.backEnd("/rooms/paid:1/moderation", `{"action":"ban","user":"bob"}`)
	v.want(v.get("paid:1/comments?token="+bob, "If-None-Match", cached.Header.Get("ETag")), 403, `"banned"`)
	v.want(v.get("paid:1/comments?token="+ann), 200, "secret")
	v.backEnd("/users/ann/disconnect", `{"revoke":true}`)
	await.True(v, "the token is revoked", func() bool { return v.get("paid:1/comments?token="+ann).StatusCode == 401 })
}

func testDPlayerSends(v videoSite) {
	bob := v.token("bob", "*")
	comment := func(change ...any) string {
		c := map[string]any{"token": bob, "id": "film:sent", "author": "mallory", "time": 12.3456, "text": "hello", "color": 255, "type": 2}
		for i := 0; i < len(change); i += 2 {
			c[fmt.Sprint(change[i])] = change[i+1]
		}
		body, err := json.Marshal(c)
		v.must(err)
		return string(body)
	}
	for range 2 { // a repeated request stores nothing
		v.want(v.sendDPlayer(comment(), "Origin", sitePage), 200, `{"code":0,"data":{"seq":1}}`)
	}
	for body, message := range map[string]string{
		comment("token", nil): "needs a token", comment("token", "x"): "token_invalid", comment("token", v.token("eve", "other")): "forbidden",
		comment("id", 17): "not a track", comment("id", nil): "danmaku.id", comment("time", nil): "time must be", comment("time", -1): "time must be",
		comment("time", 1e12): "time must be", comment("type", 3): "type is 3", comment("color", 1<<24): "color is", comment("color", "red"): "malformed",
		comment("text", ""): "must have a text", comment("text", strings.Repeat("x", 1001)): "too_large", comment("text", strings.Repeat("x", 40_000)): "too_large",
		"": "malformed", "{": "malformed",
	} {
		v.want(v.sendDPlayer(body), 200, `"code":1`, message)
	}
	v.want(v.sendDPlayer(comment(), "Origin", "https://other.example.com"), 200, `"code":1`, "listen.origins")
	v.backEnd("/rooms/film:sent/moderation", `{"action":"mute","user":"bob"}`)
	v.want(v.sendDPlayer(comment("time", 13)), 200, `"code":1`, "muted")
	v.want(v.get("film:sent/comments"), 200, `"comments":[{"seq":1,"at_ms":12346,"text":"hello","author":"64b6409c","mode":"bottom","color":"#0000ff"}]`)

	v.want(v.sendDPlayer(comment("id", "slow")), 200, `"code":0`)
	position := 20
	await.True(v, "the user's rate applies", func() bool {
		position++
		return strings.Contains(v.sendDPlayer(comment("id", "slow", "time", position)).body, "rate_limited")
	})
	v.want(v.do(http.MethodPost, "http://"+v.f.sites[0].http+"/v1/tracks/dplayer/v3/", comment("token", "anonymous:Ann")), 200, `"code":0`)
}

func testManyViewers(v videoSite) {
	v.backEnd("/rooms/film:hit/comments", `{"comments":[{"at_ms":1,"text":"first","user":"ann"}]}`)
	before := v.coreReads("read")
	var viewers sync.WaitGroup
	for range 50 {
		viewers.Go(func() {
			for i := 0; i < 200 && !v.Failed(); i++ {
				v.want(v.get("film:hit/comments?to_ms=360000", "X-Forwarded-For", "192.0.2.1", "Accept-Encoding", "gzip"), 200)
			}
		})
	}
	viewers.Wait()
	if v.coreReads("read") != before+1 {
		v.Errorf("core was read %d times for 10,000 viewers", v.coreReads("read")-before)
	}
}

func testOddQueries(v videoSite) {
	var a siteResponse
	for i := 0; i < 1000 && (i == 0 || a.StatusCode == 200); i++ {
		a = v.get(fmt.Sprintf("film:odd/comments?from_ms=%d", i), "X-Forwarded-For", "192.0.2.2")
	}
	v.want(a, 429, "Retry-After: 1", "rate_limited", "no-store")
	v.want(v.get("film:odd/comments?from_ms=0", "X-Forwarded-For", "192.0.2.2"), 200)
	v.want(v.get("film:odd/comments?from_ms=5000", "X-Forwarded-For", "192.0.2.3"), 200)
}

func testNoLongerPublic(v videoSite) {
	v.want(v.get("film:hit/comments"), 200)
	v.setFilms(rpc.TrackOn)
	v.want(v.get("film:hit/comments"), 401)
	v.want(v.get("film:hit/comments?token="+v.token("cy", "*")), 200, "private")
}
