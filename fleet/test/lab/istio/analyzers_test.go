// Package istio checks the objects that Barrage renders for a mesh with the analyzers of
// "istioctl analyze". It has only tests.
package istio

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"istio.io/istio/pkg/config/analysis/analyzers"
	"istio.io/istio/pkg/config/analysis/diag"
	"istio.io/istio/pkg/config/analysis/local"
	"istio.io/istio/pkg/log"
	"sigs.k8s.io/yaml"
)

// rendered is a cluster with all options, from the test data of fleet/gitops/render.
const rendered = "../../../gitops/render/testdata/options/clusters/eu/eu-1/*/objects.yaml"

const separator = "\n---\n"

// The analyzers report nothing about the rendered objects, not even advice.
func TestAnalyzersFindNothing(t *testing.T) {
	for _, m := range analyze(t, objects(t)) {
		t.Error(m.String())
	}
}

// The analyzers do find mistakes in each kind of object that is rendered for the mesh.
func TestAnalyzersFindMistakes(t *testing.T) {
	all := objects(t)
	for _, mistake := range []struct{ name, old, new, code string }{
		{"PeerAuthentication of a port that cannot be", `"7000":`, `"70000":`, "IST0106"},
		{"AuthorizationPolicy of a port that cannot be", `- "7000"`, `- "70000"`, "IST0106"},
		{"AuthorizationPolicy of pods that there are not", `- "8071"
  selector:
    matchLabels:
      app.kubernetes.io/name: predictor`, `- "8071"
  selector:
    matchLabels:
      app.kubernetes.io/name: prophet`, "IST0127"},
		{"DestinationRule that ejects more than all", "maxEjectionPercent: 50", "maxEjectionPercent: 150", "IST0106"},
		{"ServiceEntry that takes a port for itself", "protocol: TLS", "protocol: TCP", "IST0134"},
		{"Service whose port says nothing of its protocol", "name: tls-core", "name: core", "IST0118"},
		{"pod with an annotation that cannot be read", `excludeInboundPorts: "8090"`, `excludeInboundPorts: "ops"`, "IST0125"},
		{"pod with an annotation that Istio does not know", "sidecar.istio.io/nativeSidecar", "sidecar.istio.io/nativeSidecars", "IST0108"},
	} {
		t.Run(mistake.name, func(t *testing.T) {
			if !strings.Contains(all, mistake.old) {
				t.Fatalf("nothing has %q", mistake.old)
			}
			found := analyze(t, strings.Replace(all, mistake.old, mistake.new, 1))
			if !slices.ContainsFunc(found, func(m diag.Message) bool { return m.Type.Code() == mistake.code }) {
				t.Errorf("%s was not found, but: %v", mistake.code, found)
			}
		})
	}
}

func TestMain(m *testing.M) {
	for _, s := range log.Scopes() {
		s.SetOutputLevel(log.WarnLevel)
	}
	m.Run()
}

// analyze gives objects to the analyzers, and a pod of each kind that would run.
func analyze(t *testing.T, objects string) diag.Messages {
	t.Helper()
	all := strings.Split(objects, separator)
	for _, o := range all {
		if p := pod(t, o); p != "" {
			all = append(all, p)
		}
	}
	a := local.NewIstiodAnalyzer(analyzers.AllCombined(), "", "istio-system", nil)
	// Istio's other source, the one that is not meant for tests, leaves out pods and
	// services.
	if err := a.AddTestReaderKubeSource([]local.ReaderSource{{Name: "rendered", Reader: strings.NewReader(strings.Join(all, separator))}}); err != nil {
		t.Fatal(err)
	}
	result, err := a.Analyze(t.Context().Done())
	if err != nil {
		t.Fatal(err)
	}
	return result.Messages
}

// objects returns all objects of the cluster.
func objects(t *testing.T) string {
	t.Helper()
	files, err := filepath.Glob(rendered)
	if err != nil || len(files) == 0 {
		t.Fatal(rendered, err)
	}
	var all []string
	for _, name := range files {
		b, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, string(b))
	}
	return strings.Join(all, separator)
}

// pod returns a pod of a Deployment or StatefulSet as it runs in the mesh; empty for
// other objects.
func pod(t *testing.T, object string) string {
	t.Helper()
	var o struct {
		Kind     string
		Metadata struct{ Name, Namespace string }
		Spec     struct {
			Template struct{ Metadata, Spec map[string]any }
		}
	}
	if err := yaml.Unmarshal([]byte(object), &o); err != nil {
		t.Fatal(err)
	}
	if o.Kind != "Deployment" && o.Kind != "StatefulSet" {
		return ""
	}
	p := o.Spec.Template
	p.Metadata["name"], p.Metadata["namespace"] = o.Metadata.Name+"-0", o.Metadata.Namespace
	p.Spec["initContainers"] = []any{map[string]any{"name": "istio-proxy", "image": "auto", "restartPolicy": "Always"}}
	b, err := yaml.Marshal(map[string]any{"apiVersion": "v1", "kind": "Pod", "metadata": p.Metadata, "spec": p.Spec})
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}
