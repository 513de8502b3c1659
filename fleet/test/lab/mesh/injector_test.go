//go:build linux

package mesh

import (
	"cmp"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"maps"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// The API server sends every pod of a fleet and of the chart to istiod's injector, and checks the
// result against the Pod Security level restricted.
func TestInjectedPods(t *testing.T) {
	m := startIstio(emptyWorld(t))
	m.kubectl("", "create", "namespace", "flux-system")
	for _, mode := range []string{"sidecar", "ambient"} {
		m.installFleet(mode)
		m.checkPods("fleet-"+mode, mode, "backup certificates controller core edge federation predictor")

		// The chart shares its namespace with applications that get sidecars.
		namespace := "chart-" + mode
		m.apply(fmt.Sprintf("{apiVersion: v1, kind: Namespace, metadata: {name: %s, labels: {istio-injection: enabled, pod-security.kubernetes.io/enforce: restricted}}}", namespace))
		m.apply(m.w.output("", "helm", "template", "barrage", "../../../chart", "--kube-version=1.34.0", "--namespace="+namespace,
			"--set=image.repository=example.com/barrage,image.tag=1.0.0,predictor.enabled=true,backup.storage=1Gi,core.placements.default.shards=2,istio.mode="+mode))
		m.checkPods(namespace, mode, "backup core edge federation keys placements predictor")
	}
}

// registerInjector installs the templates and the webhook of Istio's own chart. address is istiod's HTTP port.
func (m *istio) registerInjector(address string) {
	m.w.t.Helper()
	front := httptest.NewTLSServer(httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: address}))
	m.w.t.Cleanup(front.Close)
	ca := base64.StdEncoding.EncodeToString(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: front.Certificate().Raw}))
	m.apply(m.w.output("", "helm", "template", "istiod", filepath.Join(source(m.w), "manifests/charts/istio-control/istio-discovery"), "--namespace=istio-system",
		"--show-only=templates/istiod-injector-configmap.yaml", "--show-only=templates/mutatingwebhook.yaml",
		"--set=pilot.cni.enabled=true,istiodRemote.injectionURL="+front.URL+"/inject,istiodRemote.injectionCABundle="+ca))
}

func (m *istio) installFleet(mode string) {
	t, dir := m.w.t, m.w.t.TempDir()
	t.Helper()
	text, err := os.ReadFile("testdata/fleet.yaml")
	if err == nil {
		err = os.WriteFile(dir+"/fleet.yaml", []byte(strings.ReplaceAll(string(text), "MODE", mode)), 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
	m.w.output("", binary, "fleet", "render", dir+"/fleet.yaml", "--out", dir)
	parts, err := filepath.Glob(dir + "/clusters/eu/one/*/objects.yaml")
	if err != nil {
		t.Fatal(err)
	}
	m.kubectl("", "apply", "--filename", dir+"/clusters/eu/one/base/objects.yaml", "--filename", strings.Join(parts, ","))
}

type pod struct {
	Metadata struct{ Labels, Annotations map[string]string }
	Spec     struct{ InitContainers, Containers []container }
}

type container struct {
	Name, RestartPolicy string
	ReadinessProbe      struct{ HTTPGet struct{ Port any } }
}

// admit creates a pod of each workload in a namespace, and returns them as they were stored.
func (m *istio) admit(namespace string) []pod {
	t := m.w.t
	t.Helper()
	get := func(kinds string, into any) {
		if err := json.Unmarshal([]byte(m.kubectl("", "get", kinds, "--namespace", namespace, "--output=json")), into); err != nil {
			t.Fatal(err)
		}
	}
	type workload struct {
		Spec struct {
			JobTemplate          *workload
			Template             struct{ Metadata, Spec map[string]any }
			VolumeClaimTemplates []any
		}
	}
	var workloads struct{ Items []*workload }
	get("deployments,statefulsets,jobs,cronjobs", &workloads)
	var stream strings.Builder
	for i, w := range workloads.Items {
		p := cmp.Or(w.Spec.JobTemplate, w).Spec.Template
		p.Metadata["name"] = fmt.Sprint("pod-", i)
		if len(w.Spec.VolumeClaimTemplates) > 0 {
			p.Spec["volumes"] = append(p.Spec["volumes"].([]any), map[string]any{"name": "data"})
		}
		if err := json.NewEncoder(&stream).Encode(map[string]any{"apiVersion": "v1", "kind": "Pod", "metadata": p.Metadata, "spec": p.Spec}); err != nil {
			t.Fatal(err)
		}
	}
	m.kubectl(stream.String(), "create", "--namespace", namespace, "--filename", "-")
	var pods struct{ Items []pod }
	get("pods", &pods)
	return pods.Items
}

func (m *istio) checkPods(namespace, mode, parts string) {
	t, seen := m.w.t, map[string]bool{}
	t.Helper()
	for _, p := range m.admit(namespace) {
		part := p.Metadata.Labels["app.kubernetes.io/name"]
		seen[part] = true
		expect := func(what string, got, want any) {
			if got != want {
				t.Errorf("%s, %s: %s: %v, want %v", namespace, part, what, got, want)
			}
		}
		direct, server := map[string]string{"core": "8090", "edge": "8080,8081,8090", "federation": "8090", "predictor": "8090"}[part]
		native := slices.ContainsFunc(p.Spec.InitContainers, func(c container) bool { return c.Name == "istio-proxy" && c.RestartPolicy == "Always" })
		expect("has a native sidecar", native, server && mode == "sidecar")
		expect("containers", len(p.Spec.Containers), 1)
		switch plane := p.Metadata.Labels["istio.io/dataplane-mode"]; {
		case native:
			expect("ports that the CNI plugin leaves alone", strings.Replace(p.Metadata.Annotations["traffic.sidecar.istio.io/excludeInboundPorts"], ",15020", "", 1), direct)
			expect("port of the metrics", p.Metadata.Annotations["prometheus.io/port"], "8090")
			expect("port of the probe", p.Spec.Containers[0].ReadinessProbe.HTTPGet.Port, "ops")
		case server && part != "core":
			expect("data plane", plane, "ambient")
		default:
			expect("data plane", plane, "none")
		}
	}
	if got := strings.Join(slices.Sorted(maps.Keys(seen)), " "); got != parts {
		t.Errorf("%s has pods of %s, want %s", namespace, got, parts)
	}
}
