package webhook

import (
	"bytes"
	"cmp"
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"time"

	"github.com/barrage-im/barrage/federation/cmd/adminapi"
	"github.com/barrage-im/barrage/federation/service"
	"github.com/barrage-im/barrage/protocol/httpapi/signature"
	"github.com/barrage-im/barrage/protocol/ops"
	"github.com/barrage-im/barrage/protocol/ops/cli"
	"github.com/barrage-im/barrage/protocol/ops/human"
	"github.com/barrage-im/barrage/protocol/peer/httpserver"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/rpc/operator"
)

const (
	// defaultListen is the address for a webhook whose URL leads elsewhere, such as to a tunnel.
	defaultListen = "127.0.0.1:9000"

	// maxSeenIDs is how many ids of events are kept, to recognise an event that comes again.
	maxSeenIDs    = 10_000
	headerTimeout = 5 * time.Second
	closeTimeout  = time.Second
)

func listen(ctx context.Context, c *cli.Call, o *listenOptions) error {
	name := c.Arg(0)
	switch {
	case o.Key == "" && name == "":
		return ops.Usagef("name the webhook, or pass its key with --key")
	case o.Key != "":
		c.Ignoref([]string{"api", "token-file", "tls", "timeout", "context"}, "together with --key")
		if name != "" {
			c.Warnf("NAME has no effect together with --key")
		}
	}

	if o.Key == "" {
		err := connect(ctx, c, o.Options, func(ctx context.Context, c *call) error {
			var h service.Webhook
			err := c.do(ctx, http.MethodGet, path(name), nil, &h)
			o.Key = h.PublicKey
			o.Listen = cmp.Or(o.Listen, loopbackAddress(h.URL))
			return err
		})
		if adminapi.IsNotFound(err) {
			return ops.Usagef("%w. To add it, run: barrage webhook set %s http://%s/", err, name, cmp.Or(o.Listen, defaultListen))
		}
		if err != nil {
			return err
		}
	}

	key, err := signature.ParseKey(o.Key)
	if err != nil {
		return ops.Usagef("--key: %w", err)
	}

	ln, err := new(net.ListenConfig).Listen(ctx, "tcp", cmp.Or(o.Listen, defaultListen))
	if err != nil {
		return ops.Usagef("--listen: %w", err)
	}

	r := &receiver{key: key, json: c.JSON, stdout: c.Out, notes: c.Out, seen: map[string]bool{}}
	if c.JSON {
		r.notes = c.Err
	}
	fmt.Fprintf(r.notes, "listening for events at http://%s/; press Ctrl-C to stop\n", ln.Addr())
	return serve(ctx, ln, r)
}

// loopbackAddress returns the host and port of a URL such as http://localhost:3000/hook. It returns "" unless the URL is
// plain HTTP to this machine, with a port.
func loopbackAddress(webhookURL string) string {
	u, err := url.Parse(webhookURL)
	if err != nil || u.Scheme != "http" || u.Port() == "" {
		return ""
	}
	if u.Hostname() != "localhost" && !net.ParseIP(u.Hostname()).IsLoopback() {
		return ""
	}
	return u.Host
}

func serve(ctx context.Context, ln net.Listener, r *receiver) error {
	server := httpserver.New(r, httpserver.Options{FaultLevel: slog.LevelWarn, ReadHeaderTimeout: headerTimeout})
	done := make(chan struct{})
	stop := context.AfterFunc(ctx, func() {
		defer close(done)
		shutdownCtx, cancel := context.WithTimeout(context.WithoutCancel(ctx), closeTimeout)
		defer cancel()
		if server.Shutdown(shutdownCtx) != nil {
			_ = server.Close()
		}
	})

	err := server.Serve(ln)
	if !stop() {
		<-done
	}
	if errors.Is(err, http.ErrServerClosed) {
		return nil
	}
	return err
}

// A receiver prints the events that are posted to it.
type receiver struct {
	// Set by listen, never changed.
	key  signature.Key
	json bool

	mu     sync.Mutex // guards the fields below
	stdout io.Writer
	notes  io.Writer       // for lines that are not events
	seen   map[string]bool // ids of events
}

func (r *receiver) ServeHTTP(w http.ResponseWriter, req *http.Request) {
	body, err := io.ReadAll(http.MaxBytesReader(w, req.Body, rpc.MaxBodyBytes))
	if err == nil {
		err = r.key.Verify(req.Header, body, time.Now())
	}
	var payload struct {
		Data struct{ Events []json.RawMessage }
	}
	if err == nil {
		err = json.Unmarshal(body, &payload)
	}

	r.mu.Lock()
	defer r.mu.Unlock()
	if err != nil {
		fmt.Fprintf(r.notes, "refused a request: %s\n", operator.Printable(err.Error()))
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	for _, e := range payload.Data.Events {
		if err := r.print(e); err != nil {
			http.Error(w, "the event cannot be printed", http.StatusInternalServerError) // the sender will repeat it
			return
		}
	}
}

// print writes one event as a line. The caller holds mu.
func (r *receiver) print(raw json.RawMessage) error {
	if r.json {
		_, err := fmt.Fprintf(r.stdout, "%s\n", raw)
		return err
	}

	var event map[string]any
	decoder := json.NewDecoder(bytes.NewReader(raw))
	decoder.UseNumber() // 12345678 would become 1.2345678e+07
	if err := decoder.Decode(&event); err != nil {
		return err
	}
	text := func(key string) string {
		if s, ok := event[key].(string); ok {
			return operator.Printable(s)
		}
		return ""
	}

	at, _ := time.Parse(time.RFC3339, text("time")) // an event without a time shows the year 1
	line := []string{human.Time(at), fmt.Sprintf("%-17s", text("type")), text("room")}
	for _, key := range []string{
		"seq", "first", "last", "event_id", "event_type", "user", "members", "region", "state", "previous",
		"action", "until", "item", "source", "rule", "match", "fields", "version", "by", "reason",
	} {
		if v, has := event[key]; has {
			line = append(line, key+"="+operator.Printable(fmt.Sprint(v)))
		}
	}
	line = append(line, describeProfile(event)...)
	if m, ok := event["message"].(map[string]any); ok {
		line = append(line, describeMessage(m)...)
	}

	id := text("id")
	if r.seen[id] {
		line = append(line, "(again)")
	}
	if len(r.seen) >= maxSeenIDs {
		clear(r.seen)
	}
	r.seen[id] = true

	_, err := fmt.Fprintln(r.stdout, strings.Join(line, "  "))
	return err
}

// describeMessage returns the parts of a line for a message: what it has besides its text, and
// then the text, if there is one.
func describeMessage(m map[string]any) (parts []string) {
	for _, key := range []string{"kind", "moderator", "back_end", "reserved", "gone"} {
		if v, has := m[key]; has {
			parts = append(parts, key+"="+operator.Printable(fmt.Sprint(v)))
		}
	}
	parts = append(parts, describeProfile(m)...)
	if data, ok := m["data"].(string); ok {
		parts = append(parts, "data="+human.Size(base64.RawStdEncoding.DecodedLen(len(strings.TrimRight(data, "=")))))
	}
	if text, ok := m["text"].(string); ok {
		parts = append(parts, operator.Printable(text))
	}
	return parts
}

// describeProfile returns the parts of a line for the profile of an event or a message.
func describeProfile(owner map[string]any) (parts []string) {
	profile, _ := owner["profile"].(map[string]any)
	for _, key := range []string{"badges", "color", "avatar"} {
		if v, has := profile[key]; has {
			parts = append(parts, key+"="+operator.Printable(fmt.Sprint(v)))
		}
	}
	return parts
}
