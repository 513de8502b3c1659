package lease

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	coordination "k8s.io/api/coordination/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/rest"

	"github.com/barrage-im/barrage/predictor/kubeconf"
	"github.com/barrage-im/barrage/protocol/testkit/await"
	"github.com/barrage-im/barrage/protocol/testkit/fakekube"
)

var until = await.True

const leaseKey = "live/leases/predictor"

// A store is a Kubernetes API in which only the Lease may be used.
type store struct {
	t   *testing.T
	api *fakekube.Cluster
}

func newStore(t *testing.T) *store {
	s := &store{t: t, api: fakekube.New(t, "test")}
	s.api.Intercept(func(r *fakekube.Request) int {
		if r.Key() != leaseKey || !slices.Contains([]string{"get", "create", "update"}, r.Verb) {
			t.Errorf("unexpected request: %s %s", r.Verb, r.Key())
		}
		return 0
	})
	return s
}

// change is a write by another process.
func (s *store) change(how func(*coordination.Lease)) { fakekube.Update(s.api, leaseKey, how) }

func (s *store) current() *coordination.Lease {
	return fakekube.Get[*coordination.Lease](s.api, leaseKey)
}

func (s *store) holder() string { return value(s.current().Spec.HolderIdentity) }

// A candidate reaches the store without a network, so that it can run in a synctest
// bubble. On a busy machine with a real clock, a leader may miss its renewals.
type candidate struct {
	*Elector
	transport   http.RoundTripper
	partitioned atomic.Bool // its requests fail
	load        atomic.Int64
	stop        func()
}

func (c *candidate) RoundTrip(r *http.Request) (*http.Response, error) {
	if c.partitioned.Load() {
		return nil, errors.New("no route to host")
	}
	return c.transport.RoundTrip(r)
}

func (s *store) candidate(name string) *candidate {
	s.t.Helper()
	kubeconfig, transport := s.api.InProcess()
	e, err := Open(Config{Name: "predictor", Namespace: "live", Identity: name, Kubeconfig: kubeconfig, Duration: time.Second}, slog.New(slog.DiscardHandler))
	if err != nil {
		s.t.Fatal(err)
	}
	c := &candidate{Elector: e, transport: transport}
	e.Share(func() float64 { return float64(c.load.Load()) })
	e.api.(*rest.RESTClient).Client = &http.Client{Transport: c}
	ctx, cancel := context.WithCancel(s.t.Context())
	ended := make(chan error, 1)
	go func() { ended <- e.Run(ctx) }()
	c.stop = sync.OnceFunc(func() {
		cancel()
		if err := <-ended; err != nil {
			s.t.Error(err)
		}
	})
	s.t.Cleanup(c.stop)
	return c
}

func TestLeaderFailover(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStore(t)
		a := s.candidate("a")
		until(t, "the first leads", a.Leads)
		b := s.candidate("b")
		for range 20 { // longer than the Lease lasts
			time.Sleep(100 * time.Millisecond)
			if !a.Leads() || b.Leads() {
				t.Fatalf("a leads: %v, b leads: %v", a.Leads(), b.Leads())
			}
		}
		if n := value(s.current().Spec.LeaseTransitions); n != 1 {
			t.Errorf("the Lease changed hands %d times, want 1", n)
		}
		a.stop()
		begun := time.Now()
		until(t, "the second leads", b.Leads)
		if took := time.Since(begun); took > 900*time.Millisecond {
			t.Errorf("a Lease that was given back is taken after %v", took)
		}
		if a.Leads() {
			t.Error("the first still leads")
		}
	})
}

// A leader that cannot reach the API stops leading before another one starts.
func TestLeaderIsUnique(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStore(t)
		a := s.candidate("a")
		until(t, "the first leads", a.Leads)
		b := s.candidate("b")
		a.partitioned.Store(true)
		until(t, "the second leads", func() bool {
			second := b.Leads() // read first, because b only starts after a has stopped
			if second && a.Leads() {
				t.Fatal("both lead")
			}
			return second
		})
		if s.holder() != "b" {
			t.Errorf("%s holds the Lease", s.holder())
		}
	})
}

// Annotating a Lease does not end the leadership. Taking it over does.
func TestWritesOfOthersAreUnderstood(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStore(t)
		a := s.candidate("a")
		until(t, "it leads", a.Leads)
		for range 20 {
			s.change(func(l *coordination.Lease) { l.Annotations = map[string]string{"by": "somebody"} })
			time.Sleep(20 * time.Millisecond)
			if !a.Leads() {
				t.Fatal("an annotation ends the leadership")
			}
		}
		s.change(func(l *coordination.Lease) {
			l.Spec.HolderIdentity, l.Spec.RenewTime = new("other"), &metav1.MicroTime{Time: time.Now().Add(-time.Hour)} // with a wrong clock
		})
		until(t, "it no longer leads", func() bool { return !a.Leads() })
		if s.holder() != "other" {
			t.Errorf("%s holds the Lease, which was taken just now", s.holder())
		}
		until(t, "it leads again when the other is silent", a.Leads)
		if by := s.current().Annotations["by"]; by != "somebody" {
			t.Errorf("the annotation is %q", by)
		}
	})
}

func TestPodsBesideTheLease(t *testing.T) {
	var request []string
	api, server := fakekube.Start(t)
	api.Put("live/pods/edge", `{"metadata":{"labels":{"app":"edge"}},"status":{"podIP":"10.0.0.1"}}`)
	api.Intercept(func(r *fakekube.Request) int {
		request = append(request, fmt.Sprintf("%s %s %s %v", r.Method, r.URL, r.Header.Get("Content-Type"), r.Object))
		return 0
	})

	pods, err := Config{Namespace: "live", Kubeconfig: server.Kubeconfig, Duration: time.Minute}.Pods()
	if err != nil {
		t.Fatal(err)
	}
	list, err := pods.List(t.Context(), metav1.ListOptions{LabelSelector: "app=edge", ResourceVersion: "0"})
	if err != nil || len(list.Items) != 1 || list.Items[0].Status.PodIP != "10.0.0.1" {
		t.Errorf("%+v, %v", list, err)
	}
	if pod, err := pods.Patch(t.Context(), "edge", types.MergePatchType, []byte(`{"a":1}`), metav1.PatchOptions{}); err != nil || pod.Name != "edge" {
		t.Errorf("%+v, %v", pod, err)
	}
	want := []string{
		"GET /api/v1/namespaces/live/pods?labelSelector=app%3Dedge&resourceVersion=0&timeout=20s  map[]",
		`PATCH /api/v1/namespaces/live/pods/edge?timeout=20s application/merge-patch+json map[a:1]`,
	}
	if !slices.Equal(request, want) {
		t.Errorf("%q is asked, want %q", request, want)
	}
}

func TestWithoutALeaseOneLeads(t *testing.T) {
	e, err := Open(Config(kubeconf.DefaultLease()), slog.New(slog.DiscardHandler))
	if err != nil || !e.Leads() {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := e.Run(ctx); err != nil {
		t.Error(err)
	}
	c := Config(kubeconf.DefaultLease())
	c.Name = "predictor"
	if _, err := Open(c, slog.New(slog.DiscardHandler)); err == nil || !strings.Contains(err.Error(), "lease.kubeconfig") {
		t.Errorf("outside of a cluster: %v", err)
	}
}
