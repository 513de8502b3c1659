package observe

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"
	"golang.org/x/sync/errgroup"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/barrage-im/barrage/fleet/rollout"
)

// maxPage limits a page of metrics, in bytes.
const maxPage = 8 << 20

// podsAtOnce is how many pods are read at the same time.
const podsAtOnce = 8

// Samples returns the counters of every edge in the cluster, by the UID of its pod.
// It reads them through the API server, so that no port of an edge has to be
// reachable from outside. The user needs the verbs get and create for
// pods/portforward in the namespace.
func (c *Cluster) Samples(ctx context.Context, port int) (map[string]rollout.Sample, error) {
	var mu sync.Mutex // guards out
	out := map[string]rollout.Sample{}
	return out, c.pages(ctx, "edge", port, func(pod string, page []byte, err error) error {
		if err != nil {
			return err
		}
		s, err := readSample(page)
		if err != nil {
			return err
		}
		mu.Lock()
		defer mu.Unlock()
		out[pod] = s
		return nil
	})
}

// Levels returns the levels of the core nodes that respond.
func (c *Cluster) Levels(ctx context.Context, port int) (all rollout.Levels) {
	var mu sync.Mutex                                                             // guards all
	_ = c.pages(ctx, "core", port, func(_ string, page []byte, err error) error { // nodes that do not respond are left out
		if err == nil {
			mu.Lock()
			defer mu.Unlock()
			all = all.With(readLevels(page))
		}
		return nil
	})
	return all
}

// pages calls read for every pod of an application, with the pod's page of metrics or
// the error. It stops at the first error that read returns.
func (c *Cluster) pages(ctx context.Context, app string, port int, read func(pod string, page []byte, err error) error) error {
	ctx, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()
	if _, err := c.Applied(ctx); err != nil { // fails if this is the wrong cluster
		return errors.New(c.explain(err))
	}
	pods, err := c.client.Resource(podResource).Namespace(c.place.Namespace).List(ctx, metav1.ListOptions{LabelSelector: "app.kubernetes.io/name=" + app})
	if err != nil {
		return errors.New(c.explain(err))
	}
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(podsAtOnce)
	for _, p := range pods.Items {
		if ip, _, _ := unstructured.NestedString(p.Object, "status", "podIP"); ip == "" || p.GetDeletionTimestamp() != nil {
			continue
		}
		group.Go(func() error {
			page, err := c.get(ctx, p.GetName(), port, "/metrics")
			if err != nil {
				err = errors.New(c.explain(err))
			}
			if err := read(string(p.GetUID()), page, err); err != nil {
				return fmt.Errorf("%s %s: %w", app, p.GetName(), err)
			}
			return nil
		})
	}
	return group.Wait()
}

// readLevels reads a core node's page of metrics. The first release does not report
// levels; it uses level 1.
func readLevels(page []byte) (l rollout.Levels) {
	parser := expfmt.NewTextParser(model.UTF8Validation)
	families, err := parser.TextToMetricFamilies(bytes.NewReader(page))
	if err != nil || families["barrage_core_edges"] == nil {
		return l
	}
	gauge := func(name string) int {
		if m := families[name].GetMetric(); len(m) > 0 {
			return max(int(m[0].GetGauge().GetValue()), 1)
		}
		return 1
	}
	return rollout.Levels{Used: gauge("barrage_core_level"), Understood: gauge("barrage_core_level_understood")}
}

// readSample parses an edge's page of metrics.
func readSample(page []byte) (s rollout.Sample, err error) {
	parser := expfmt.NewTextParser(model.UTF8Validation)
	families, err := parser.TextToMetricFamilies(bytes.NewReader(page))
	if err != nil {
		return s, fmt.Errorf("not a page of metrics: %w", err)
	}
	if families["barrage_edge_published_total"] == nil {
		return s, errors.New("not a page of an edge: barrage_edge_published_total is missing")
	}
	sum := func(name string) (total float64) {
		for _, m := range families[name].GetMetric() {
			total += m.GetCounter().GetValue() + m.GetGauge().GetValue()
		}
		return total
	}
	by := func(name string) map[string]float64 {
		out := map[string]float64{}
		for _, m := range families[name].GetMetric() {
			for _, l := range m.GetLabel() {
				if l.GetName() == "reason" {
					out[l.GetValue()] += m.GetCounter().GetValue()
				}
			}
		}
		return out
	}
	s = rollout.Sample{
		Published: sum("barrage_edge_published_total"), Connected: sum("barrage_edge_connections"),
		Refused: by("barrage_edge_refused_total"), Closed: by("barrage_edge_closed_total"),
	}
	if m := families["barrage_edge_publish_seconds"].GetMetric(); len(m) > 0 {
		for _, b := range m[0].GetHistogram().GetBucket() {
			s.Latency = append(s.Latency, rollout.Bucket{UpTo: b.GetUpperBound(), Count: float64(b.GetCumulativeCount())})
		}
	}
	return s, nil
}
