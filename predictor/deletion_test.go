package predictor

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/types"
)

// pod is a running pod, with a cost unless that is empty.
func pod(name, ip, cost string) *corev1.Pod {
	p := &corev1.Pod{
		ObjectMeta: metav1.ObjectMeta{Name: name, Namespace: "live", Labels: map[string]string{"app": "edge"}, Annotations: map[string]string{"other": "stays"}},
		Status:     corev1.PodStatus{Phase: corev1.PodRunning, PodIP: ip},
	}
	if cost != "" {
		p.Annotations[corev1.PodDeletionCost] = cost
	}
	return p
}

// A cluster is the pods of a namespace, with a deletion that updates them.
type cluster struct {
	t *testing.T
	*deletion

	mu      sync.Mutex // guards the fields below
	all     []*corev1.Pod
	writes  int
	refused string // "list", "patch", or the name of a pod
}

func newCluster(t *testing.T, leads func() bool, pods ...*corev1.Pod) *cluster {
	t.Helper()
	s := serviceOf(t, testConfig(), &fake{load: daily})
	cfg := defaultDeletionCost()
	cfg.Pods = "app=edge"
	if err := cfg.Validate(); err != nil {
		t.Fatal(err)
	}
	slices.SortFunc(pods, func(a, b *corev1.Pod) int { return strings.Compare(a.Name, b.Name) }) // as Kubernetes lists them
	c := &cluster{t: t, all: pods}
	c.deletion = newDeletion(cfg, c, leads, s.log, s.m)
	return c
}

func (c *cluster) refuse(what string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.refused = what
}

func (c *cluster) List(_ context.Context, o metav1.ListOptions) (*corev1.PodList, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	wanted, err := labels.Parse(o.LabelSelector)
	if err != nil || c.refused == "list" {
		return nil, errors.Join(errors.New("refused"), err)
	}
	list := &corev1.PodList{}
	for _, p := range c.all {
		if wanted.Matches(labels.Set(p.Labels)) {
			list.Items = append(list.Items, *p.DeepCopy())
		}
	}
	return list, nil
}

// Patch merges the top level of the annotations, as Kubernetes does.
func (c *cluster) Patch(_ context.Context, name string, kind types.PatchType, patch []byte, _ metav1.PatchOptions, _ ...string) (*corev1.Pod, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.writes++
	if c.refused == "patch" || c.refused == name {
		return nil, errors.New("refused")
	}
	i := slices.IndexFunc(c.all, func(p *corev1.Pod) bool { return p.Name == name })
	if i < 0 || kind != types.MergePatchType {
		return nil, fmt.Errorf("%s patch of %s", kind, name)
	}
	// Decoding into a map adds to it.
	return c.all[i], json.Unmarshal(patch, c.all[i])
}

// costs returns the costs of all pods, and the number of writes.
func (c *cluster) costs() (all string, writes int) {
	c.t.Helper()
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, p := range c.all {
		all += fmt.Sprintf(" %s:%s", p.Name, p.Annotations[corev1.PodDeletionCost])
		if p.Annotations["other"] != "stays" {
			c.t.Errorf("%s lost an annotation of another process", p.Name)
		}
	}
	return strings.TrimSpace(all), c.writes
}

func (c *cluster) failures() float64 {
	return testutil.ToFloat64(c.m.errors.WithLabelValues(errorDeletion))
}

func TestDeletionCostsAreFetchedFromEdges(t *testing.T) {
	ending, starting, core := pod("ending", "10.0.0.5", "7"), pod("starting", "", ""), pod("core", "10.0.0.6", "")
	ending.DeletionTimestamp, ending.Finalizers = &metav1.Time{Time: time.Now()}, []string{"a/b"}
	starting.Status.Phase = corev1.PodPending
	core.Labels["app"] = "core"
	c := newCluster(t, nil, pod("busy", "10.0.0.1", ""), pod("calm", "fd00::2", "9000"), pod("deaf", "10.0.0.3", "500"), pod("odd", "10.0.0.4", "much"), ending, starting, core)
	pages := map[string]string{
		"10.0.0.1:8090":  "barrage_edge_connections 9000\n",
		"[fd00::2]:8090": "barrage_edge_connections 12\n",
		"10.0.0.3:8090":  "barrage_edge_con",
		"10.0.0.4:8090":  "barrage_edge_connections 3\n",
	}
	c.fetch = func(ctx context.Context, address string) (float64, error) {
		page, ok := pages[address]
		if !ok {
			t.Errorf("%s is asked", address)
		}
		edge := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = fmt.Fprint(w, page) }))
		defer edge.Close()
		return connections(ctx, strings.TrimPrefix(edge.URL, "http://"), time.Minute)
	}
	const want = "busy:9000 calm:12 core: deaf:500 ending:7 odd:3 starting:"
	for range 2 { // the second time nothing has to be written
		c.updateCosts(t.Context())
		if got, writes := c.costs(); got != want || writes != 3 {
			t.Errorf("%s after %d writes, want %s after 3", got, writes, want)
		}
	}
	if n, written := c.failures(), testutil.ToFloat64(c.m.costs); n != 2 || written != 3 {
		t.Errorf("%v failures and %v writes are counted, want 2 of the deaf edge, and 3", n, written)
	}
}

// Every write is sent to all processes that watch pods, so the number of writes must
// be small.
func TestWritesAreBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var pods []*corev1.Pod
		for i := range 60 {
			pods = append(pods, pod(fmt.Sprintf("edge-%02d", i), fmt.Sprintf("10.0.0.%d", i), ""))
		}
		var leads atomic.Bool
		c := newCluster(t, leads.Load, pods...)
		var mu sync.Mutex // guards n
		n := 0
		c.fetch = func(context.Context, string) (float64, error) {
			mu.Lock()
			defer mu.Unlock()
			n++
			return []float64{1000, 2000}[(n-1)/len(pods)%2], nil // by look
		}
		stop := inBackground(t, c.Run)
		defer stop()
		synctest.Sleep(10 * time.Minute)
		if _, writes := c.costs(); writes != 0 || n != 0 {
			t.Errorf("a predictor that does not lead asked %d times and wrote %d times", n, writes)
		}
		leads.Store(true)
		synctest.Sleep(10 * time.Minute)
		if _, writes := c.costs(); writes > 20*c.cfg.Writes || writes < 60 {
			t.Errorf("%d writes in 20 looks", writes)
		}
	})
}

func TestDeletionCostsSurviveFailures(t *testing.T) {
	c := newCluster(t, nil, pod("a", "10.0.0.1", "5"), pod("b", "10.0.0.2", "5"), pod("c", "10.0.0.3", "5"))
	c.fetch = func(context.Context, string) (float64, error) { return 100, nil }
	for _, step := range []struct {
		refused, want string
		failures      float64
	}{
		{"list", "a:5 b:5 c:5", 1},
		{"patch", "a:5 b:5 c:5", 4},
		{"b", "a:100 b:5 c:100", 5}, // one failure does not delay the other edges
		{"", "a:100 b:100 c:100", 5},
	} {
		c.refuse(step.refused)
		c.updateCosts(t.Context())
		if got, _ := c.costs(); got != step.want || c.failures() != step.failures {
			t.Errorf("%q refused: %s, %v failures; want %s, %v", step.refused, got, c.failures(), step.want, step.failures)
		}
	}
}

func TestDeletionCostMisconfigured(t *testing.T) {
	for wantText, change := range map[string]func(*DeletionCost){
		"pods":   func(c *DeletionCost) { c.Pods = "=edge" },
		"port":   func(c *DeletionCost) { c.Port = 0 },
		"every":  func(c *DeletionCost) { c.Every = time.Second },
		"writes": func(c *DeletionCost) { c.Writes = 1000 },
	} {
		cfg := testConfig()
		cfg.DeletionCost.Pods = "app=edge"
		change(&cfg.DeletionCost)
		if _, err := openDeletion(cfg, nil, nil, nil); err == nil || !strings.HasPrefix(err.Error(), wantText+" ") {
			t.Errorf("%s: %v", wantText, err)
		}
	}
	cfg := testConfig()
	if d, err := openDeletion(cfg, nil, nil, nil); d != nil || err != nil {
		t.Errorf("without pods: %v, %v", d, err)
	}
	cfg.DeletionCost.Pods = "app=edge"
	if _, err := openDeletion(cfg, nil, nil, nil); err == nil || !strings.Contains(err.Error(), "lease.kubeconfig") {
		t.Errorf("outside of a cluster: %v", err)
	}
}
