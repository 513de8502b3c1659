package observe

import (
	"log/slog"
	"math"
	"net/http"
	"net/http/httptest"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/barrage-im/barrage/edge-node/activity"
	"github.com/barrage-im/barrage/edge-node/auth"
	"github.com/barrage-im/barrage/fleet/gitops/gate"
	"github.com/barrage-im/barrage/fleet/gitops/rollout"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/cluster/experience"
)

// releasedPage has only metrics that 0.4.0 has too.
const releasedPage = `# TYPE process_start_time_seconds gauge
process_start_time_seconds 1000
# TYPE barrage_edge_published_total counter
barrage_edge_published_total 10
# TYPE barrage_edge_connections gauge
barrage_edge_connections 3
# TYPE barrage_edge_connects_total counter
barrage_edge_connects_total 20
# TYPE barrage_edge_refused_total counter
barrage_edge_refused_total{reason="timeout"} 2
barrage_edge_refused_total{reason="overloaded"} 1
barrage_edge_refused_total{reason="forbidden"} 5
barrage_edge_refused_total{reason="rate_limited"} 100
barrage_edge_refused_total{reason="slow_mode"} 50
# TYPE barrage_edge_closed_total counter
barrage_edge_closed_total{reason="too_large"} 15
barrage_edge_closed_total{reason="client"} 100
barrage_edge_closed_total{reason="slow_consumer"} 1
barrage_edge_closed_total{reason="overloaded"} 6
barrage_edge_closed_total{reason="unauthenticated"} 7
barrage_edge_closed_total{reason="token_expired"} 11
barrage_edge_closed_total{reason="address_limit"} 12
# TYPE barrage_edge_handshakes_refused_total counter
barrage_edge_handshakes_refused_total{reason="origin"} 2
# TYPE barrage_edge_publish_seconds histogram
barrage_edge_publish_seconds_bucket{le="0.01"} 8
barrage_edge_publish_seconds_bucket{le="+Inf"} 10
barrage_edge_publish_seconds_sum 1
barrage_edge_publish_seconds_count 10
`

func TestEdgeMetricsAreRead(t *testing.T) {
	want := gate.Sample{
		Uptime: time.Minute, Connections: 3, Dropped: 7, Refused: 9,
		Counts: experience.Counts{
			Connects: 20, Shed: 6, Failed: 3,
			Acks: experience.Histogram{0: 8, experience.NumBuckets - 1: 2},
		},
		Publishes: gate.Messages{Accepted: 10, Failed: 3, Latency: []gate.Bucket{{UpTo: 0.01, Count: 8}, {UpTo: math.Inf(1), Count: 10}}},
	}

	got, err := readSample([]byte(releasedPage), time.Unix(1060, 0))
	if err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got  %+v and the error %v\nwant %+v", got, err, want)
	}

	lockedOut := strings.Replace(releasedPage, "connects_total 20", "connects_total 0", 1)
	if got, _ := readSample([]byte(lockedOut), time.Now()); got.Connections != 0 {
		t.Errorf("got %v connections of an edge that has let nobody in, want 0", got.Connections)
	}

	for _, bad := range []string{"", "{", "barrage_edge_connections 3\n"} {
		if _, err := readSample([]byte(bad), time.Now()); err == nil || !strings.Contains(err.Error(), "not a page of") {
			t.Errorf("%q: %v", bad, err)
		}
	}
}

func TestServiceOfRealEdgeIsRead(t *testing.T) {
	var meter activity.Meter
	registry := prometheus.NewRegistry()
	for _, user := range []string{"ann", "bob", "barrage-canary:canary-eu"} {
		claims := &auth.Claims{User: user}
		meter.Connected(activity.PersonOf(claims), nil)
		sender := meter.NewSender(claims)
		sender.Accepted(time.Second)
		sender.Refused(&protocol.Error{Code: protocol.Timeout})
	}
	_, err := activity.NewReporter(activity.ReporterOptions{
		Meter: &meter, Stalled: func() bool { return true }, Log: slog.New(slog.DiscardHandler), Registry: registry,
	})
	if err != nil {
		t.Fatal(err)
	}

	response := httptest.NewRecorder()
	promhttp.HandlerFor(registry, promhttp.HandlerOpts{}).ServeHTTP(response, httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/metrics", nil))
	sample, err := readSample([]byte(releasedPage+response.Body.String()), time.Now())
	if err != nil || sample.Service == nil {
		t.Fatalf("got %+v and the error %v, want a measure of service", sample, err)
	}

	got := *sample.Service
	if bucket := (gate.Bucket{UpTo: 1, Count: 2}); !slices.Contains(got.Messages.Latency, bucket) {
		t.Errorf("got the buckets %v, want %v among them", got.Messages.Latency, bucket)
	}
	got.Messages.Latency = nil
	want := gate.Service{Users: 2, Symptoms: []experience.Symptom{experience.Stalled}, Messages: gate.Messages{Accepted: 2, Failed: 2}}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

func TestCoreLevelsAreRead(t *testing.T) {
	const core = "# TYPE barrage_core_edges gauge\nbarrage_core_edges 1\n"
	for page, want := range map[string]rollout.Levels{
		core: {Used: 1, Understood: 1}, // the first release
		core + "# TYPE barrage_core_level gauge\nbarrage_core_level 2\n# TYPE barrage_core_level_understood gauge\nbarrage_core_level_understood 3\n": {Used: 2, Understood: 3},
		"{": {},
		"":  {},
	} {
		if got := readLevels([]byte(page)); got != want {
			t.Errorf("%q: %+v, want %+v", page, got, want)
		}
	}
	lowest := rollout.Levels{}.With(rollout.Levels{Used: 2, Understood: 3}).With(rollout.Levels{}).With(rollout.Levels{Used: 1, Understood: 2})
	if lowest != (rollout.Levels{Used: 2, Understood: 2}) {
		t.Errorf("combined levels: %+v", lowest)
	}
}
