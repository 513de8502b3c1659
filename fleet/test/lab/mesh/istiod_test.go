//go:build linux

package mesh

import (
	"fmt"
	"os"
	"strings"
	"syscall"
	"testing"
)

// rendered is a cluster with all options, from the test data of fleet/gitops/render.
const rendered = "../../../gitops/render/testdata/options/clusters/eu/eu-1/"

// An edge of the production binary follows a real istiod, with the objects and the
// bootstrap from docs/guide/mesh.md.
func TestIstiodSteersAnEdge(t *testing.T) {
	w := newWorld(t)
	m := startIstio(w)
	// An API server with Istio's definitions accepts the objects that are rendered for a
	// mesh.
	m.kubectl("", "apply", "--filename", rendered+"base/objects.yaml", "--filename", rendered+"istio/objects.yaml")

	// Processes on loopback cannot be pods, so they join the mesh like virtual machines,
	// by their labels.
	for i, region := range []string{"eu", "us", "us"} {
		_, port, _ := strings.Cut(w.cores[i].address, ":")
		m.apply(fmt.Sprintf(`{apiVersion: networking.istio.io/v1, kind: WorkloadEntry, metadata: {name: c%d, namespace: barrage},
spec: {address: 127.0.0.1, ports: {grpc: %s}, locality: %s, labels: {app.kubernetes.io/name: core, apps.kubernetes.io/pod-index: "%d"}}}`, i+1, port, region, i))
	}
	objects := documented(t)
	m.apply(objects)
	w.serve("xds:///core-nodes.barrage.mesh:7000", func(tls string) string {
		return bootstrap(m.istiod.address, "sidecar~127.0.0.2~e1.barrage~barrage.svc.cluster.local", "eu", tls, map[string]any{"GENERATOR": "grpc"})
	})

	t.Run("weights", func(t *testing.T) {
		n := w.throws(100) // as in the test with go-control-plane
		if sum := n[0] + n[1]; n[2] != 0 || n[1]*100 < 5*sum || n[1]*100 > 45*sum {
			t.Errorf("connections went %v; want 80 to 20", n)
		}
		t.Logf("80 to 20: %v", n)
		m.apply(change(t, objects, "weight: 80", "weight: 0", "weight: 20", "weight: 100"))
		t.Logf("only the canary %v after the change", w.settles(10, 1))
	})

	t.Run("locality", func(t *testing.T) {
		m.kubectl("", "delete", "--namespace", "barrage", "virtualservice", "core-nodes")
		t.Logf("only the own region after %v", w.settles(10, 0))
		w.cores[0].end(syscall.SIGKILL)
		t.Logf("the other region after %v", w.settles(3, 1, 2))
		w.run(w.cores[0])
		t.Logf("home again %v after the node was ready", w.settles(5, 0))
	})

	t.Run("the mesh's own TLS", func(t *testing.T) {
		// So far istiod has named no certificates. Core requires them, so the edge has
		// used its own mutual TLS. From now on istiod sets the identity that the peer
		// must have.
		secure := func(subset, name string) string {
			return change(t, objects,
				"location: MESH_INTERNAL", "location: MESH_INTERNAL\n  subjectAltNames: [spiffe://barrage/mesh/core/"+name+"]",
				"subsets:\n", "subsets:\n    - {name: "+subset+", labels: {app.kubernetes.io/name: core}, trafficPolicy: {tls: {mode: ISTIO_MUTUAL}}}\n",
				"subset: stable}, weight: 80", "subset: "+subset+"}, weight: 100", "weight: 20", "weight: 0",
			)
		}
		m.apply(secure("secure", "c2"))
		t.Logf("only to whom it named after %v", w.settles(5, 1))
		m.apply(secure("wrong", "c9"))
		w.refuses()
	})

	t.Run("control plane gone", func(t *testing.T) {
		m.apply(objects)
		w.settles(3, 0, 1)
		m.istiod.end(syscall.SIGKILL)
		if n := w.throws(20); n[2] != 0 {
			t.Errorf("without a control plane connections went %v; it had said c1 and c2", n)
		}
	})
}

// documented are the objects that docs/guide/mesh.md gives for istiod.
func documented(t *testing.T) string {
	t.Helper()
	b, err := os.ReadFile("../../../../docs/guide/mesh.md")
	if err != nil {
		t.Fatal(err)
	}
	for block := range strings.SplitSeq(string(b), "```") {
		if yaml, ok := strings.CutPrefix(block, "yaml\n"); ok && strings.Contains(yaml, "core-nodes.barrage.mesh") {
			return yaml
		}
	}
	t.Fatal("docs/guide/mesh.md has no objects for core-nodes.barrage.mesh")
	return ""
}

// change replaces texts, which are given as pairs of an old and a new one.
func change(t *testing.T, objects string, pairs ...string) string {
	t.Helper()
	for i := 0; i+1 < len(pairs); i += 2 {
		if !strings.Contains(objects, pairs[i]) {
			t.Fatalf("nothing has %q", pairs[i])
		}
		objects = strings.Replace(objects, pairs[i], pairs[i+1], 1)
	}
	return objects
}
