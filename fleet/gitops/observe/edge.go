package observe

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	dto "github.com/prometheus/client_model/go"
	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"

	"github.com/barrage-im/barrage/fleet/gitops/gate"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/cluster/experience"
)

// droppingCodes are the reasons for which an edge closes connections that clients want to
// keep. The drain of a rolling update is not one of them.
var droppingCodes = []protocol.Code{protocol.CloseSlow, protocol.CloseOverloaded, protocol.CloseInternal, protocol.CloseHeartbeat, protocol.CloseEdgeFull}

// metricsPage is an edge's page of metrics.
type metricsPage map[string]*dto.MetricFamily

// readSample parses an edge's page of metrics.
func readSample(text []byte, now time.Time) (gate.Sample, error) {
	parser := expfmt.NewTextParser(model.UTF8Validation)
	families, err := parser.TextToMetricFamilies(bytes.NewReader(text))
	if err != nil {
		return gate.Sample{}, fmt.Errorf("not a page of metrics: %w", err)
	}
	page := metricsPage(families)
	if page["barrage_edge_published_total"] == nil {
		return gate.Sample{}, errors.New("not a page of an edge: barrage_edge_published_total is missing")
	}

	disconnected := page["barrage_edge_core_connected"] != nil && page.sum("barrage_edge_core_connected") == 0
	sample := gate.Sample{
		Disconnected: disconnected || page.sum("barrage_edge_core_useless") > 0,
		Drained:      page.sum("barrage_edge_region_left") > 0,
		Counts:       page.counts(),
		Requests:     page.servedRequests(),
		Service:      page.service(),
	}

	// The gauge includes connections that are about to be refused, of which a lockout has many.
	sample.Connections = min(page.sum("barrage_edge_connections"), float64(sample.Counts.Connects))
	sample.Publishes = gate.Messages{
		Accepted: page.sum("barrage_edge_published_total"),
		Failed:   float64(sample.Counts.Failed),
		Latency:  page.buckets("barrage_edge_publish_seconds"),
	}

	closed := page.byLabel("barrage_edge_closed_total")
	for _, code := range droppingCodes {
		sample.Dropped += closed[code.Name()]
	}
	sample.Refused = closed[protocol.CloseUnauthenticated.Name()] + page.byLabel("barrage_edge_handshakes_refused_total")["origin"]

	// The edge's clock may be ahead of ours.
	if started := page.sum("process_start_time_seconds"); started > 0 {
		sample.Uptime = max(now.Sub(time.UnixMilli(int64(1000*started))), time.Second)
	}
	return sample, nil
}

// service returns the edge's own measure of service; nil if it has none.
func (p metricsPage) service() *gate.Service {
	if p["barrage_edge_users"] == nil {
		return nil
	}

	service := &gate.Service{Users: p.sum("barrage_edge_users")}
	service.Messages.Failed = p.sum("barrage_edge_service_failed_total")
	service.Messages.Latency = p.buckets("barrage_edge_service_ack_seconds")
	if buckets := service.Messages.Latency; len(buckets) > 0 {
		service.Messages.Accepted = buckets[len(buckets)-1].Count
	}

	symptoms := p.byLabel("barrage_edge_symptom")
	for _, name := range slices.Sorted(maps.Keys(symptoms)) {
		if symptoms[name] > 0 {
			service.Symptoms = append(service.Symptoms, experience.Symptom(name))
		}
	}
	return service
}

// servedRequests counts the successful requests of the server API. Anybody can cause the others.
func (p metricsPage) servedRequests() (total float64) {
	isSuccess := func(label *dto.LabelPair) bool {
		return label.GetName() == "status" && strings.HasPrefix(label.GetValue(), "2")
	}
	for _, m := range p["barrage_edge_api_requests_total"].GetMetric() {
		if slices.ContainsFunc(m.GetLabel(), isSuccess) {
			total += m.GetCounter().GetValue()
		}
	}
	return total
}

// counts derives the input of the measure of service from the metrics that every release has. They do not say who was refused.
func (p metricsPage) counts() experience.Counts {
	counts := experience.Counts{
		Connects: uint64(p.sum("barrage_edge_connects_total")),
		Acks:     p.histogram("barrage_edge_publish_seconds"),
		Ages:     p.histogram("barrage_edge_delivery_age_seconds"),
	}

	closed := p.byLabel("barrage_edge_closed_total")
	refused := p.byLabel("barrage_edge_refused_total")
	for _, code := range protocol.Codes() {
		count := uint64(refused[code.Name()])
		if code >= protocol.CloseDraining { // the codes from here on close a connection
			count = uint64(closed[code.Name()])
		}

		switch {
		case experience.IsFailure(code):
			counts.Failed += count
		case experience.IsShed(code):
			counts.Shed += count
		}
	}

	return counts
}

func (p metricsPage) sum(name string) (total float64) {
	for _, value := range p.byLabel(name) {
		total += value
	}
	return total
}

// byLabel returns the values of a counter or gauge by its first label, or by "" if it has none.
func (p metricsPage) byLabel(name string) map[string]float64 {
	values := map[string]float64{}
	for _, m := range p[name].GetMetric() {
		label := ""
		if labels := m.GetLabel(); len(labels) > 0 {
			label = labels[0].GetValue()
		}
		values[label] += m.GetCounter().GetValue() + m.GetGauge().GetValue() // a metric has one type; the other gives 0
	}
	return values
}

func (p metricsPage) buckets(name string) (buckets []gate.Bucket) {
	if metrics := p[name].GetMetric(); len(metrics) > 0 {
		for _, b := range metrics[0].GetHistogram().GetBucket() {
			buckets = append(buckets, gate.Bucket{UpTo: b.GetUpperBound(), Count: float64(b.GetCumulativeCount())})
		}
	}
	return buckets
}

// histogram takes every duration to be as long as its bucket allows.
func (p metricsPage) histogram(name string) (histogram experience.Histogram) {
	below := 0.0
	for _, bucket := range p.buckets(name) {
		upTo := time.Duration(min(bucket.UpTo, time.Hour.Seconds()) * float64(time.Second)) // the last is infinite
		histogram[experience.Bucket(upTo)] += uint64(bucket.Count - below)
		below = bucket.Count
	}
	return histogram
}
