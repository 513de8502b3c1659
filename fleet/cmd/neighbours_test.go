package cmd

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/barrage-im/barrage/fleet/gitops/check"
	"github.com/barrage-im/barrage/fleet/gitops/rollout/gittest"
	"github.com/barrage-im/barrage/protocol/testkit/need"
	"github.com/barrage-im/barrage/protocol/transport"
)

// status checks what status prints, and whether --wait is satisfied.
func (w *world) status(settled bool, wantText string, more ...string) {
	w.t.Helper()
	out, err := run(w.t, append([]string{"status", w.desc, "--kubeconfig", w.kubeconfig, "--wait", "1ns"}, more...)...)
	if (err == nil) != settled || !strings.Contains(out, wantText) {
		w.t.Errorf("want %q: %v\n%s", wantText, err, out)
	}
}

func (w *world) refuses(wantText string) {
	w.t.Helper()
	before := w.head()
	_, err := w.run("rollout")
	wantError(w.t, err, wantText)
	wantEqual(w.t, "head", w.head(), before)
}

func TestExistingFlux(t *testing.T) {
	need.Tier(t, need.Slow)
	w := newWorld(t)
	w.edit(next, "1.5.0")
	own := w.text()
	existing := own + "flux: {existing: true, namespace: gitops}\n"
	w.save(existing)
	w.refuses("ap-1: the fleet runs with its own Flux there")

	w.mu.Lock()
	w.existing, w.level = true, 1
	w.mu.Unlock()
	for _, text := range []string{own, own + "flux: {existing: true}\n"} {
		w.save(text)
		w.refuses("set flux: {existing: true, namespace: gitops}")
		w.status(false, "runs with an existing Flux there")
	}

	w.save(existing)
	if _, err := w.run("rollout"); err != nil || w.runs("ap-1") != next {
		t.Fatal(err)
	}
	w.clusters["eu-1"].Put("gitops/events/1", `{"lastTimestamp":"2026-01-02T03:04:05Z","message":"ours","involvedObject":{"name":"barrage-edge"}}`)
	w.clusters["eu-1"].Put("gitops/events/2", `{"lastTimestamp":"2026-01-02T03:04:06Z","message":"theirs","involvedObject":{"name":"flux-system"}}`)
	w.status(true, "barrage-edge: ours")
	if _, err := w.run("rollback", "a test"); err != nil || w.runs("ap-1") != good {
		t.Error(err)
	}
	w.mu.Lock()
	w.sourceSuspended["eu-1"] = true
	w.mu.Unlock()
	w.status(false, "flux resume source git barrage -n gitops")
}

func TestRoleThatCannotListServicesStillWorks(t *testing.T) {
	w := newWorld(t)
	w.clusters["eu-1"].Fail("services", http.StatusForbidden)
	w.status(true, "not checked in eu-1: the addresses of load balancers")
}

func TestForeignMetricsAPI(t *testing.T) {
	need.Tier(t, need.Slow)
	w := newWorld(t)
	eu := w.clusters["eu-1"]
	const metricsAPI = "/apiservices/v1beta1.external.metrics.k8s.io"
	eu.Put(metricsAPI, `{"spec":{"service":{"namespace":"barrage","name":"predictor"}}}`)
	w.status(true, "")
	eu.Fail("apiservices", http.StatusForbidden)
	w.status(true, "not checked in eu-1")
	eu.Fail("apiservices", 0)
	eu.Put(metricsAPI, `{"spec":{"service":{"namespace":"keda","name":"metrics"}}}`)
	w.status(false, "belongs to the Service keda/metrics")
	w.edit(next, "1.5.0")
	w.refuses("eu-1: the external metrics API belongs to")
	w.save(w.text() + "predictor: {mode: \"off\"}\n")
	if _, err := w.run("rollout"); err != nil {
		t.Error(err)
	}
}

func TestUnreachableAddressIsNotReady(t *testing.T) {
	need.Tier(t, need.Slow)
	var up atomic.Bool
	sockets := transport.NewWebSocket(transport.Options{}, func(transport.Conn) transport.Handler { return nil })
	defer sockets.Close()
	balancer := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !up.Load() {
			http.Error(w, "no targets", http.StatusBadGateway)
			return
		}
		sockets.ServeHTTP(w, r)
	}))
	defer balancer.Close()
	w := newWorld(t)
	w.save(strings.Replace(w.text(), "eu.example.com", balancer.Listener.Addr().String(), 1))
	const service = `{"metadata":{"name":"edge","labels":{"kustomize.toolkit.fluxcd.io/name":"barrage-edge"}},"spec":{"type":"LoadBalancer"}`
	w.clusters["eu-1"].Put("barrage/services/edge", service+`,"status":{"loadBalancer":{"ingress":[{"ip":"127.0.0.1"}]}}}`)
	w.status(false, "no targets")
	w.status(true, "", "--skip-endpoints")
	up.Store(true)
	w.status(true, "")

	w.clusters["eu-1"].Put("barrage/services/edge", service+"}")
	w.clusters["eu-1"].Put("barrage/events/1", `{"type":"Warning","lastTimestamp":"2026-01-02T03:04:05Z","message":"no subnet","involvedObject":{"kind":"Service","name":"edge"}}`)
	const wantText = "the load balancer of Service edge has no address: no subnet"
	w.status(false, wantText)
	w.edit(next, "1.5.0")
	if err := w.rollUntil(wantText); !errors.Is(err, context.Canceled) || w.runs("us-1") != good {
		t.Errorf("the rollout went on: %v", err)
	}
}

func TestCheckQueriesRepositoryAndRegistry(t *testing.T) {
	need.Tier(t, need.Slow)
	full := newWorld(t).remote
	empty, _ := gittest.New(t)
	kubeconfig := gittest.Write(t, t.TempDir(), "kubeconfig", `{"apiVersion":"v1","kind":"Config"}`)
	for _, c := range []struct {
		repo       string
		status     int
		git, image check.Result
		wantText   string
	}{
		{full, http.StatusOK, check.OK, check.OK, "3 problems, 0 warnings, 0 unknown"},
		{empty, http.StatusForbidden, check.Note, check.Unknown, "3 problems, 0 warnings, 1 unknown"},
		{empty + "x", http.StatusNotFound, check.Problem, check.Problem, "5 problems, 0 warnings, 0 unknown"},
	} {
		registry := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if strings.Contains(r.URL.Path, "/manifests/") {
				w.Header().Set("Content-Type", "application/vnd.oci.image.index.v1+json")
				w.Header().Set("Content-Length", "2")
				w.Header().Set("Docker-Content-Digest", good)
				w.WriteHeader(c.status)
			}
		}))
		t.Cleanup(registry.Close)
		desc := gittest.Write(t, t.TempDir(), "fleet.yaml", strings.Replace(contentOf(t, example), "registry.example.com", registry.Listener.Addr().String(), 1))
		args := []string{"check", desc, "--repo", c.repo, "--kubeconfig", kubeconfig, "--skip-endpoints"}
		if out, err := run(t, args...); err == nil || !strings.Contains(out, c.wantText) || !strings.Contains(out, "kubectl --context eu-1 version") {
			t.Errorf("want %s: %v", c.wantText, err)
		}
		out, _ := run(t, append(args, "-o", "json")...)
		var found []check.Finding
		if err := json.Unmarshal([]byte(out), &found); err != nil || len(found) != 5 || found[0].Result != c.git || found[1].Result != c.image {
			t.Errorf("%v: %+v", err, found)
		}
	}
}
