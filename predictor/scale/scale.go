// Package scale adds the edges that a HorizontalPodAutoscaler (HPA) would add for the forecast if it had no
// tolerance. It takes the Deployment, the load per pod and the maximum from the HPA, so that the two agree on the
// number. It never removes an edge.
package scale

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	autoscalingv1 "k8s.io/api/autoscaling/v1"
	autoscalingv2 "k8s.io/api/autoscaling/v2"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/barrage-im/barrage/predictor/adapter"
)

const (
	pollEvery   = time.Second      // how often the load is checked, without a request
	resyncEvery = 15 * time.Second // how often Kubernetes is read while the load stays the same
	yieldFor    = 5 * time.Minute  // pause after something else has removed planned edges; an HPA's default window
)

// API is implemented by lease.Objects.
type API interface {
	Get(ctx context.Context, group, name string, into any) error
	Update(ctx context.Context, group, name string, object any) error
}

// A Scaler raises the replicas of an HPA's Deployment. Set all exported fields before Run.
type Scaler struct {
	API   API
	HPA   string
	Load  func() float64 // returns a load that every predictor already reports to the HPA
	Leads func() bool
	Log   *slog.Logger

	Planned          prometheus.Gauge
	ScaleUps, Errors prometheus.Counter

	limited atomic.Bool

	// Owned by Run.
	raised     int32 // the replicas last written, or the lowest plan since; fewer means that another writer removed edges
	yieldUntil time.Time
	failures   int // in a row
}

// Limited reports whether the HPA does not allow the edges that the load needs. It is safe for concurrent use.
func (s *Scaler) Limited() bool { return s.limited.Load() }

// Run follows the load until ctx ends.
func (s *Scaler) Run(ctx context.Context) error {
	tick := time.NewTicker(pollEvery)
	defer tick.Stop()
	var synced time.Time
	var previous float64
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
		}

		load := s.Load()
		if load == previous && time.Since(synced) < resyncEvery {
			continue
		}

		err := s.sync(ctx, load)
		if ctx.Err() != nil || apierrors.IsConflict(err) {
			continue // decide again with the new replicas
		}
		previous = load
		synced = time.Now()
		s.report(err)
	}
}

func (s *Scaler) report(err error) {
	if err == nil {
		s.failures = 0
		return
	}
	s.Errors.Inc()
	s.failures++
	if s.failures&(s.failures-1) == 0 { // log only the 1st, 2nd, 4th, 8th … failure
		s.Log.Warn("cannot add edges; check scale.hpa and the predictor's Role", "hpa", s.HPA, "failures", s.failures, "error", err)
	}
}

// sync plans the replicas for a load, and applies them if this predictor leads. After an error, the plan is 0.
func (s *Scaler) sync(ctx context.Context, load float64) error {
	deployment, planned, err := s.plan(ctx, load)
	s.Planned.Set(float64(planned))
	if planned == 0 || !s.Leads() {
		s.raised = 0
		return err
	}
	return s.raise(ctx, deployment, planned)
}

// plan returns the replicas for a load; 0 if the Deployment must be left alone.
func (s *Scaler) plan(ctx context.Context, load float64) (deployment string, replicas int32, err error) {
	var hpa autoscalingv2.HorizontalPodAutoscaler
	if err := s.API.Get(ctx, "/apis/autoscaling/v2", "horizontalpodautoscalers/"+s.HPA, &hpa); err != nil {
		// KEDA deletes the HPA while it is paused, so a missing HPA also means that no edges can be added.
		s.limited.Store(apierrors.IsNotFound(err))
		return "", 0, err
	}
	if paused(&hpa) {
		s.limited.Store(true)
		return "", 0, nil
	}

	target := hpa.Spec.ScaleTargetRef
	milliPerPod := milliTarget(&hpa)
	if target.Kind != "Deployment" {
		return "", 0, fmt.Errorf("the HPA scales a %s, but only a Deployment is supported", target.Kind)
	}
	if milliPerPod <= 0 {
		return "", 0, fmt.Errorf("the HPA would remove them again; give it the metric %s with an AverageValue", adapter.MetricName)
	}

	needed := math.Ceil(math.Floor(load*1000) / float64(milliPerPod))
	limit := float64(hpa.Spec.MaxReplicas)
	s.limited.Store(needed > limit)
	return target.Name, int32(min(needed, limit)), nil
}

var errUndone = errors.New("something else has removed planned edges, so scaling is left to the HPA for a while; check that the Deployment's manifest sets no replicas")

// raise increases the Deployment's replicas to the planned number, unless another writer has recently undone that.
func (s *Scaler) raise(ctx context.Context, deployment string, planned int32) error {
	const group = "/apis/apps/v1"
	name := "deployments/" + deployment + "/scale"
	s.raised = min(s.raised, planned)
	var scale autoscalingv1.Scale
	if err := s.API.Get(ctx, group, name, &scale); err != nil {
		return err
	}

	current := scale.Spec.Replicas
	switch {
	case current == 0: // scaling to zero turns the HPA off, so add no edges either
		s.raised = 0
		return nil
	case current >= planned:
		return nil
	case current < s.raised:
		// The HPA would have kept these edges, so another writer has removed them. Pause instead of competing with it.
		s.raised = 0
		s.yieldUntil = time.Now().Add(yieldFor)
	}
	if time.Now().Before(s.yieldUntil) {
		return errUndone
	}

	scale.Spec.Replicas = planned
	if err := s.API.Update(ctx, group, name, &scale); err != nil {
		return err
	}

	s.raised = planned
	s.ScaleUps.Inc()
	s.Log.Info("added edges", "deployment", deployment, "from", current, "to", planned)
	return nil
}

// milliTarget returns the HPA's target for the forecast in thousandths; 0 if it has none. KEDA adds a prefix to the
// metric's name.
func milliTarget(hpa *autoscalingv2.HorizontalPodAutoscaler) int64 {
	for _, m := range hpa.Spec.Metrics {
		if e := m.External; e != nil && strings.HasSuffix(e.Metric.Name, adapter.MetricName) && e.Target.AverageValue != nil {
			return e.Target.AverageValue.MilliValue()
		}
	}
	return 0
}

// paused reports whether an operator has turned scaling up off. KEDA deletes the HPA of a paused ScaledObject, and
// otherwise copies its annotations to the HPA.
func paused(hpa *autoscalingv2.HorizontalPodAutoscaler) bool {
	if b := hpa.Spec.Behavior; b != nil && b.ScaleUp != nil && b.ScaleUp.SelectPolicy != nil && *b.ScaleUp.SelectPolicy == autoscalingv2.DisabledPolicySelect {
		return true
	}
	byKEDA, _ := strconv.ParseBool(hpa.Annotations["autoscaling.keda.sh/paused"]) // false if it is missing
	return byKEDA || hpa.Annotations["autoscaling.keda.sh/paused-replicas"] != "" || hpa.DeletionTimestamp != nil
}
