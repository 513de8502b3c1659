package trace_test

import (
	"bytes"
	"log/slog"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/barrage-im/barrage/protocol/ops/trace"
	"github.com/barrage-im/barrage/protocol/ops/trace/tracetest"
)

const waitTimeout = 20 * time.Second

// Spans arrive over each transport of OTLP, with the process that sent them. They contain
// the room's name only if Config.Names is set.
func TestSpansArriveAtACollector(t *testing.T) {
	for name, c := range map[string]struct{ grpc, packed, names bool }{
		"http": {}, "http, packed": {packed: true}, "http, with names": {names: true}, "grpc": {grpc: true}, "grpc, packed": {grpc: true, packed: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := tracetest.New(t)
			env := map[string]string{
				"OTEL_EXPORTER_OTLP_ENDPOINT": r.HTTP, "OTEL_EXPORTER_OTLP_HEADERS": "x-test=" + name[:4], "OTEL_BSP_SCHEDULE_DELAY": "10",
			}
			if c.grpc {
				env["OTEL_EXPORTER_OTLP_ENDPOINT"], env["OTEL_EXPORTER_OTLP_PROTOCOL"] = r.GRPC, "grpc"
			}
			if c.packed {
				env["OTEL_EXPORTER_OTLP_COMPRESSION"] = "gzip"
			}
			tracer, err := trace.Start(trace.Options{
				Config: trace.Config{Names: c.names}, Service: "barrage-test", Instance: name, Region: "eu",
				Getenv: func(name string) string { return env[name] },
			}, slog.New(slog.DiscardHandler), prometheus.NewRegistry())
			if err != nil {
				t.Fatal(err)
			}
			defer tracer.Close()
			parent := trace.Begin(trace.Context{}, "parent", trace.Internal, time.Now())
			span := trace.About(parent.Context, trace.SpanPublish, "live:*", time.Now())
			span.Room, span.Seq = "live:secret", 42
			span.Event("sent", time.Now())
			span.Fail("expired")
			span.End(time.Now().Add(time.Second))
			tracer.Record(span)

			p := r.Wait(t, waitTimeout, "the span arrives", func(parts []trace.Part) bool { return len(parts) == 1 })[0]
			if p.Node != name || p.Name != "publish live:*" || p.Region != "eu" || p.Trace != parent.ID() || p.Parent == "" || p.Error != "expired" ||
				p.End.Sub(p.Start) < time.Second || len(p.Events) != 1 || p.Attributes[trace.AttrSeq] != "42" {
				t.Errorf("%+v", p)
			}
			if room := p.Attributes[trace.AttrRoom]; c.names && room != "live:secret" || !c.names && room != nil {
				t.Errorf("names %v: the room is %v", c.names, room)
			}
			if r.Header() != "["+name[:4]+"]" {
				t.Errorf("the header arrived as %s", r.Header())
			}
			if !c.names && bytes.Contains(r.Bytes(), []byte("secret")) {
				t.Error("the room's name was exported")
			}
		})
	}
}
