package export_test

import (
	"context"
	"encoding/csv"
	"errors"
	"io"
	"net"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/httpapi/export"
	"github.com/barrage-im/barrage/protocol/wire"
)

const noon = 1_800_000_000_000

// A room has a message in each millisecond from noon on, and responds in pages of two.
type room struct {
	messages []*wire.Message
	trimmed  uint64
	fault    func() error // before each page but the first
}

func roomOf(texts ...string) *room {
	r := &room{}
	for _, text := range texts {
		r.add(&wire.Message{Text: text})
	}
	return r
}

func (r *room) add(m *wire.Message) {
	m.Seq, m.Sender, m.TimeMs = uint64(len(r.messages)+1), "ann", noon+int64(len(r.messages))
	r.messages = append(r.messages, m)
}

func (r *room) read(_ context.Context, h *wire.History) (*wire.Messages, error) {
	head := uint64(len(r.messages))
	page, from := &wire.Messages{Epoch: "7", First: r.trimmed + 1, Head: head}, max(h.GetFrom(), r.trimmed+1)
	if h.GetTimeMs() != 0 {
		from = min(max(from, max(h.GetTimeMs(), noon)-noon+1), head+1)
		page.TimeSeq = from
	}
	if h.GetFrom() != 0 && h.GetEpoch() != "7" {
		return nil, protocol.Errorf(protocol.BadArgument, "the epoch is missing")
	}
	if h.GetFrom() != 0 && r.fault != nil {
		if err := r.fault(); err != nil {
			return nil, err
		}
	}
	page.Messages, page.More = r.messages[from-1:min(from+1, head)], from+1 < head
	return page, nil
}

func (r *room) export(t *testing.T, q export.Query) (e *export.Export, rows [][]string, err error) {
	t.Helper()
	q.Room, q.Format = "lobby", export.CSV
	if e, err = export.Open(t.Context(), r.read, q); err != nil {
		t.Fatal(err)
	}
	var out strings.Builder
	err = e.Write(t.Context(), &out)
	text, marked := strings.CutPrefix(out.String(), "\ufeff")
	rows, broken := csv.NewReader(strings.NewReader(text)).ReadAll()
	if broken != nil || !marked {
		t.Fatalf("%v: %q", broken, &out)
	}
	return e, rows[1:], err
}

func column(rows [][]string, i int) (cells string) {
	for _, row := range rows {
		cells += row[i]
	}
	return cells
}

func TestSpanMatchesMemberView(t *testing.T) {
	r := roomOf("a", "b", "c", "d")
	for _, m := range []*wire.Message{{Gone: "retracted"}, {Text: "x", Shadow: true}, {Text: "x", Retracts: 5}, {Text: "x", Purge: "eve"}, {Text: "e"}} {
		r.add(m)
	}
	r.trimmed = 1
	for _, c := range []struct {
		from, to, missing uint64
		want              string
	}{
		{0, 0, 2, "2349"}, {noon - 5, noon + 3, 2, "23"}, {noon + 2, noon + 8, 0, "34"}, {noon + 100, 0, 0, ""}, {0, noon, 2, ""},
	} {
		e, rows, err := r.export(t, export.Query{FromMS: c.from, ToMS: c.to})
		if got := column(rows, 0); err != nil || got != c.want || e.MissingBefore != c.missing {
			t.Errorf("%+v: got %q, missing before %d, %v", c, got, e.MissingBefore, err)
		}
	}
	r.fault = func() error { r.add(&wire.Message{}); r.add(&wire.Message{}); r.add(&wire.Message{}); return nil }
	if _, rows, err := r.export(t, export.Query{}); err != nil || column(rows, 5) != "bcde" || len(rows) != 4 {
		t.Errorf("a room that grows faster than it is read: %v, %v", rows, err)
	}
}

func TestCSVEndsWithReplyTo(t *testing.T) {
	r := roomOf("question")
	r.add(&wire.Message{Text: "answer", ReplyTo: 1})
	r.add(&wire.Message{Text: "comment", ReplyTo: 2, Danmaku: &wire.Danmaku{AtMs: 1500}})

	_, rows, err := r.export(t, export.Query{})
	if err != nil {
		t.Fatal(err)
	}

	// Scripts read columns by position, so reply_to follows the 15 released ones.
	for i, want := range []string{"", "1", "2"} {
		if got := rows[i][15:]; !slices.Equal(got, []string{want}) {
			t.Errorf("message %d ends with the cells %q, want %q", i+1, got, want)
		}
	}
}

func TestExportSurvivesReplicaLag(t *testing.T) {
	r, calls := roomOf("a", "b", "c", "d", "e"), 0
	read := func(ctx context.Context, h *wire.History) (*wire.Messages, error) {
		calls++
		if calls == 2 {
			return &wire.Messages{Epoch: "7", First: 1, Head: 3, Messages: r.messages[2:3]}, nil
		}
		return r.read(ctx, h)
	}
	e, err := export.Open(t.Context(), read, export.Query{Room: "lobby"})
	if err != nil {
		t.Fatal(err)
	}
	var out strings.Builder
	if err := e.Write(t.Context(), &out); err != nil || strings.Count(out.String(), "\n") != 5 {
		t.Errorf("got %v and %s", err, &out)
	}
}

func TestTextStaysTextInASpreadsheet(t *testing.T) {
	for text, want := range map[string]string{
		"=1+1": "'=1+1", "+1": "'+1", "-1": "'-1", "@bob": "'@bob", "\tx": "'\tx", "\rx": "'\rx", "＝1": "'＝1", " \u3000\u200b＠x": "' \u3000\u200b＠x",
		`a;=1+1;"=2`: `a;'=1+1;'"=2`, "a\n-SUM(1)": "a\n'-SUM(1)",
		`你好, "x" ;-)`: `你好, "x" ;-)`, "list\n- one\n@bob": "list\n- one\n@bob", " ": " ",
	} {
		if _, rows, _ := roomOf(text).export(t, export.Query{}); rows[0][5] != want {
			t.Errorf("%q became %q, want %q", text, rows[0][5], want)
		}
	}
}

func TestBadQueries(t *testing.T) {
	for want, q := range map[string]export.Query{
		"not seconds": {Room: "a", FromMS: noon / 1000}, "end after": {Room: "a", FromMS: noon, ToMS: noon}, "9999": {Room: "a", ToMS: 1 << 63},
		"jsonl or csv": {Room: "a", Format: "pdf"}, "withheld": {Room: "mod:a"}, "room name": {Room: "a b"},
	} {
		if err := q.Check(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%+v: got %v, want %s", q, err, want)
		}
	}
}

// pipes is a listener in memory.
type pipes chan net.Conn

func (p pipes) Accept() (net.Conn, error) {
	if c, open := <-p; open {
		return c, nil
	}
	return nil, net.ErrClosed
}
func (p pipes) Close() error   { close(p); return nil }
func (p pipes) Addr() net.Addr { return &net.TCPAddr{} }

// serve runs a server with short timeouts, and returns a function that requests the room's export.
func serve(t *testing.T, r *room) func() *http.Response {
	var downloads export.Downloads
	server := &http.Server{ReadTimeout: time.Second, WriteTimeout: time.Second, Handler: http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		d, err := downloads.Open(req.Context(), "ann", r.read, export.Query{Room: "直播:1"})
		if err != nil {
			http.Error(w, err.Error(), http.StatusTooManyRequests)
			return
		}
		d.Send(w, req)
	})}
	listener := make(pipes)
	var serving sync.WaitGroup
	serving.Go(func() { _ = server.Serve(listener) })
	t.Cleanup(func() { _ = server.Close(); serving.Wait() })
	client := &http.Client{Transport: &http.Transport{DialContext: func(context.Context, string, string) (net.Conn, error) {
		here, there := net.Pipe()
		listener <- there
		return here, nil
	}}}
	return func() *http.Response {
		req, _ := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://memory/", nil)
		res, err := client.Do(req)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = res.Body.Close() })
		return res
	}
}

func TestTruncatedExportNeverLooksComplete(t *testing.T) {
	for want, fault := range map[string]error{
		"left the history": protocol.Errorf(protocol.Trimmed, "x"), "was dropped": protocol.Errorf(protocol.EpochChanged, "x"),
		"does not answer": errors.New("x"), "banned": protocol.Errorf(protocol.Banned, "x"),
	} {
		synctest.Test(t, func(t *testing.T) {
			r := roomOf("a", "b", "c")
			r.fault = func() error { return fault }
			body, err := io.ReadAll(serve(t, r)().Body) //nolint:bodyclose // serve does
			lines := strings.Split(strings.TrimSpace(string(body)), "\n")
			if err == nil || len(lines) != 3 || !strings.HasPrefix(lines[2], `{"error":"the export is incomplete: it ends after message 2`) || !strings.Contains(lines[2], want) {
				t.Errorf("%s: got %v and %s", want, err, body)
			}
			if _, rows, err := r.export(t, export.Query{}); err == nil || column(rows, 0) != "12error" {
				t.Errorf("%s: got %v and %v", want, err, rows)
			}
		})
	}
}

func TestExportOutlastsRateLimitsAndTimeouts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, calls := roomOf("a", "b", "c", "d", "<e>"), 0
		r.trimmed = 1
		r.fault = func() error {
			limited := &protocol.Error{Code: protocol.RateLimited, RetryAfter: 15_000}
			calls++
			return map[int]error{1: limited, 2: limited, 3: limited, 4: io.EOF}[calls]
		}
		res := serve(t, r)() //nolint:bodyclose // serve does
		body, err := io.ReadAll(res.Body)
		if last := `{"seq":5,"time_ms":` + strconv.Itoa(noon+4) + `,"sender":"ann","text":"<e>"}` + "\n"; err != nil || !strings.HasSuffix(string(body), last) {
			t.Errorf("got %v and %s", err, body)
		}
		if name := res.Header.Get("Content-Disposition"); name != `attachment; filename="messages-___1-from-message-2.jsonl"` || res.Header.Get(export.HeaderMissing) != "2" {
			t.Errorf("the headers are %v", res.Header)
		}
	})
}

func TestReadersThatStallAreLimitedAndDropped(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		long := strings.Repeat("x", 30_000)
		get := serve(t, roomOf(long, long, long)) //nolint:bodyclose // serve does
		running := 0
		for running < 100 && get().StatusCode == http.StatusOK { //nolint:bodyclose // serve does
			running++
		}
		time.Sleep(time.Minute)
		if status := get().StatusCode; running != 8 || status != http.StatusOK { //nolint:bodyclose // serve does
			t.Errorf("%d exports ran at once, and a later one gets status %d", running, status)
		}
	})
}
