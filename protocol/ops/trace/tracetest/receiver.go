// Package tracetest is a trace collector for tests. It receives spans by OTLP, over HTTP
// and over gRPC.
package tracetest

import (
	"compress/gzip"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"sync"
	"testing"
	"time"

	otlp "go.opentelemetry.io/proto/otlp/trace/v1"
	"google.golang.org/grpc"
	_ "google.golang.org/grpc/encoding/gzip" // the exporter may use gzip
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/barrage-im/barrage/protocol/ops/trace"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// A Receiver stores the spans that it receives.
type Receiver struct {
	HTTP string // for OTEL_EXPORTER_OTLP_ENDPOINT
	GRPC string // the same, with OTEL_EXPORTER_OTLP_PROTOCOL=grpc

	mu     sync.Mutex // guards the fields below
	spans  []*rpc.Span
	bytes  []byte // all requests
	header string // X-Test of the last request
}

// New listens on loopback until the test ends.
func New(t testing.TB) *Receiver {
	t.Helper()
	r := &Receiver{}
	web := httptest.NewServer(http.HandlerFunc(r.serve))
	t.Cleanup(web.Close)
	r.HTTP = web.URL

	ln, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	server := grpc.NewServer()
	server.RegisterService(&grpc.ServiceDesc{
		ServiceName: "opentelemetry.proto.collector.trace.v1.TraceService", HandlerType: (*any)(nil),
		Methods: []grpc.MethodDesc{{MethodName: "Export", Handler: func(_ any, ctx context.Context, decode func(any) error, _ grpc.UnaryServerInterceptor) (any, error) {
			data := &otlp.TracesData{} // as ExportTraceServiceRequest
			if err := decode(data); err != nil {
				return nil, err
			}
			header, _ := metadata.FromIncomingContext(ctx)
			return &emptypb.Empty{}, r.take(data, fmt.Sprint(header.Get("x-test")))
		}}},
	}, r)

	served := make(chan struct{})
	go func() { defer close(served); _ = server.Serve(ln) }()
	t.Cleanup(func() { server.Stop(); <-served })
	r.GRPC = "http://" + ln.Addr().String()
	return r
}

func (r *Receiver) serve(w http.ResponseWriter, req *http.Request) {
	body := io.Reader(req.Body)
	var err error
	if req.Header.Get("Content-Encoding") == "gzip" {
		body, err = gzip.NewReader(body)
	}
	var b []byte
	if err == nil {
		b, err = io.ReadAll(body)
	}
	data := &otlp.TracesData{}
	if err == nil {
		err = proto.Unmarshal(b, data)
	}

	if req.Method != http.MethodPost || req.URL.Path != "/v1/traces" || req.Header.Get("Content-Type") != "application/x-protobuf" {
		err = fmt.Errorf("%s %s is not an OTLP request", req.Method, req.URL.Path)
	}
	if err == nil {
		err = r.take(data, fmt.Sprint(req.Header.Values("X-Test")))
	}
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
	}
}

// take stores data. It returns an error if data has fields that are not in the schema.
func (r *Receiver) take(data *otlp.TracesData, header string) error {
	if len(data.ProtoReflect().GetUnknown()) > 0 || len(data.GetResourceSpans()) == 0 {
		return fmt.Errorf("the data does not match OTLP's schema")
	}

	r.mu.Lock()
	defer r.mu.Unlock()
	r.header = header
	for _, resourceSpans := range data.GetResourceSpans() {
		b, err := proto.Marshal(resourceSpans)
		if err != nil {
			return err
		}
		r.bytes = append(r.bytes, b...)
		r.spans = append(r.spans, &rpc.Span{Data: b})
	}
	return nil
}

// Parts returns the spans received, by trace and time.
func (r *Receiver) Parts() []trace.Part {
	r.mu.Lock()
	defer r.mu.Unlock()
	return trace.Story(r.spans)
}

// Bytes returns the encoded form of all spans received.
func (r *Receiver) Bytes() []byte {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.bytes
}

// Header returns the X-Test header of the last request, as a list.
func (r *Receiver) Header() string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.header
}

// Wait waits until the spans received satisfy a condition, and returns them.
func (r *Receiver) Wait(t testing.TB, waitTimeout time.Duration, what string, ok func([]trace.Part) bool) []trace.Part {
	t.Helper()
	for end := time.Now().Add(waitTimeout); ; time.Sleep(10 * time.Millisecond) {
		parts := r.Parts()
		if ok(parts) {
			return parts
		}
		if time.Now().After(end) {
			t.Fatalf("%s: not within %v; there are:\n%s", what, waitTimeout, Text(parts))
		}
	}
}

// Text formats spans, one per line.
func Text(parts []trace.Part) (text string) {
	for _, p := range parts {
		text += fmt.Sprintf("%.8s %s<%s %-20s %s/%s %v %s %v %v\n", p.Trace, p.Span, p.Parent, p.Name, p.Node, p.Region, p.End.Sub(p.Start), p.Error, p.Events, p.Attributes)
	}
	return text
}
