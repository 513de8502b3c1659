package check

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"

	"k8s.io/client-go/rest"

	"github.com/barrage-im/barrage/fleet/gitops/observe"
	"github.com/barrage-im/barrage/fleet/gitops/render"
	"github.com/barrage-im/barrage/fleet/gitops/spec"
	"github.com/barrage-im/barrage/protocol/testkit/fakekube"
	"github.com/barrage-im/barrage/protocol/transport"
)

// A setup prepares a cluster.
type setup func(*fakekube.Cluster)

func (s setup) with(more setup) setup {
	return func(api *fakekube.Cluster) {
		s(api)
		more(api)
	}
}

func put(key, object string) setup { return func(api *fakekube.Cluster) { api.Put(key, object) } }

func fail(target string, status int) setup {
	return func(api *fakekube.Cluster) { api.Fail(target, status) }
}

func kubernetes(version string) setup { return func(api *fakekube.Cluster) { api.Version = version } }

// deny denies the access reviews whose JSON has a text.
func deny(text string) setup {
	return func(api *fakekube.Cluster) {
		api.Intercept(func(r *fakekube.Request) int {
			if bytes.Contains(fakekube.Decode[json.RawMessage](api, r), []byte(text)) {
				r.Object["status"] = fakekube.Object{"allowed": false}
			}
			return 0
		})
	}
}

const (
	metricsServer = "/apis/metrics.k8s.io/v1beta1"
	issuer        = "/clusterissuers/public"
)

// fresh makes a suitable cluster without Flux. Its user has all rights, but a check must neither write, nor read the data of a Secret.
func fresh(api *fakekube.Cluster) {
	api.Version = "v1.34.1-eks-5"
	api.Install("metrics.k8s.io/v1beta1", "PodMetrics")
	api.Put("/storageclasses/ssd", `{"metadata":{"annotations":{"storageclass.kubernetes.io/is-default-class":"true"}}}`)

	api.Intercept(func(r *fakekube.Request) int {
		switch {
		case strings.HasSuffix(r.Resource, "accessreviews"):
			r.Object["status"] = fakekube.Object{"allowed": true}
		case r.Method != http.MethodGet, r.Resource == "secrets" && !strings.Contains(r.Header.Get("Accept"), "Metadata"):
			return http.StatusForbidden
		}
		return 0
	})
}

func controller(name, tag, arg string) setup {
	return put("flux-system/deployments/"+name, fmt.Sprintf(`{"status":{"readyReplicas":1},
		"spec":{"template":{"spec":{"containers":[{"image":"r:5000/%s:%s","args":[%q]}]}}}}`, name, tag, arg))
}

// applying is a Flux that applies a folder.
func applying(folder string) setup {
	return setup(func(api *fakekube.Cluster) {
		api.InstallFlux()
		api.Put("/namespaces/flux-system", "{}")
		api.Put("flux-system/kustomizations/flux-system", `{"spec":{"path":"`+folder+`"}}`)
	}).with(controller(applier, "v1.5.1", "")).with(controller("source-controller", "v1.5.0", ""))
}

func balancer(name, ingress string) setup {
	return put("barrage/services/"+name, `{"metadata":{"labels":{"kustomize.toolkit.fluxcd.io/name":"barrage-edge"}},
		"spec":{"type":"LoadBalancer"},"status":{"loadBalancer":{"ingress":[`+ingress+`]}}}`)
}

func noDefault(api *fakekube.Cluster) {
	api.Replace("/storageclasses/*", map[string]any{"/storageclasses/gp2": "{}", "/storageclasses/gp3": "{}"})
}

func certManager(api *fakekube.Cluster) { api.Install("cert-manager.io/v1", "Issuer", "ClusterIssuer") }

type change func(*spec.Fleet, *spec.Cluster)

// runChecks checks the example's first region in a fresh cluster. Only 127.0.0.1 resolves.
func runChecks(t *testing.T, prepare setup, edit change) []Finding {
	t.Helper()
	text, err := os.ReadFile("../spec/testdata/fleet.yaml")
	if err != nil {
		t.Fatal(err)
	}
	f, err := spec.Parse("fleet.yaml", text)
	if err != nil {
		t.Fatal(err)
	}
	f.Regions = f.Regions[:1]
	c := &f.Regions[0].Clusters[0]
	if edit != nil {
		edit(f, c)
	}
	files, err := render.Render(f, render.Components{})
	if err != nil {
		t.Fatal(err)
	}

	api, _ := fakekube.Start(t)
	fresh(api)
	if prepare != nil {
		prepare(api)
	}
	return Clusters(t.Context(), f, files, Options{
		Open: func(name string) (*observe.Cluster, error) {
			return observe.New(&rest.Config{Host: api.URL}, observe.Place{
				Namespace: f.Namespace, Folder: render.Dir("eu", name), FluxNamespace: c.Flux.Namespace, Source: c.Flux.Source(), Adapter: c.Autoscaler == spec.Adapter,
			})
		},
		Lookup: func(_ context.Context, host string) ([]string, error) {
			if host != "127.0.0.1" {
				return nil, errors.New("no such host")
			}
			return []string{host}, nil
		},
	})
}

func TestFindings(t *testing.T) {
	sockets := transport.NewWebSocket(transport.Options{}, func(transport.Conn) transport.Handler { return nil })
	edge, other := httptest.NewTLSServer(sockets), httptest.NewTLSServer(http.NotFoundHandler())
	t.Cleanup(func() { edge.Close(); other.Close(); _ = sockets.Close() })
	endpoint := func(l net.Listener) change {
		return func(f *spec.Fleet, _ *spec.Cluster) { f.Regions[0].Endpoints = []string{"wss://" + l.Addr().String()} }
	}
	core := func(address string) change {
		return func(_ *spec.Fleet, c *spec.Cluster) { c.Core = []string{address} }
	}
	existing := func(_ *spec.Fleet, c *spec.Cluster) { c.Flux.Existing = true }
	keda := func(f *spec.Fleet, c *spec.Cluster) { f.Predictor.Autoscaler, c.Autoscaler = spec.KEDA, spec.KEDA }
	issued := func(f *spec.Fleet, _ *spec.Cluster) {
		f.Secrets = spec.Secrets{Certificates: spec.ByCertManager, Issuer: "own", PublicIssuer: "public"}
	}
	teams, running := applying("./team"), applying("./clusters/eu/eu-1")
	locked := teams.with(controller(applier, "v1.7.0", "--default-service-account=default")).with(deny("flux-system:default"))
	kedas := put("/apiservices/"+observe.ExternalMetrics, `{"spec":{"service":{"namespace":"keda","name":"metrics"}},"status":{"conditions":[{"type":"Available","status":"True"}]}}`)
	const ip = `{"ip":"127.0.0.1"}`

	for _, c := range []struct {
		check    string
		result   Result
		wantText string
		api      setup
		edit     change
	}{
		{"kubernetes", Warning, "v1.30.0-gke.1 is not supported by the Flux", kubernetes("v1.30.0-gke.1"), nil},
		{"kubernetes", Problem, "1.30 or later", kubernetes("v1.29.9"), nil},
		{"kubernetes", Problem, "1.35 or later", nil, func(f *spec.Fleet, _ *spec.Cluster) { f.Options.ExactScaling = true }},
		{"kubernetes", Problem, "Unauthorized", fail("/version", 401), nil},
		{"identity", Problem, "eu-1 and eu-2 lead to the same", nil, func(f *spec.Fleet, c *spec.Cluster) {
			second := *c
			second.Name = "eu-2"
			f.Regions[0].Clusters = append(f.Regions[0].Clusters, second)
		}},
		{"storage", OK, "creates the storage class own", put("/csidrivers/disks", "{}"), ownClass},
		{"storage", Warning, "no CSI driver disks", nil, ownClass},
		{"storage", OK, "ssd", nil, nil},
		{"storage", Problem, "one of: gp2, gp3", noDefault, nil},
		{"storage", OK, "gp3", noDefault, func(_ *spec.Fleet, c *spec.Cluster) { c.StorageClass = "gp3" }},
		{"storage", Problem, "no storage class gp3", nil, func(_ *spec.Fleet, c *spec.Cluster) { c.StorageClass = "gp3" }},
		{"storage", Warning, "have volumes", put("/persistentvolumes/pv", `{"spec":{"claimRef":{"namespace":"barrage","name":"data-core-eu-1-0"}},"status":{"phase":"Bound"}}`).with(noDefault), nil},
		{"metrics-server", Warning, "never removed", fail(metricsServer, 404), nil},
		{"metrics-server", Warning, "does not answer", fail(metricsServer, 503), nil},
		{"external-metrics", OK, "free", nil, nil},
		{"external-metrics", Problem, "keda/metrics", kedas, nil},
		{"external-metrics", OK, "keda/metrics", kedas, keda},
		{"flux", OK, "brings its own", nil, nil},
		{"flux", OK, "own Flux", running, nil},
		{"flux", Problem, "applies ./team; installing", teams, nil},
		{"flux", Problem, "applies ./; installing", applying("./"), nil},
		{"flux", Problem, "existing: true", controller("helm-controller", "v1.2.0", ""), nil},
		{"flux", OK, "existing Flux", teams, existing},
		{"flux", Problem, "has no kustomize-controller", nil, existing},
		{"flux", Problem, "older than Flux 2.5", teams.with(controller(applier, "v1.4.0", "")), existing},
		{"flux", Unknown, "names no version", teams.with(controller(applier, "latest", "")), existing},
		{"flux", Problem, "image-reflector-controller", teams, func(f *spec.Fleet, c *spec.Cluster) { c.Flux.Existing, f.Flux.Images = true, true }},
		{"flux", Problem, "set flux.service_account", locked, existing},
		{"flux", OK, "v1.7.0", locked, func(_ *spec.Fleet, c *spec.Cluster) { c.Flux.Existing, c.Flux.ServiceAccount = true, "barrage" }},
		{"apis", Problem, "ScaledObject of keda.sh/v1alpha1; install KEDA", nil, keda},
		{"apis", Problem, "serve PrometheusRule of", func(api *fakekube.Cluster) { api.Install("monitoring.coreos.com/v1", "PodMonitor") }, func(f *spec.Fleet, _ *spec.Cluster) { f.Options.ServiceMonitor = true }},
		{"issuers", Problem, "no ClusterIssuer own", nil, issued},
		{"issuers", Problem, "the Issuer own is not ready", put("barrage/issuers/own", "{}").with(certManager), func(f *spec.Fleet, _ *spec.Cluster) {
			f.Secrets = spec.Secrets{Certificates: spec.ByCertManager, Issuer: "own", IssuerKind: spec.Issuer}
		}},
		{"secrets", Note, ": barrage/ca, barrage/edge-public-tls, flux-system/", nil, func(f *spec.Fleet, _ *spec.Cluster) { f.Secrets.Certificates = spec.ByJob }},
		{"issuers", Problem, "public is not ready", put(issuer, "{}").with(certManager), issued},
		{"issuers", Problem, "DNS-01", put(issuer, `{"spec":{"acme":{"solvers":[{"http01":{}}]}},"status":{"conditions":[{"type":"Ready","status":"True"}]}}`).with(certManager), issued},
		{"permissions", Problem, "not: get pods/portforward in barrage, create pods/portforward in barrage;", deny(`"subresource":"portforward"`), nil},
		{"permissions", Problem, "create customresourcedefinitions", deny("apiextensions"), nil},
		{"permissions", OK, "roll out", running.with(deny("apiextensions")), nil},
		{"secrets", Problem, "authorize creates controller-kubeconfig", running, func(f *spec.Fleet, c *spec.Cluster) { f.Controller.Cluster = c.Name }},
		{"secrets", Note, ": barrage/core-eu-1-0-tls, barrage/edge-public-tls, barrage/edge-tls, barrage/federation-tls, flux-system/fleet-signers;", nil, nil},
		{"secrets", Problem, "missing: flux-system/fleet-signers;", running, issued},
		{"secrets", OK, "exist", put("flux-system/secrets/fleet-signers", "{}"), issued},
		{"addresses", Note, "does not resolve yet", nil, nil},
		{"addresses", Note, "does not exist yet", nil, endpoint(edge.Listener)},
		{"addresses", Problem, "has no address", balancer("edge", ""), nil},
		{"addresses", Problem, "point eu.example.com at 127.0.0.1", balancer("edge", ip), nil},
		{"addresses", Problem, "404", balancer("edge", ip), endpoint(other.Listener)},
		{"addresses", OK, "answers", balancer("edge", ip), endpoint(edge.Listener)},
		{"addresses", OK, "answers", balancer("core-eu-1-0", ip), core(other.Listener.Addr().String())},
		{"addresses", Problem, "point core.invalid", balancer("core-eu-1-0", ip), core("core.invalid:7000")},
		{"addresses", Unknown, "core nodes are ready", balancer("core-eu-1-0", ip).with(put("barrage/statefulsets/core-eu-1", `{"status":{"readyReplicas":1}}`)), core("core.invalid:7000")},
	} {
		t.Run(c.check+" "+string(c.result), func(t *testing.T) {
			t.Parallel()
			for _, f := range runChecks(t, c.api, c.edit) {
				if f.Check != c.check {
					continue
				}
				if f.Result == c.result && strings.Contains(f.Message+"; "+f.Remedy, c.wantText) && f.Blocks == (f.Result == Problem) && (f.Remedy == "") == (f.Result == OK) {
					return
				}
				t.Logf("%+v", f)
			}
			t.Errorf("no such finding says %q", c.wantText)
		})
	}
}

func TestFailedQueryIsUnknown(t *testing.T) {
	for _, status := range []int{http.StatusForbidden, http.StatusInternalServerError} {
		onlyVersion := func(r *fakekube.Request) int {
			if r.URL.Path == "/version" {
				return 0
			}
			return status
		}
		found := runChecks(t, func(api *fakekube.Cluster) { api.Intercept(onlyVersion) }, nil)
		if len(found) < 10 {
			t.Fatalf("checks are missing: %+v", found)
		}
		for _, f := range found[1:] {
			if f.Result != Unknown || !f.Blocks {
				t.Errorf("%d: %+v", status, f)
			}
		}
	}
}

func ownClass(_ *spec.Fleet, c *spec.Cluster) {
	c.StorageClass = "own"
	c.Objects = []map[string]any{{"apiVersion": "storage.k8s.io/v1", "kind": "StorageClass", "metadata": map[string]any{"name": "own"}, "provisioner": "disks"}}
}
