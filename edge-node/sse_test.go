package edgenode

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// An event as a browser's EventSource reads it.
type event struct{ id, name, data string }

// A reader is a response to a request for events.
type reader struct {
	status int
	kind   string // Content-Type
	next   func() event
	rest   func() (string, error) // of a refusal
}

// events requests a room of an edge; header has pairs.
func events(t *testing.T, e *Edge, path string, header ...string) reader {
	t.Helper()
	url := "http" + strings.TrimSuffix(strings.TrimPrefix(e.Endpoints()[0], "ws"), "/v1/ws") + path
	ctx, cancel := context.WithTimeout(t.Context(), 3*waitTimeout)
	t.Cleanup(cancel)
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		t.Fatal(err)
	}
	for i := 0; i+1 < len(header); i += 2 {
		r.Header.Set(header[i], header[i+1])
	}
	response, err := http.DefaultClient.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = response.Body.Close() })
	lines := bufio.NewScanner(response.Body)
	lines.Buffer(nil, 1<<20)
	last := "" // id of the event before, which applies until there is another
	rest := func() (string, error) {
		b, err := io.ReadAll(response.Body)
		return string(b), err
	}
	return reader{response.StatusCode, response.Header.Get("Content-Type"), func() event {
		t.Helper()
		now := event{id: last}
		for lines.Scan() {
			field, value, _ := strings.Cut(lines.Text(), ": ")
			switch field {
			case "id":
				now.id, last = value, value
			case "event":
				now.name = value
			case "data":
				now.data = value
			case "":
				if now.data != "" {
					return now
				}
			case "retry":
				return event{last, "retry", value}
			}
		}
		return event{last, "end", fmt.Sprint(lines.Err())}
	}, rest}
}

// wanted reads events until one has this name, and checks what is in it.
func wanted(t *testing.T, next func() event, name, says string) event {
	t.Helper()
	for {
		e := next()
		if e.name != name && e.name != "end" {
			continue
		}
		if e.name != name || !strings.Contains(e.data, says) {
			t.Fatalf("got %+v, want %s with %s", e, name, says)
		}
		return e
	}
}

func TestSSEStreamsRoom(t *testing.T) {
	core := startCore(t)
	e := startEdge(t, core)
	core.Append("lobby", "one", "two\nlines", "three")
	r := events(t, e, "/v1/rooms/lobby/events?recent=2")
	if r.status != http.StatusOK || r.kind != "text/event-stream" {
		t.Fatalf("%d, %s", r.status, r.kind)
	}
	next := r.next
	joined := wanted(t, next, "joined", `"head":3`)
	second := wanted(t, next, "", `"text":"two\nlines"`)
	wanted(t, next, "", `"text":"three"`)
	core.Append("lobby", "four")
	fourth := wanted(t, next, "", `"seq":4`)
	if !strings.HasSuffix(joined.id, ".1") {
		t.Errorf("joined.id: got %q, want the suffix %q", joined.id, ".1")
	}
	if !strings.HasSuffix(second.id, ".2") {
		t.Errorf("second.id: got %q, want the suffix %q", second.id, ".2")
	}
	if !strings.HasSuffix(fourth.id, ".4") {
		t.Errorf("fourth.id: got %q, want the suffix %q", fourth.id, ".4")
	}

	// A browser sends the last id when it comes back, a script may put it into the URL.
	for _, again := range []func() event{
		events(t, e, "/v1/rooms/lobby/events", "Last-Event-ID", second.id).next,
		events(t, e, "/v1/rooms/lobby/events?after="+second.id).next,
		events(t, e, "/v1/rooms/lobby/events?lastEventId="+second.id).next,
	} {
		if j := wanted(t, again, "joined", `"recovered":true`); j.id != second.id {
			t.Errorf("the stream continues after %s, want %s", j.id, second.id)
		}
		wanted(t, again, "", `"text":"three"`)
		wanted(t, again, "", `"text":"four"`)
	}

	core.Moderate(&rpc.Moderate{Room: "lobby", Action: "retract", Seq: 4, Actor: "mod", Rank: uint32(rpc.Rank_MODERATOR)})
	wanted(t, next, "retract", `"retracts":4`)
}

func TestSSEReportsGaps(t *testing.T) {
	core := startCore(t)
	e := startEdge(t, core)
	core.Append("lobby", "1", "2")
	next := events(t, e, "/v1/rooms/lobby/events?after=zz.7").next // of a room that no longer exists
	if joined := wanted(t, next, "joined", `"head":2`); joined.id != "" {
		t.Errorf("the position moved to %s before the gap was named", joined.id)
	}
	gap := wanted(t, next, "gap", `"reason":"epoch"`)
	core.Append("lobby", "3")
	third := wanted(t, next, "", `"text":"3"`)
	epoch, _, _ := strings.Cut(third.id, ".")
	if gap.id != epoch+".2" {
		t.Errorf("after the gap the position is %s, and the next message is %s", gap.id, third.id)
	}
}

func TestSSEFirstEventFields(t *testing.T) {
	e := startEdge(t, startCore(t))
	first := wanted(t, events(t, e, "/v1/rooms/lobby/events?resent=5&_=1").next, "joined", `"ignored":["_","resent"]`)
	for _, field := range []string{"room", "epoch", "head", "first", "members", "survive", "state", "role", "rights"} {
		if !strings.Contains(first.data, `"`+field+`":`) {
			t.Errorf("no %s in %s", field, first.data)
		}
	}
}

func TestSSECookiesRequireNamedOrigin(t *testing.T) {
	const page = "https://www.example.com"
	for allowed, want := range map[string]string{page: "204 " + page + " true", "*": "204 " + page + " ", "https://example.org": "403  "} {
		e := startEdge(t, startCore(t), func(c *Config) { c.Listen.Origins = []string{allowed} })
		url := "http" + strings.TrimSuffix(strings.TrimPrefix(e.Endpoints()[0], "ws"), "/ws") + "/rooms/lobby/events"
		r, _ := http.NewRequestWithContext(t.Context(), http.MethodOptions, url, nil)
		r.Header.Set("Origin", page)
		response, err := http.DefaultClient.Do(r)
		if err != nil {
			t.Fatal(err)
		}
		_ = response.Body.Close()
		h := response.Header
		if got := fmt.Sprintf("%d %s %s", response.StatusCode, h.Get("Access-Control-Allow-Origin"), h.Get("Access-Control-Allow-Credentials")); got != want {
			t.Errorf("with %s allowed: got %q, want %q", allowed, got, want)
		}
	}
}

func TestSSEHeadersForProxiesAndBrowsers(t *testing.T) {
	const page = "https://www.example.com"
	e := startEdge(t, startCore(t), func(c *Config) { c.Listen.Origins = []string{page} })
	url := "http" + strings.TrimSuffix(strings.TrimPrefix(e.Endpoints()[0], "ws"), "/ws") + "/rooms/lobby/events"

	for _, c := range []struct{ method, header, want string }{
		{http.MethodGet, "X-Accel-Buffering", "no"},
		{http.MethodGet, "Access-Control-Allow-Origin", page},
		{http.MethodOptions, "Access-Control-Allow-Headers", "Authorization"},
		{http.MethodOptions, "Access-Control-Allow-Headers", "Last-Event-ID"},
	} {
		request, _ := http.NewRequestWithContext(t.Context(), c.method, url, nil)
		request.Header.Set("Origin", page)
		response, err := http.DefaultClient.Do(request)
		if err != nil {
			t.Fatal(err)
		}
		_ = response.Body.Close()

		if got := response.Header.Get(c.header); !strings.Contains(got, c.want) {
			t.Errorf("%s: %s is %q, want %q in it", c.method, c.header, got, c.want)
		}
	}
}

var refusalOfEvents = regexp.MustCompile(`^{"code":\d+,"name":"\w+","message":".+","hint":".+"}`)

func TestEventsThatAreRefused(t *testing.T) {
	e := startEdge(t, startCore(t))
	for _, c := range []struct {
		path   string
		header []string
		status int
		says   string
	}{
		{"/v1/rooms/no%20room/events", nil, 400, "bad_room"},
		{"/v1/rooms/lobby/events?recent=many", nil, 400, "use a number up to 200"},
		{"/v1/rooms/lobby/events?after=41", nil, 400, "use the id of an event"},
		{"/v1/rooms/lobby/events", []string{"Origin", "https://other.example"}, 403, "this origin may not connect"},
		{"/v1/rooms/lobby/events?token=x", nil, 401, "unauthenticated"},
		{"/v1/rooms/lobby/events", []string{"Authorization", "Bearer x"}, 401, "unauthenticated"},
	} {
		r := events(t, e, c.path, c.header...)
		if r.status != c.status {
			t.Errorf("%s %q: %d, want %d", c.path, c.header, r.status, c.status)
			continue
		}

		text, err := r.rest()
		if err != nil {
			t.Fatalf("%s: got %v, want no error", c.path, err)
		}
		if !strings.Contains(text, c.says) {
			t.Errorf("%s: text: got %q, want it to contain %q", c.path, text, c.says)
		}
		if !refusalOfEvents.MatchString(text) {
			t.Errorf("%s: got %q, want a match of %s", c.path, text, refusalOfEvents)
		}
	}
}

// A banned reader gets nothing more from the room, so the stream ends. A browser that comes back is refused.
func TestSSENotifiesAndClosesBannedReader(t *testing.T) {
	core := startCore(t)
	e := startEdge(t, core)
	token := "?token=anonymous:eve"
	next := events(t, e, "/v1/rooms/lobby/events"+token).next
	wanted(t, next, "joined", "lobby")
	core.Moderate(&rpc.Moderate{Room: "lobby", Action: protocol.Ban, User: "eve", Rank: uint32(rpc.Rank_MODERATOR), Reason: "spam"})
	if closed := wanted(t, next, "closed", fmt.Sprintf(`{"code":%d,"name":"banned","message":"spam"`, protocol.Banned)); !strings.Contains(closed.data, `"action":"ban","reason":"spam"`) {
		t.Errorf("the ban is not in %s", closed.data)
	}
	wanted(t, next, "end", "nil")
	if r := events(t, e, "/v1/rooms/lobby/events"+token); r.status != http.StatusForbidden {
		t.Errorf("a banned reader comes back and gets %d", r.status)
	}
}

// An edge that stops asks readers to come back, and a browser does so by itself.
func TestReadersOfEventsMoveWithADrain(t *testing.T) {
	core := startCore(t)
	e := startEdge(t, core)
	next := events(t, e, "/v1/rooms/lobby/events").next
	wanted(t, next, "joined", "lobby")
	drained := make(chan struct{})
	go func() { defer close(drained); e.Drain(t.Context()) }()
	wanted(t, next, "retry", "")
	wanted(t, next, "end", "nil")
	select {
	case <-drained:
	case <-time.After(waitTimeout):
		t.Error("the edge waits for a reader that has gone")
	}
}
