package keda

import (
	"context"
	"crypto/tls"
	"errors"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"go.uber.org/goleak"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"

	"github.com/barrage-im/barrage/protocol/testkit/certs"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// serving starts a server and a client of it. load is the forecast in thousandths. The current load is
// half of it, and unknown while it is 0.
func serving(t *testing.T, cfg Config, load *atomic.Int64, secure credentials.TransportCredentials) (ExternalScalerClient, func()) {
	t.Helper()
	cfg.Listen = "127.0.0.1:0"
	published := Published{
		Predicted: func() float64 { return float64(load.Load()) / 1000 },
		Load:      func() (float64, bool) { return float64(load.Load()) / 2000, load.Load() > 0 },
	}
	s, err := Listen(t.Context(), cfg, "eu", published, slog.New(slog.DiscardHandler), prometheus.NewRegistry())
	if err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() { ended <- s.Serve(ctx) }()
	conn, err := grpc.NewClient(s.Addr().String(), grpc.WithTransportCredentials(secure))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		stop()
		if err := <-ended; err != nil {
			t.Error(err)
		}
		_ = conn.Close()
	})
	return NewExternalScalerClient(conn), stop
}

func ref(data ...string) *ScaledObjectRef {
	r := &ScaledObjectRef{Name: "edge", Namespace: "live", ScalerMetadata: map[string]string{"scalerAddress": "predictor:6000"}}
	for i := 0; i+1 < len(data); i += 2 {
		r.ScalerMetadata[data[i]] = data[i+1]
	}
	return r
}

func TestScalerReportsSpecAndLoad(t *testing.T) {
	var load atomic.Int64
	c, _ := serving(t, Config{}, &load, insecure.NewCredentials())
	spec, err := c.GetMetricSpec(t.Context(), ref("targetSize", "1500.5")) // before there is any forecast
	if err != nil || len(spec.GetMetricSpecs()) != 1 {
		t.Fatal(spec, err)
	}
	if m := spec.GetMetricSpecs()[0]; m.GetMetricName() != MetricName || m.GetTargetSize() != 1501 || m.GetTargetSizeFloat() != 1500.5 {
		t.Errorf("spec %v", m)
	}
	fetch := func() *MetricValue {
		t.Helper()
		got, err := c.GetMetrics(t.Context(), &GetMetricsRequest{ScaledObjectRef: ref("targetSize", "2000", "metricName", "ahead", "region", "eu"), MetricName: "ahead"})
		if err != nil || len(got.GetMetricValues()) != 1 {
			t.Fatal(got, err)
		}
		return got.GetMetricValues()[0]
	}
	if m := fetch(); m.GetMetricName() != "ahead" || m.GetMetricValue() != 0 || m.GetMetricValueFloat() != 0 {
		t.Errorf("without a forecast: %v", m)
	}
	load.Store(12_345_600)
	if m := fetch(); m.GetMetricValue() != 12_346 || m.GetMetricValueFloat() != 12_345.6 {
		t.Errorf("with one: %v", m)
	}
}

func TestCurrentLoadIsServedOnlyWhileItIsKnown(t *testing.T) {
	var load atomic.Int64
	c, _ := serving(t, Config{}, &load, insecure.NewCredentials())
	trigger := ref("targetSize", "100", "metric", "load")
	request := &GetMetricsRequest{ScaledObjectRef: trigger, MetricName: LoadName}
	if spec, err := c.GetMetricSpec(t.Context(), trigger); err != nil || spec.GetMetricSpecs()[0].GetMetricName() != LoadName {
		t.Errorf("spec: %v, %v", spec, err)
	}
	if got, err := c.GetMetrics(t.Context(), request); status.Code(err) != codes.Unavailable {
		t.Errorf("an unknown load: %v, %v", got, err)
	}
	if got, err := c.IsActive(t.Context(), trigger); status.Code(err) != codes.Unavailable {
		t.Errorf("activity with an unknown load: %v, %v", got, err)
	}
	load.Store(84_000)
	if got, err := c.GetMetrics(t.Context(), request); err != nil || got.GetMetricValues()[0].GetMetricValueFloat() != 42 {
		t.Errorf("a load of 42: %v, %v", got, err)
	}
	if _, err := c.GetMetricSpec(t.Context(), ref("targetSize", "100", "metric", "cpu")); status.Code(err) != codes.InvalidArgument {
		t.Errorf("an unknown metric: %v", err)
	}
}

func TestActivityIsStreamed(t *testing.T) {
	var load atomic.Int64
	c, stop := serving(t, Config{}, &load, insecure.NewCredentials())
	if a, err := c.IsActive(t.Context(), ref("targetSize", "1")); err != nil || a.GetResult() {
		t.Errorf("%v, %v; want inactive", a, err)
	}
	stream, err := c.StreamIsActive(t.Context(), ref("targetSize", "1"))
	if err != nil {
		t.Fatal(err)
	}

	for _, forecast := range []int64{0, 5000, 0} {
		load.Store(forecast)
		got, err := stream.Recv()
		if err != nil {
			t.Fatal(err)
		}
		if want := forecast > 0; got.GetResult() != want {
			t.Fatalf("with a forecast of %d: active is %t, want %t", forecast, got.GetResult(), want)
		}
	}

	// A closed connection is Unavailable too, so the text must be compared.
	stop()
	want := status.Error(codes.Unavailable, "the predictor is stopping")
	if _, err := stream.Recv(); !errors.Is(err, want) {
		t.Errorf("the stream ended with %v, want %v", err, want)
	}
}

func TestMetadataThatCannotBeUsedSaysWhatToDo(t *testing.T) {
	var load atomic.Int64
	c, _ := serving(t, Config{}, &load, insecure.NewCredentials())
	for wantText, r := range map[string]*ScaledObjectRef{
		"targetSize is missing": ref(),
		"above 0":               ref("targetSize", "0"),
		`targetSize "NaN"`:      ref("targetSize", "NaN"),
		`targetSize "many"`:     ref("targetSize", "many"),
		`targetSize "Inf"`:      ref("targetSize", "Inf"),
		"metricName":            ref("targetSize", "1", "metricName", "a b"),
		"for region":            ref("targetSize", "1", "region", "us"),
	} {
		_, spec := c.GetMetricSpec(t.Context(), r)
		_, active := c.IsActive(t.Context(), r)
		_, metrics := c.GetMetrics(t.Context(), &GetMetricsRequest{ScaledObjectRef: r})
		stream, err := c.StreamIsActive(t.Context(), r)
		if err != nil {
			t.Fatal(err)
		}
		_, streamed := stream.Recv()
		for _, err := range []error{spec, active, metrics, streamed} {
			if status.Code(err) != codes.InvalidArgument || !strings.Contains(err.Error(), wantText) || !strings.Contains(err.Error(), "live/edge") {
				t.Errorf("%s: %v", wantText, err)
			}
		}
	}
	if _, err := c.GetMetrics(t.Context(), &GetMetricsRequest{ScaledObjectRef: ref("targetSize", "1"), MetricName: "other"}); status.Code(err) != codes.InvalidArgument {
		t.Errorf("another metric: %v", err)
	}
	if _, err := c.GetMetrics(t.Context(), &GetMetricsRequest{}); status.Code(err) != codes.InvalidArgument {
		t.Errorf("nothing: %v", err)
	}
}

func TestTLSWithAndWithoutAClientsCertificate(t *testing.T) {
	pair := certs.SelfSigned(t)
	cert, key := pair.Write(t.TempDir())
	roots := pair.Pool()
	with := credentials.NewTLS(&tls.Config{MinVersion: tls.VersionTLS12, RootCAs: roots, Certificates: []tls.Certificate{pair.Certificate}})
	without := credentials.NewTLS(&tls.Config{MinVersion: tls.VersionTLS12, RootCAs: roots})
	var load atomic.Int64
	for name, c := range map[string]struct {
		cfg    Config
		secure credentials.TransportCredentials
		code   codes.Code
	}{
		"TLS":                   {Config{Cert: cert, Key: key}, without, codes.OK},
		"plain text":            {Config{Cert: cert, Key: key}, insecure.NewCredentials(), codes.Unavailable},
		"known client":          {Config{Cert: cert, Key: key, ClientCA: cert}, with, codes.OK},
		"client without a cert": {Config{Cert: cert, Key: key, ClientCA: cert}, without, codes.Unavailable},
	} {
		client, _ := serving(t, c.cfg, &load, c.secure)
		if _, err := client.GetMetricSpec(t.Context(), ref("targetSize", "1")); status.Code(err) != c.code {
			t.Errorf("%s: %v; want %s", name, err, c.code)
		}
	}
}

func TestConfigurationsThatCannotWork(t *testing.T) {
	for wantText, c := range map[string]Config{
		"host:port": {Listen: "6000"},
		"both":      {Listen: ":1", Cert: "a"},
		"needs TLS": {Listen: ":1", ClientCA: "a"},
	} {
		if err := c.Validate(); err == nil || !strings.Contains(err.Error(), wantText) {
			t.Errorf("%s: %v", wantText, err)
		}
	}
	if _, err := Listen(t.Context(), Config{Listen: "127.0.0.1:0", Cert: "/nowhere", Key: "/nowhere"}, "eu", Published{}, slog.New(slog.DiscardHandler), prometheus.NewRegistry()); err == nil || !strings.Contains(err.Error(), "cert and key") {
		t.Errorf("no certificate: %v", err)
	}
}
