package observe

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"
	"golang.org/x/sync/errgroup"
	"k8s.io/apimachinery/pkg/types"

	"github.com/barrage-im/barrage/fleet/gitops/gate"
	"github.com/barrage-im/barrage/fleet/gitops/rollout"
)

// maxPage limits a page of metrics, in bytes.
const maxPage = 8 << 20

// podsAtOnce is how many pods are read at the same time.
const podsAtOnce = 8

// Samples returns the counters of every edge in the cluster, by the UID of its pod.
// It reads them through the API server, so that no port of an edge has to be
// reachable from outside. The user needs the verbs get and create for
// pods/portforward in the namespace.
//
// Dead pods are left out. If another edge cannot be read, the rest is returned with the error.
func (c *Cluster) Samples(ctx context.Context, port int) (map[string]gate.Sample, error) {
	samples := map[string]gate.Sample{}
	failed, err := c.pages(ctx, "edge", port, func(pod types.UID, page []byte) error {
		s, err := readSample(page, time.Now())
		if err == nil {
			samples[string(pod)] = s
		}
		return err
	})
	if err != nil || len(failed) == 0 {
		return samples, err
	}

	// List the pods again. A failure does not count if its pod has stopped in the meantime.
	pods, err := c.listPods(ctx, "edge")
	if err != nil {
		return samples, errors.New(c.explain(err))
	}
	for _, p := range pods {
		if err := failed[p.UID]; err != nil && shouldRespond(&p) {
			return samples, fmt.Errorf("edge %s: %s", p.Name, c.explain(err))
		}
	}
	return samples, nil
}

// Levels returns the levels of the core nodes that respond.
func (c *Cluster) Levels(ctx context.Context, port int) (all rollout.Levels) {
	_, _ = c.pages(ctx, "core", port, func(_ types.UID, page []byte) error {
		all = all.With(readLevels(page))
		return nil
	})
	return all
}

// pages passes the metrics of an application's pods to read, one at a time. failed has the errors
// of single pods.
func (c *Cluster) pages(ctx context.Context, app string, port int, read func(pod types.UID, page []byte) error) (failed map[types.UID]error, _ error) {
	ctx, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()

	if _, err := c.Applied(ctx); err != nil { // fails if this is the wrong cluster
		return nil, errors.New(c.explain(err))
	}
	pods, err := c.listPods(ctx, app)
	if err != nil {
		return nil, errors.New(c.explain(err))
	}

	failed = map[types.UID]error{}
	var mu sync.Mutex // guards failed and read
	var group errgroup.Group
	group.SetLimit(podsAtOnce)
	for _, p := range pods {
		if !shouldRespond(&p) {
			continue
		}
		group.Go(func() error {
			page, err := c.get(ctx, p.Name, port, "/metrics")

			mu.Lock()
			defer mu.Unlock()
			if err == nil {
				err = read(p.UID, page)
			}
			if err != nil {
				failed[p.UID] = err
			}
			return nil
		})
	}
	return failed, group.Wait()
}

// readLevels reads a core node's page of metrics. The first release does not report
// levels; it uses level 1.
func readLevels(page []byte) (l rollout.Levels) {
	parser := expfmt.NewTextParser(model.UTF8Validation)
	families, err := parser.TextToMetricFamilies(bytes.NewReader(page))
	if err != nil || families["barrage_core_edges"] == nil { // not the metrics of a core node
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
