package scale

import (
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/testutil"
	autoscalingv1 "k8s.io/api/autoscaling/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime/schema"
)

const edgeHPA = `{"metadata":{},"spec":{"scaleTargetRef":{"kind":"Deployment","name":"edge"},"maxReplicas":60,"behavior":{},
"metrics":[{"type":"Resource"},{"external":{"metric":{"name":"barrage_predicted_load"},"target":{"averageValue":"20k"}}}]}}`

// A cluster has one HPA and its Deployment, whose replicas also serve as its version.
type cluster struct {
	hpa       string
	replicas  int32
	meanwhile int32 // replicas that another process sets after the next read
	revert    bool  // another process undoes every write
	err       error
}

func (c *cluster) Get(_ context.Context, _, name string, into any) error {
	switch {
	case name == "horizontalpodautoscalers/edge" && c.hpa != "":
		return json.Unmarshal([]byte(c.hpa), into)
	case name == "deployments/edge/scale":
		s := into.(*autoscalingv1.Scale)
		s.Spec.Replicas, s.ResourceVersion = c.replicas, strconv.Itoa(int(c.replicas))
		if c.meanwhile > 0 {
			c.replicas, c.meanwhile = c.meanwhile, 0
		}
		return nil
	}
	return apierrors.NewNotFound(schema.GroupResource{}, name)
}

func (c *cluster) Update(_ context.Context, _, name string, object any) error {
	s := object.(*autoscalingv1.Scale)
	if s.ResourceVersion != "" && s.ResourceVersion != strconv.Itoa(int(c.replicas)) {
		return apierrors.NewConflict(schema.GroupResource{}, name, errors.New("modified"))
	}
	if c.err == nil && !c.revert {
		c.replicas = s.Spec.Replicas
	}
	return c.err
}

func TestScaler(t *testing.T) {
	with := func(from, to string) cluster {
		return cluster{hpa: strings.Replace(edgeHPA, from, to, 1), replicas: 50}
	}
	for name, c := range map[string]struct {
		cluster
		want                     int32
		writes                   float64
		follower, fails, limited bool
	}{
		"within the tolerance": {cluster: with("", ""), want: 52, writes: 1},
		"KEDA":                 {cluster: with("barrage_", "s2-barrage_"), want: 52, writes: 1},
		"another target":       {cluster: with("20k", "19k"), want: 55, writes: 1},
		"maximum":              {cluster: with("60", "51"), want: 51, writes: 1, limited: true},
		"follower":             {cluster: with("", ""), want: 50, follower: true},
		"more than planned":    {cluster: cluster{hpa: edgeHPA, replicas: 55}, want: 55},
		"scaled to zero":       {cluster: cluster{hpa: edgeHPA}},
		"no HPA":               {cluster: cluster{replicas: 50}, want: 50, fails: true, limited: true},
		"no metric":            {cluster: with("predicted_", ""), want: 50, fails: true},
		"StatefulSet":          {cluster: with("Deployment", "StatefulSet"), want: 50, fails: true},
		"paused":               {cluster: with("{}", `{"annotations":{"autoscaling.keda.sh/paused":"true"}}`), want: 50, limited: true},
		"scale-up disabled":    {cluster: with(`"behavior":{}`, `"behavior":{"scaleUp":{"selectPolicy":"Disabled"}}`), want: 50, limited: true},
		"HPA adds more first":  {cluster: cluster{hpa: edgeHPA, replicas: 50, meanwhile: 58}, want: 58},
		"HPA adds fewer first": {cluster: cluster{hpa: edgeHPA, replicas: 50, meanwhile: 51}, want: 52, writes: 1},
		"forbidden":            {cluster: cluster{hpa: edgeHPA, replicas: 50, err: errors.New("forbidden")}, want: 50, fails: true},
		"writes are undone":    {cluster: cluster{hpa: edgeHPA, replicas: 50, revert: true}, want: 50, writes: 2, fails: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			counter := func() prometheus.Counter { return prometheus.NewCounter(prometheus.CounterOpts{Name: "n"}) }
			s := &Scaler{
				API: &c.cluster, HPA: "edge", Load: func() float64 { return 52 * 20_000 }, Leads: func() bool { return !c.follower },
				Log: slog.New(slog.DiscardHandler), Planned: prometheus.NewGauge(prometheus.GaugeOpts{Name: "n"}), ScaleUps: counter(), Errors: counter(),
			}
			ctx, cancel := context.WithTimeout(t.Context(), yieldFor+time.Minute)
			defer cancel()
			err := s.Run(ctx)
			writes, fails := testutil.ToFloat64(s.ScaleUps), testutil.ToFloat64(s.Errors) > 0
			if err != nil || c.replicas != c.want || writes != c.writes || fails != c.fails || s.Limited() != c.limited {
				t.Errorf("%s: %d replicas after %v writes, want %d after %v; failed %v, limited %v, %v", name, c.replicas, writes, c.want, c.writes, fails, s.Limited(), err)
			}
		})
	}
}
