//go:build !devonly

package predictor

import (
	"context"
	"fmt"
	"log/slog"
	"math"
	"net"
	"strconv"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/types"

	"github.com/barrage-im/barrage/predictor/demand"
	"github.com/barrage-im/barrage/predictor/lease"
)

// Limits of one reading.
const (
	maxConcurrentFetches = 16              // edges
	fetchTimeout         = 2 * time.Second // a slower edge keeps its old cost
)

func checkSelector(selector string) error {
	_, err := labels.Parse(selector)
	return err
}

// edgePods are the methods of client-go's client that are used.
type edgePods interface {
	List(ctx context.Context, options metav1.ListOptions) (*corev1.PodList, error)
	Patch(ctx context.Context, name string, kind types.PatchType, patch []byte, options metav1.PatchOptions, subresources ...string) (*corev1.Pod, error)
}

// deletion keeps the costs of the edges up to date while this predictor leads. Only
// Run uses it. It stores nothing about the edges, so the next leader continues from
// the annotations.
type deletion struct {
	// Set by newDeletion, never changed.
	cfg   DeletionCost
	pods  edgePods
	fetch func(ctx context.Context, address string) (connections float64, err error)
	leads func() bool
	log   *slog.Logger
	m     *metrics

	failures int // failed readings in a row
}

// openDeletion returns nil if deletion_cost.pods is not set.
func openDeletion(cfg Config, leads func() bool, log *slog.Logger, m *metrics) (*deletion, error) {
	if cfg.DeletionCost.Pods == "" {
		return nil, nil
	}
	if err := cfg.DeletionCost.Validate(); err != nil {
		return nil, err
	}
	edges, err := lease.Config(cfg.Lease).Pods()
	if err != nil {
		return nil, err
	}
	return newDeletion(cfg.DeletionCost, edges, leads, log, m), nil
}

func newDeletion(cfg DeletionCost, pods edgePods, leads func() bool, log *slog.Logger, m *metrics) *deletion {
	fetch := func(ctx context.Context, address string) (float64, error) {
		return connections(ctx, address, fetchTimeout)
	}
	return &deletion{cfg: cfg, pods: pods, fetch: fetch, leads: leads, log: log, m: m}
}

// Run updates the costs regularly until ctx ends.
func (d *deletion) Run(ctx context.Context) error {
	tick := time.NewTicker(d.cfg.Every)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
			if d.leads() {
				d.updateCosts(ctx)
			}
		}
	}
}

// updateCosts reads all edges and writes the costs that are wrong. After an error the old
// cost stays, and the next reading tries again.
func (d *deletion) updateCosts(ctx context.Context) {
	inner, cancel := context.WithTimeout(ctx, d.cfg.Every)
	defer cancel()

	edges, errs := d.edges(inner)
	for _, e := range recost(edges, d.cfg.Writes) {
		switch err := d.write(inner, e); {
		case err == nil:
			d.m.costs.Inc()
		case !apierrors.IsNotFound(err): // otherwise the pod no longer exists
			errs = append(errs, fmt.Errorf("write to pod %s: %w", e.pod, err))
		}
	}

	if ctx.Err() != nil {
		return
	}
	if len(errs) == 0 {
		d.failures = 0
		return
	}

	d.m.errors.WithLabelValues(errorDeletion).Add(float64(len(errs)))
	d.failures++
	if d.failures&(d.failures-1) == 0 { // log only the 1st, 2nd, 4th, 8th … failure
		d.log.Warn("could not update the deletion cost of some edges", "looks", d.failures, "failures", len(errs), "error", errs[0])
	}
}

// edges returns the edges that respond, and the errors of the others.
func (d *deletion) edges(ctx context.Context) ([]edge, []error) {
	// Any version of the list is good enough, so the API server can respond from its
	// cache.
	list, err := d.pods.List(ctx, metav1.ListOptions{LabelSelector: d.cfg.Pods, ResourceVersion: "0"})
	if err != nil {
		return nil, []error{fmt.Errorf("list the edges: %w", err)}
	}

	var (
		group errgroup.Group
		mu    sync.Mutex // guards the two below
		edges []edge
		errs  []error
	)
	group.SetLimit(maxConcurrentFetches)
	for _, p := range list.Items {
		// Kubernetes removes pods that are ending or not running yet first, whatever
		// they cost. The same is true of pods that are not ready, but these may
		// become ready.
		if p.DeletionTimestamp != nil || p.Status.Phase != corev1.PodRunning || p.Status.PodIP == "" {
			continue
		}
		group.Go(func() error {
			n, err := d.fetch(ctx, net.JoinHostPort(p.Status.PodIP, strconv.Itoa(d.cfg.Port)))

			mu.Lock()
			defer mu.Unlock()
			if err != nil {
				errs = append(errs, err)
				return nil // the other edges are still used
			}
			cost, _ := strconv.ParseInt(p.Annotations[corev1.PodDeletionCost], 10, 32) // invalid numbers are 0, as in Kubernetes
			edges = append(edges, edge{pod: p.Name, connections: int64(min(n, math.MaxInt32)), cost: cost})
			return nil
		})
	}

	_ = group.Wait() // never returns an error
	return edges, errs
}

// connections reads the connections of one edge.
func connections(ctx context.Context, address string, timeout time.Duration) (float64, error) {
	source, err := demand.Open(demand.Config{Edges: []string{"http://" + address + "/metrics"}, Timeout: timeout})
	if err != nil {
		return 0, err
	}
	defer source.Close()
	return source.Now(ctx, time.Now())
}

// write only changes this annotation, so changes of other processes are kept.
func (d *deletion) write(ctx context.Context, e edge) error {
	patch := fmt.Appendf(nil, `{"metadata":{"annotations":{%q:"%d"}}}`, corev1.PodDeletionCost, e.cost)
	_, err := d.pods.Patch(ctx, e.pod, types.MergePatchType, patch, metav1.PatchOptions{})
	return err
}
