package trace

import (
	"bytes"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"
	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/barrage-im/barrage/protocol/testkit/await"
)

// twoRejected is an ExportTraceServiceResponse that rejects two spans.
const twoRejected = "\x0a\x0e\x08\x02\x12\x0aover quota"

// A moodyCollector gives its first request a special response, and accepts the others.
type moodyCollector struct {
	web  func(http.ResponseWriter)
	grpc func(*emptypb.Empty) error

	mu        sync.Mutex
	requested []time.Time
}

func (c *moodyCollector) first() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.requested = append(c.requested, time.Now())
	return len(c.requested) == 1
}

// start returns the variables that lead to the collector.
func (c *moodyCollector) start(t *testing.T) map[string]string {
	t.Helper()
	if c.web != nil {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", contentType)
			if c.first() {
				c.web(w)
			}
		}))
		t.Cleanup(server.Close)
		return map[string]string{"OTEL_EXPORTER_OTLP_ENDPOINT": server.URL}
	}
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	server := grpc.NewServer(grpc.UnknownServiceHandler(func(_ any, call grpc.ServerStream) error {
		var response emptypb.Empty
		err := call.RecvMsg(&emptypb.Empty{})
		if err == nil && c.first() {
			err = c.grpc(&response)
		}
		if err != nil {
			return err
		}
		return call.SendMsg(&response)
	}))
	go func() { _ = server.Serve(ln) }()
	t.Cleanup(server.Stop)
	return map[string]string{"OTEL_EXPORTER_OTLP_ENDPOINT": "http://" + ln.Addr().String(), "OTEL_EXPORTER_OTLP_PROTOCOL": "GRPC"}
}

func TestCollectorResponseIsHandled(t *testing.T) {
	const backoff = 2 * time.Second
	for name, c := range map[string]struct {
		web                    func(http.ResponseWriter)
		grpc                   func(*emptypb.Empty) error
		sent, rejected, failed float64
		backoffs               bool
		logged                 string
	}{
		"partial success": {web: func(w http.ResponseWriter) { _, _ = io.WriteString(w, twoRejected) }, sent: 1, rejected: 2, logged: "over quota"},
		"partial success over gRPC": {grpc: func(response *emptypb.Empty) error {
			return proto.Unmarshal([]byte(twoRejected), response)
		}, sent: 1, rejected: 2, logged: "over quota"},
		"a refusal": {web: func(w http.ResponseWriter) {
			body, _ := proto.Marshal(status.New(codes.PermissionDenied, "the key has expired").Proto())
			w.WriteHeader(http.StatusForbidden)
			_, _ = w.Write(body)
		}, failed: 3, logged: "the key has expired"},
		"a refusal of a proxy": {web: func(w http.ResponseWriter) { http.Error(w, "no route", http.StatusNotFound) }, failed: 3, logged: "no route"},
		"Retry-After": {web: func(w http.ResponseWriter) {
			w.Header().Set("Retry-After", "2")
			w.WriteHeader(http.StatusTooManyRequests)
		}, sent: 3, backoffs: true},
		"RetryInfo": {grpc: func(*emptypb.Empty) error {
			s, _ := status.New(codes.ResourceExhausted, "busy").WithDetails(&errdetails.RetryInfo{RetryDelay: durationpb.New(backoff)})
			return s.Err()
		}, sent: 3, backoffs: true},
		"exhausted for good": {grpc: func(*emptypb.Empty) error { return status.Error(codes.ResourceExhausted, "too large") }, failed: 3, logged: "too large"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			collector := &moodyCollector{web: c.web, grpc: c.grpc}
			env := collector.start(t)
			env["OTEL_BSP_MAX_EXPORT_BATCH_SIZE"], env["OTEL_BSP_SCHEDULE_DELAY"] = "3", "60000"
			var log bytes.Buffer
			tracer, err := Start(Options{Getenv: func(name string) string { return env[name] }}, slog.New(slog.NewTextHandler(&log, nil)), nil)
			if err != nil {
				t.Fatal(err)
			}
			for range 3 {
				tracer.Record(Begin(Context{}, "x", Internal, t0))
			}
			met := tracer.outlets[0].met
			dropped := func(reason string) float64 {
				return testutil.ToFloat64(met.dropped.WithLabelValues("collector", reason))
			}
			sent := func() float64 { return testutil.ToFloat64(met.sent.WithLabelValues("collector")) }
			await.True(t, "all spans are counted", func() bool { return sent()+dropped("rejected")+dropped("failed") == 3 })
			tracer.Close()
			if sent() != c.sent || dropped("rejected") != c.rejected || dropped("failed") != c.failed || !strings.Contains(log.String(), c.logged) {
				t.Errorf("%v sent, %v rejected, %v failed; the log:\n%s", sent(), dropped("rejected"), dropped("failed"), &log)
			}
			collector.mu.Lock()
			defer collector.mu.Unlock()
			if requested := collector.requested; c.backoffs != (len(requested) == 2) || c.backoffs && requested[1].Sub(requested[0]) < backoff {
				t.Errorf("requests at %v", requested)
			}
		})
	}
}
