package edgenode

import (
	"context"
	"encoding/base64"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/metadata"

	"github.com/barrage-im/barrage/protocol/ops/trace"
	"github.com/barrage-im/barrage/protocol/ops/trace/tracetest"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/testkit/tempfile"
	"github.com/barrage-im/barrage/protocol/token"
)

// watchedChecks starts an edge that traces a share of its messages. parents gets the traceparent of each request
// to its hook and its admission check.
func watchedChecks(t *testing.T, share float64) (e *Edge, sign func(string, time.Duration, ...token.Grant) string, parents chan string) {
	t.Helper()
	parents = make(chan string, 16)
	admission := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		parents <- r.Header.Get("Traceparent")
		w.Header().Set("Content-Type", "application/json")
		_, _ = io.WriteString(w, `{"allow":true}`)
	}))
	t.Cleanup(admission.Close)
	sign, trust := signer(t)
	core, e := checked(t, "closed", func(ctx context.Context, req *rpc.CheckRequest) (*rpc.CheckResponse, error) {
		parents <- strings.Join(metadata.ValueFromIncomingContext(ctx, "traceparent"), ",")
		return says(req.GetText())
	}, trust, func(c *Config) {
		c.Listen.API, c.Tracing.Share = "127.0.0.1:0", share
		c.Admission.Address, c.Admission.Deadline = admission.URL, 5*time.Second
		c.Admission.Secret = tempfile.Write(t, "file", []byte("whsec_"+base64.StdEncoding.EncodeToString(make([]byte, 32))))
	})
	setPolicy(t, core, e, func(p *rpc.Policy) { p.Hook, p.Admission, p.MessageBytes = "closed", "closed", 10 })
	return e, sign, parents
}

func TestTracePropagatesWhileTracingIsOff(t *testing.T) {
	const theirs = "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-"
	e, sign, parents := watchedChecks(t, 0)
	for _, c := range []struct{ user, verb, given, want string }{
		{"ann", token.Trace, theirs + "01", theirs + "01"},
		{"bob", token.Trace, theirs + "00", theirs + "00"},
		{"eve", token.Publish, theirs + "01", ""},
	} {
		b := &backend{t, e, sign(c.user, time.Hour, token.Grant{Pattern: "*", Verbs: []string{token.Publish, c.verb}})}
		b.call(http.MethodPost, "/v1/rooms/lobby/messages", `{"text":"pass"}`, "Traceparent", c.given)
		if len(parents) < 2 {
			t.Errorf("%s: the checks got %d requests, want one for admission and one for the hook", c.user, len(parents))
		}
		for range len(parents) {
			if got := <-parents; got != c.want {
				t.Errorf("%s: a check got the parent %q, want %q", c.user, got, c.want)
			}
		}
	}
}

// Each message of a batch is a child of the caller's span, also one that the edge refuses. The checks get the message's.
func TestTracePropagatesThroughBatch(t *testing.T) {
	const id, span = "4bf92f3577b34da6a3ce929d0e0e4736", "00f067aa0ba902b7"
	collector := tracetest.New(t)
	t.Setenv("OTEL_EXPORTER_OTLP_ENDPOINT", collector.HTTP)
	t.Setenv("OTEL_BSP_SCHEDULE_DELAY", "10")
	e, sign, parents := watchedChecks(t, 1e-12)
	b := &backend{t, e, sign("ann", time.Hour, token.Grant{Pattern: "*", Verbs: []string{token.Publish, token.Trace}})}
	b.call(http.MethodPost, "/v1/messages", `{"messages":[{"room":"lobby","text":"pass"},{"room":"lobby","text":"block"},{"room":"lobby","text":"this is too long"}]}`,
		"Traceparent", "00-"+id+"-"+span+"-01")

	var outcomes, own []string
	for _, p := range collector.Wait(t, waitTimeout, "the spans arrive", func(parts []trace.Part) bool { return len(parts) >= 3 }) {
		if p.Trace != id || p.Parent != span {
			t.Errorf("not a child of the caller: %+v", p)
		}
		outcomes, own = append(outcomes, p.Error), append(own, "00-"+id+"-"+p.Span+"-01")
	}
	slices.Sort(outcomes)
	if !slices.Equal(outcomes, []string{"", "blocked", "too_large"}) {
		t.Errorf("the spans end with %q", outcomes)
	}
	if len(parents) < 3 {
		t.Errorf("the checks got %d requests, want one for admission and two for the hook", len(parents))
	}
	for range len(parents) {
		if parent := <-parents; !slices.Contains(own, parent) {
			t.Errorf("a check got the parent %q, want one of %q", parent, own)
		}
	}
}
