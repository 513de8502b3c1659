package check

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"strconv"
	"strings"
	"testing"

	"k8s.io/client-go/rest"

	"github.com/barrage-im/barrage/fleet/gitops/observe"
	"github.com/barrage-im/barrage/fleet/gitops/render"
	"github.com/barrage-im/barrage/fleet/gitops/spec"
	"github.com/barrage-im/barrage/protocol/transport"
)

// responses are an API server: JSON or an HTTP status, by path and selected name. The entry
// "deny" is a text in the access reviews that are denied.
type responses map[string]string

func (a responses) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Content-Type", "application/json")
	body := cmp.Or(a[r.URL.Path+strings.TrimPrefix(r.URL.Query().Get("fieldSelector"), "metadata.name")], a[r.URL.Path], a["*"], "404")
	switch {
	case strings.HasSuffix(r.URL.Path, "accessreviews") && a["*"] == "":
		question, _ := io.ReadAll(r.Body)
		body = fmt.Sprintf(`{"status":{"allowed":%t}}`, a["deny"] == "" || !strings.Contains(string(question), a["deny"]))
	case r.Method != http.MethodGet, strings.Contains(r.URL.Path, "/secrets/") && !strings.Contains(r.Header.Get("Accept"), "Metadata"):
		body = "403"
	}
	if code, err := strconv.Atoi(body); err == nil {
		w.WriteHeader(code)
		body = fmt.Sprintf(`{"kind":"Status","apiVersion":"v1","status":"Failure","message":%q,"code":%d}`, http.StatusText(code), code)
	}
	fmt.Fprint(w, body)
}

func (a responses) with(more responses) responses {
	a = maps.Clone(a)
	maps.Copy(a, more)
	return a
}

func items(list ...string) string {
	return `{"apiVersion":"v1","kind":"ObjectList","items":[` + strings.Join(list, ",") + `]}`
}

const (
	classes     = "/apis/storage.k8s.io/v1/storageclasses"
	apiServices = "/apis/apiregistration.k8s.io/v1/apiservices"
	deployment  = "/apis/apps/v1/deployments="
	services    = "/api/v1/namespaces/barrage/services"
	issuer      = "/apis/cert-manager.io/v1/clusterissuers/public"
)

// fresh is a suitable cluster without Flux.
var fresh = responses{
	"/version": `{"gitVersion":"v1.34.1-eks-5"}`, "/api/v1/namespaces/kube-system": `{"metadata":{"uid":"1"}}`,
	classes:                        items(`{"metadata":{"name":"ssd","annotations":{"storageclass.kubernetes.io/is-default-class":"true"}}}`),
	"/apis/metrics.k8s.io/v1beta1": "{}", apiServices: items(), services: items(), "/api/v1/namespaces/barrage/events": items(),
}

func controller(name, tag, arg string) responses {
	return responses{deployment + name: items(fmt.Sprintf(`{"metadata":{"namespace":"flux-system"},"status":{"readyReplicas":1},
		"spec":{"template":{"spec":{"containers":[{"image":"r:5000/%s:%s","args":[%q]}]}}}}`, name, tag, arg))}
}

// applying is a Flux that applies a folder.
func applying(folder string) responses {
	list := items(`{"metadata":{"name":"flux-system"},"spec":{"path":"` + folder + `"}}`)
	return responses{
		"/api/v1/namespaces/flux-system": "{}", "/apis/kustomize.toolkit.fluxcd.io/v1/kustomizations": list,
		"/apis/kustomize.toolkit.fluxcd.io/v1/namespaces/flux-system/kustomizations": list,
	}.with(controller(applier, "v1.5.1", "")).with(controller("source-controller", "v1.5.0", ""))
}

func balancer(name, ingress string) responses {
	return responses{services: items(`{"metadata":{"name":"` + name + `","labels":{"kustomize.toolkit.fluxcd.io/name":"barrage-edge"}},
		"spec":{"type":"LoadBalancer"},"status":{"loadBalancer":{"ingress":[` + ingress + `]}}}`)}
}

type change func(*spec.Fleet, *spec.Cluster)

// runChecks checks the example's first region against an API server. Only 127.0.0.1 resolves.
func runChecks(t *testing.T, a responses, edit change) []Finding {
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
	api := httptest.NewServer(a)
	defer api.Close()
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
	locked := teams.with(controller(applier, "v1.7.0", "--default-service-account=default")).with(responses{"deny": "flux-system:default"})
	noDefault := responses{classes: items(`{"metadata":{"name":"gp2"}}`, `{"metadata":{"name":"gp3"}}`)}
	kedas := responses{apiServices: items(`{"spec":{"service":{"namespace":"keda","name":"metrics"}},"status":{"conditions":[{"type":"Available","status":"True"}]}}`)}
	const ip = `{"ip":"127.0.0.1"}`

	for _, c := range []struct {
		check    string
		result   Result
		wantText string
		api      responses
		edit     change
	}{
		{"kubernetes", Warning, "v1.30.0-gke.1 is not supported by the Flux", responses{"/version": `{"gitVersion":"v1.30.0-gke.1"}`}, nil},
		{"kubernetes", Problem, "1.30 or later", responses{"/version": `{"gitVersion":"v1.29.9"}`}, nil},
		{"kubernetes", Problem, "1.35 or later", nil, func(f *spec.Fleet, _ *spec.Cluster) { f.Options.ExactScaling = true }},
		{"kubernetes", Problem, "Unauthorized", responses{"/version": "401"}, nil},
		{"identity", Problem, "eu-1 and eu-2 lead to the same", nil, func(f *spec.Fleet, c *spec.Cluster) {
			second := *c
			second.Name = "eu-2"
			f.Regions[0].Clusters = append(f.Regions[0].Clusters, second)
		}},
		{"storage", OK, "creates the storage class own", responses{"/apis/storage.k8s.io/v1/csidrivers": items(`{"metadata":{"name":"disks"}}`)}, ownClass},
		{"storage", Warning, "no CSI driver disks", responses{"/apis/storage.k8s.io/v1/csidrivers": items()}, ownClass},
		{"storage", OK, "ssd", nil, nil},
		{"storage", Problem, "one of: gp2, gp3", noDefault, nil},
		{"storage", OK, "gp3", noDefault, func(_ *spec.Fleet, c *spec.Cluster) { c.StorageClass = "gp3" }},
		{"storage", Problem, "no storage class gp3", nil, func(_ *spec.Fleet, c *spec.Cluster) { c.StorageClass = "gp3" }},
		{"storage", Warning, "have volumes", noDefault.with(responses{"/api/v1/persistentvolumes": items(`{"spec":{"claimRef":{"namespace":"barrage","name":"data-core-eu-1-0"}},"status":{"phase":"Bound"}}`)}), nil},
		{"metrics-server", Warning, "never removed", responses{"/apis/metrics.k8s.io/v1beta1": "404"}, nil},
		{"metrics-server", Warning, "does not answer", responses{"/apis/metrics.k8s.io/v1beta1": "503"}, nil},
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
		{"apis", Problem, "serve PrometheusRule of", responses{"/apis/monitoring.coreos.com/v1": `{"resources":[{"kind":"PodMonitor"}]}`}, func(f *spec.Fleet, _ *spec.Cluster) { f.Options.ServiceMonitor = true }},
		{"issuers", Problem, "no ClusterIssuer own", nil, issued},
		{"issuers", Problem, "the Issuer own is not ready", responses{"/apis/cert-manager.io/v1/namespaces/barrage/issuers/own": "{}"}, func(f *spec.Fleet, _ *spec.Cluster) {
			f.Secrets = spec.Secrets{Certificates: spec.ByCertManager, Issuer: "own", IssuerKind: spec.Issuer}
		}},
		{"secrets", Note, ": barrage/ca, barrage/edge-public-tls, flux-system/", nil, func(f *spec.Fleet, _ *spec.Cluster) { f.Secrets.Certificates = spec.ByJob }},
		{"issuers", Problem, "public is not ready", responses{issuer: "{}"}, issued},
		{"issuers", Problem, "DNS-01", responses{issuer: `{"spec":{"acme":{"solvers":[{"http01":{}}]}},"status":{"conditions":[{"type":"Ready","status":"True"}]}}`}, issued},
		{"permissions", Problem, "not: get pods/portforward in barrage, create pods/portforward in barrage;", responses{"deny": `"subresource":"portforward"`}, nil},
		{"permissions", Problem, "create customresourcedefinitions", responses{"deny": "apiextensions"}, nil},
		{"permissions", OK, "roll out", running.with(responses{"deny": "apiextensions"}), nil},
		{"secrets", Problem, "authorize creates controller-kubeconfig", running, func(f *spec.Fleet, c *spec.Cluster) { f.Controller.Cluster = c.Name }},
		{"secrets", Note, ": barrage/core-eu-1-0-tls, barrage/edge-public-tls, barrage/edge-tls, barrage/federation-tls, flux-system/fleet-signers;", nil, nil},
		{"secrets", Problem, "missing: flux-system/fleet-signers;", running, issued},
		{"secrets", OK, "exist", responses{"/api/v1/namespaces/flux-system/secrets/fleet-signers": "{}"}, issued},
		{"addresses", Note, "does not resolve yet", nil, nil},
		{"addresses", Note, "does not exist yet", nil, endpoint(edge.Listener)},
		{"addresses", Problem, "has no address", balancer("edge", ""), nil},
		{"addresses", Problem, "point eu.example.com at 127.0.0.1", balancer("edge", ip), nil},
		{"addresses", Problem, "404", balancer("edge", ip), endpoint(other.Listener)},
		{"addresses", OK, "answers", balancer("edge", ip), endpoint(edge.Listener)},
		{"addresses", OK, "answers", balancer("core-eu-1-0", ip), core(other.Listener.Addr().String())},
		{"addresses", Problem, "point core.invalid", balancer("core-eu-1-0", ip), core("core.invalid:7000")},
		{"addresses", Unknown, "core nodes are ready", balancer("core-eu-1-0", ip).with(responses{
			"/apis/apps/v1/namespaces/barrage/statefulsets": items(`{"metadata":{"name":"core-eu-1"},"status":{"readyReplicas":1}}`),
		}), core("core.invalid:7000")},
	} {
		t.Run(c.check+" "+string(c.result), func(t *testing.T) {
			t.Parallel()
			for _, f := range runChecks(t, fresh.with(c.api), c.edit) {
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
	for _, status := range []string{"403", "500"} {
		found := runChecks(t, responses{"/version": fresh["/version"], "*": status}, nil)
		if len(found) < 10 {
			t.Fatalf("checks are missing: %+v", found)
		}
		for _, f := range found[1:] {
			if f.Result != Unknown || !f.Blocks {
				t.Errorf("%s: %+v", status, f)
			}
		}
	}
}

func ownClass(_ *spec.Fleet, c *spec.Cluster) {
	c.StorageClass = "own"
	c.Objects = []map[string]any{{"apiVersion": "storage.k8s.io/v1", "kind": "StorageClass", "metadata": map[string]any{"name": "own"}, "provisioner": "disks"}}
}
