package observe

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"testing"

	"k8s.io/client-go/rest"

	"github.com/barrage-im/barrage/fleet/gitops/observe/observetest"
)

var place = Place{Namespace: "barrage", Folder: "clusters/eu/eu-1", FluxNamespace: "flux-system", Source: "flux-system"}

// served is a cluster whose API server is a function.
func served(t *testing.T, serve http.HandlerFunc) *Cluster {
	t.Helper()
	s := httptest.NewServer(serve)
	t.Cleanup(s.Close)
	c, err := New(&rest.Config{Host: s.URL}, place)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// api responds as an API server does, by path. Unknown paths return 404. The tests of
// fleet/test/lab use a real API server.
func api(t *testing.T, responses map[string]string, code int) *Cluster {
	t.Helper()
	return served(t, func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		body, ok := responses[r.URL.Path]
		switch {
		case code != 0:
			w.WriteHeader(code)
			body = `{"kind":"Status","apiVersion":"v1","status":"Failure","message":"no","code":` + map[int]string{401: `401,"reason":"Unauthorized"`, 403: `403,"reason":"Forbidden"`}[code] + `}`
		case !ok:
			w.WriteHeader(http.StatusNotFound)
			body = `{"kind":"Status","apiVersion":"v1","status":"Failure","message":"not found","reason":"NotFound","code":404}`
		}
		_, _ = w.Write([]byte(body))
	})
}

const (
	flux = "/apis/kustomize.toolkit.fluxcd.io/v1/namespaces/flux-system/kustomizations"
	repo = "/apis/source.toolkit.fluxcd.io/v1/namespaces/flux-system/gitrepositories/flux-system"
)

func responses() map[string]string {
	kustomization := func(name, ready, reason, message string, observed int) string {
		return `{"apiVersion":"kustomize.toolkit.fluxcd.io/v1","kind":"Kustomization","metadata":{"name":"` + name + `","generation":2},"spec":{"path":"./clusters/eu/eu-1/` + strings.TrimPrefix(name, "barrage-") + `","suspend":` + strconv.FormatBool(name == "barrage-base") + `},
			"status":{"lastAppliedRevision":"main@sha1:a","lastAttemptedRevision":"main@sha1:b","observedGeneration":` + strconv.Itoa(observed) + `,"conditions":[{"type":"Healthy","status":"True"},{"type":"Ready","status":"` + ready + `","reason":"` + reason + `","message":"` + message + `"}]}}`
	}
	return map[string]string{
		repo: `{"apiVersion":"source.toolkit.fluxcd.io/v1","kind":"GitRepository","metadata":{"name":"flux-system"},"status":{"artifact":{"revision":"main@sha1:b"},"conditions":[{"type":"Ready","status":"True"}]}}`,
		flux: `{"apiVersion":"kustomize.toolkit.fluxcd.io/v1","kind":"KustomizationList","items":[` +
			strings.Replace(kustomization("flux-system", "True", "ReconciliationSucceeded", "", 2), "/flux-system\",\"suspend", "\",\"suspend", 1) + "," +
			kustomization("barrage-predictor", "False", "DependencyNotReady", "waits", 2) + "," +
			kustomization("barrage-edge", "False", "HealthCheckFailed", "timeout\\n  waiting", 2) + "," +
			kustomization("barrage-core", "True", "ReconciliationSucceeded", "", 1) + "," +
			kustomization("barrage-base", "Unknown", "Progressing", "", 2) + `]}`,
		"/apis/apps/v1/namespaces/barrage/deployments":  `{"apiVersion":"apps/v1","kind":"DeploymentList","items":[{"apiVersion":"apps/v1","kind":"Deployment","metadata":{"name":"edge"},"spec":{"replicas":3,"template":{"spec":{"containers":[{"image":"r/b@sha256:1"}]}}},"status":{"readyReplicas":2}}]}`,
		"/apis/apps/v1/namespaces/barrage/statefulsets": `{"apiVersion":"apps/v1","kind":"StatefulSetList","items":[]}`,
		"/api/v1/namespaces/barrage/services":           `{"apiVersion":"v1","kind":"ServiceList","items":[]}`,
		"/api/v1/namespaces/flux-system/events": `{"apiVersion":"v1","kind":"EventList","items":[
			{"apiVersion":"v1","kind":"Event","metadata":{"name":"1"},"type":"Warning","lastTimestamp":"2026-01-02T03:04:06Z","message":"failed","involvedObject":{"name":"barrage-edge"}},
			{"apiVersion":"v1","kind":"Event","metadata":{"name":"2"},"type":"Normal","lastTimestamp":"2026-01-02T03:04:05Z","message":"fine","involvedObject":{"name":"barrage-core"}}]}`,
	}
}

func TestClusterIsRead(t *testing.T) {
	s := api(t, responses(), 0).Status(t.Context())
	if !s.Known || s.Fetched != "main@sha1:b" || s.Source != "" || len(s.Parts) != 4 {
		t.Fatalf("%+v", s)
	}
	base, core, edge, predictor := s.Parts[0], s.Parts[1], s.Parts[2], s.Parts[3]
	if !base.Suspended || base.Ready || base.Failed {
		t.Errorf("progressing and suspended: %+v", base)
	}
	if !core.Ready || core.Observed != 1 || core.Generation != 2 || core.Applied != "main@sha1:a" || core.Attempted != "main@sha1:b" {
		t.Errorf("ready, of an older generation: %+v", core)
	}
	if !edge.Failed || edge.Message != "timeout waiting" {
		t.Errorf("failed: %+v", edge)
	}
	if predictor.Failed || predictor.Ready {
		t.Errorf("waits for another part: %+v", predictor)
	}
	if p := s.Replicas["edge"]; p != (Pods{3, 2, "r/b@sha256:1"}) {
		t.Errorf("%+v", p)
	}
	gone := responses()
	gone[flux] = strings.Replace(gone[flux], "HealthCheckFailed", "ArtifactFailed", 1)
	if edge := api(t, gone, 0).Status(t.Context()).Parts[2]; edge.Failed || edge.Ready {
		t.Errorf("the repository's files are gone: %+v", edge)
	}
	if s.Event != "2026-01-02T03:04:06Z warning: barrage-edge: failed" {
		t.Error(s.Event)
	}
}

// If any part of a cluster cannot be read, its status is unknown and has the reason.
func TestUnreadableCluster(t *testing.T) {
	part := responses()
	delete(part, "/apis/apps/v1/namespaces/barrage/statefulsets")
	down, err := New(&rest.Config{Host: "http://127.0.0.1:1"}, place)
	if err != nil {
		t.Fatal(err)
	}
	for wantText, c := range map[string]*Cluster{
		"expired":            api(t, responses(), 401),
		"access denied":      api(t, responses(), 403),
		"Flux is not set up": api(t, nil, 0),
		"not found":          api(t, part, 0),
		"does not answer":    down,
	} {
		if s := c.Status(t.Context()); s.Known || !strings.Contains(s.Why, wantText) || len(s.Parts) > 0 {
			t.Errorf("%s: %+v", wantText, s)
		}
	}
	if _, err := Open("/none/kubeconfig", "eu-1", place); err == nil || !strings.Contains(err.Error(), "eu-1") {
		t.Error(err)
	}
}

// A copied or swapped entry of a kubeconfig leads to another cluster, which must be
// detected.
func TestContextThatLeadsElsewhere(t *testing.T) {
	for _, there := range []string{"clusters/us/us-1", "clusters/eu/eu-10"} {
		other := responses()
		other[flux] = strings.ReplaceAll(other[flux], "clusters/eu/eu-1", there)
		c := api(t, other, 0)
		if s := c.Status(t.Context()); s.Known || len(s.Parts) > 0 || !strings.Contains(s.Why, "another cluster: Flux applies "+there+" there, not clusters/eu/eu-1; correct") {
			t.Errorf("%+v", s)
		}
		if _, err := c.Samples(t.Context(), 8090); err == nil || !strings.Contains(err.Error(), "another cluster") {
			t.Errorf("its edges were read: %v", err)
		}
	}
}

func TestBlockedSyncNamesTheCommandThatResumes(t *testing.T) {
	const workload = "/apis/apps/v1/namespaces/barrage/deployments"
	for wantText, change := range map[string]func(map[string]string){
		"flux resume source git flux-system": func(a map[string]string) {
			a[repo] = strings.Replace(a[repo], `"status"`, `"spec":{"suspend":true},"status"`, 1)
		},
		"flux resume kustomization flux-system": func(a map[string]string) {
			a[flux] = strings.Replace(a[flux], `"suspend":false`, `"suspend":true`, 1)
		},
		"kubectl -n barrage rollout resume deployment/edge": func(a map[string]string) {
			a[workload] = strings.Replace(a[workload], `"name":"edge"},"spec":{`, `"name":"edge","namespace":"barrage"},"spec":{"paused":true,`, 1)
		},
		"kubectl -n barrage annotate deployment/edge kustomize.toolkit.fluxcd.io/reconcile-": func(a map[string]string) {
			a[workload] = strings.Replace(a[workload], `"name":"edge"}`, `"name":"edge","namespace":"barrage","annotations":{"kustomize.toolkit.fluxcd.io/reconcile":"disabled"}}`, 1)
		},
	} {
		a := responses()
		change(a)
		if s := api(t, a, 0).Status(t.Context()); !s.Known || !strings.HasSuffix(s.SyncBlocked, "; "+wantText) {
			t.Errorf("%+v, want %s", s, wantText)
		}
	}
	if s := api(t, responses(), 0).Status(t.Context()); s.SyncBlocked != "" {
		t.Errorf("nothing is suspended: %q", s.SyncBlocked)
	}
}

func TestClosedPort(t *testing.T) {
	if _, err := edge(t, nil).Samples(t.Context(), 8090); err == nil || !strings.Contains(err.Error(), "edge edge-1: dial tcp4 127.0.0.1:8090: connection refused") {
		t.Error(err)
	}
}

// If a pod sends an endless page, reading stops at the limit.
func TestPageIsBounded(t *testing.T) {
	c := edge(t, func(w io.Writer) {
		for line := []byte(strings.Repeat("# nothing", 1000) + "\n"); ; {
			if _, err := w.Write(line); err != nil {
				return
			}
		}
	})
	if _, err := c.Samples(t.Context(), 8090); err == nil || !strings.Contains(err.Error(), "edge-1: its page of metrics is longer than") {
		t.Error(err)
	}
}

// edge is a cluster with one edge, which serves a page of metrics.
func edge(t *testing.T, page func(io.Writer)) *Cluster {
	t.Helper()
	return served(t, func(w http.ResponseWriter, r *http.Request) {
		if strings.HasSuffix(r.URL.Path, "/pods/edge-1/portforward") {
			observetest.Forward(w, r, page)
			return
		}
		w.Header().Set("Content-Type", "application/json")
		_, _ = w.Write([]byte(`{"kind":"PodList","apiVersion":"v1","items":[{"metadata":{"name":"edge-1","uid":"1"},"status":{"podIP":"10.0.0.1"}}]}`))
	})
}

func TestNewestEventIsOnLaterPage(t *testing.T) {
	c := served(t, func(w http.ResponseWriter, r *http.Request) {
		body := responses()[r.URL.Path]
		switch {
		case r.URL.Query().Get("continue") == "more":
			body = `{"apiVersion":"v1","kind":"EventList","items":[{"eventTime":"2026-01-02T03:04:06.500000Z","message":"newest","involvedObject":{"name":"z"}}]}`
		case strings.HasSuffix(r.URL.Path, "/events"):
			body = strings.Replace(body, `"items"`, `"metadata":{"continue":"more"},"items"`, 1)
		case body == "":
			http.NotFound(w, r)
			return
		}
		w.Header().Set("Content-Type", "application/json")
		_, _ = io.WriteString(w, body)
	})
	if s := c.Status(t.Context()); s.Event != "2026-01-02T03:04:06Z z: newest" {
		t.Errorf("%+v", s)
	}
}

func TestFailedApplyMayPass(t *testing.T) {
	for reason, want := range map[string]bool{"ReconciliationFailed": true, "HealthCheckFailed": false} {
		a := responses()
		a[flux] = strings.Replace(a[flux], "HealthCheckFailed", reason, 1)
		if edge := api(t, a, 0).Status(t.Context()).Parts[2]; !edge.Failed || edge.MayPass != want {
			t.Errorf("%s: %+v", reason, edge)
		}
	}
}

func TestEncryptedSecretsAreNoSignOfAnotherCluster(t *testing.T) {
	a := responses()
	a[flux] = strings.NewReplacer("barrage-base", "barrage-secrets", "./clusters/eu/eu-1/base", "./secrets/eu-1").Replace(a[flux])
	if s := api(t, a, 0).Status(t.Context()); !s.Known || len(s.Parts) != 4 {
		t.Errorf("%+v", s)
	}
}

func TestVersionIgnoresUserImages(t *testing.T) {
	a := responses()
	a["/apis/apps/v1/namespaces/barrage/deployments"] = `{"apiVersion":"apps/v1","kind":"DeploymentList","items":[
		{"metadata":{"name":"edge"},"spec":{"template":{"spec":{"containers":[{"name":"agent","image":"a"},{"name":"edge","image":"b"}]}}}},
		{"metadata":{"name":"bot","labels":{"kustomize.toolkit.fluxcd.io/name":"barrage-extra"}}}]}`
	if s := api(t, a, 0).Status(t.Context()); len(s.Replicas) != 1 || s.Replicas["edge"].Image != "b" {
		t.Errorf("%+v", s)
	}
}
