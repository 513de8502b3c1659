package lease

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strconv"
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
)

var until = await.True

// A store is the only Lease of a Kubernetes API. As there, a write is refused if the
// Lease has changed since it was read.
type store struct {
	t *testing.T

	mu      sync.Mutex // guards the fields below
	lease   *coordination.Lease
	version int
}

func (s *store) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	s.mu.Lock()
	defer s.mu.Unlock()
	const all = "/apis/coordination.k8s.io/v1/namespaces/live/leases"
	refuse := func(code int, reason metav1.StatusReason) {
		w.Header().Set("Content-Type", "application/json")
		w.WriteHeader(code)
		_ = json.NewEncoder(w).Encode(metav1.Status{TypeMeta: metav1.TypeMeta{Kind: "Status", APIVersion: "v1"}, Status: "Failure", Code: int32(code), Reason: reason})
	}
	request := r.Method + " " + r.URL.Path
	if request == "GET "+all+"/predictor" {
		if s.lease == nil {
			refuse(http.StatusNotFound, metav1.StatusReasonNotFound)
			return
		}
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(s.lease)
		return
	}
	var written coordination.Lease
	if err := json.NewDecoder(r.Body).Decode(&written); err != nil || written.Name != "predictor" {
		s.t.Errorf("%s: %q, %v", request, written.Name, err)
	}
	switch {
	case request == "POST "+all && s.lease != nil:
		refuse(http.StatusConflict, metav1.StatusReasonAlreadyExists)
		return
	case request == "PUT "+all+"/predictor" && (s.lease == nil || written.ResourceVersion != s.lease.ResourceVersion):
		refuse(http.StatusConflict, metav1.StatusReasonConflict)
		return
	case request != "POST "+all && request != "PUT "+all+"/predictor":
		s.t.Errorf("%s is asked for", request)
	}
	s.put(&written)
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(s.lease)
}

func (s *store) put(l *coordination.Lease) {
	s.version++
	l.TypeMeta = metav1.TypeMeta{Kind: "Lease", APIVersion: "coordination.k8s.io/v1"}
	l.ResourceVersion = strconv.Itoa(s.version)
	s.lease = l
}

// change is a write by another process.
func (s *store) change(how func(*coordination.Lease)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	l := s.lease.DeepCopy()
	how(l)
	s.put(l)
}

// current returns the Lease. A later write does not change the result.
func (s *store) current() *coordination.Lease {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.lease
}

func (s *store) holder() string { return value(s.current().Spec.HolderIdentity) }

// kubeconfig returns a file for connecting to an API server.
func kubeconfig(t *testing.T, url string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "kubeconfig")
	text := fmt.Sprintf(`{apiVersion: v1, kind: Config, current-context: a, contexts: [{name: a, context: {cluster: a}}], clusters: [{name: a, cluster: {server: %q}}]}`, url)
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// A candidate reaches the store without a network, so that it can run in a synctest
// bubble. On a busy machine with a real clock, a leader may miss its renewals.
type candidate struct {
	*Elector
	store       *store
	partitioned atomic.Bool // its requests fail
	load        atomic.Int64
	stop        func()
}

func (c *candidate) RoundTrip(r *http.Request) (*http.Response, error) {
	if c.partitioned.Load() {
		return nil, errors.New("no route to host")
	}
	w := httptest.NewRecorder()
	c.store.ServeHTTP(w, r)
	return w.Result(), nil
}

func (s *store) candidate(name string) *candidate {
	s.t.Helper()
	e, err := Open(Config{Name: "predictor", Namespace: "live", Identity: name, Kubeconfig: kubeconfig(s.t, "http://api.invalid"), Duration: time.Second}, slog.New(slog.DiscardHandler))
	if err != nil {
		s.t.Fatal(err)
	}
	c := &candidate{Elector: e, store: s}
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
		s := &store{t: t}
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
		s := &store{t: t}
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
		s := &store{t: t}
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
	api := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, err := io.ReadAll(r.Body)
		if err != nil {
			t.Error(err)
		}
		request = append(request, r.Method+" "+r.URL.String()+" "+r.Header.Get("Content-Type")+" "+string(body))
		w.Header().Set("Content-Type", "application/json")
		if r.Method == http.MethodGet {
			_, _ = io.WriteString(w, `{"kind":"PodList","apiVersion":"v1","items":[{"metadata":{"name":"edge"},"status":{"podIP":"10.0.0.1"}}]}`)
			return
		}
		_, _ = io.WriteString(w, `{"kind":"Pod","apiVersion":"v1","metadata":{"name":"edge"}}`)
	}))
	defer api.Close()
	pods, err := Config{Namespace: "live", Kubeconfig: kubeconfig(t, api.URL), Duration: time.Minute}.Pods()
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
		"GET /api/v1/namespaces/live/pods?labelSelector=app%3Dedge&resourceVersion=0&timeout=20s  ",
		`PATCH /api/v1/namespaces/live/pods/edge?timeout=20s application/merge-patch+json {"a":1}`,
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
