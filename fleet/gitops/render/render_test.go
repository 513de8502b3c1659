package render

import (
	"bufio"
	"bytes"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	autoscalingv2 "k8s.io/api/autoscaling/v2"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	policyv1 "k8s.io/api/policy/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	kyaml "k8s.io/apimachinery/pkg/util/yaml"
	"sigs.k8s.io/yaml"

	"github.com/barrage-im/barrage/fleet/gitops/spec"
	"github.com/barrage-im/barrage/protocol/testkit/need"
)

var update = flag.Bool("update", false, "write the golden files anew")

// fleet parses the test fleet file after replacing texts: change has pairs of an old
// and a new one.
func fleet(t *testing.T, change ...string) *spec.Fleet {
	t.Helper()
	b, err := os.ReadFile("../spec/testdata/fleet.yaml")
	if err != nil {
		t.Fatal(err)
	}
	text := string(b)
	for i := 0; i+1 < len(change); i += 2 {
		if !strings.Contains(text, change[i]) {
			t.Fatalf("%q is not there", change[i])
		}
		text = strings.Replace(text, change[i], change[i+1], 1)
	}
	f, err := spec.Parse("fleet.yaml", []byte(text))
	if err != nil {
		t.Fatal(err)
	}
	return f
}

func render(t *testing.T, f *spec.Fleet) Files {
	t.Helper()
	files, err := Render(f, Components{Usual: []byte("# components\n"), Images: []byte("# components, also for images\n")})
	if err != nil {
		t.Fatal(err)
	}
	return files
}

// optional is a fleet that uses every optional part of a fleet file.
func optional(t *testing.T) *spec.Fleet {
	t.Helper()
	return fleet(t,
		"core:\n", "options: {service_monitor: true, istio: true}\ntracing: {share: 0.001, collector: 'http://collector.monitoring:4317', protocol: grpc}\nfederation: {webhooks: private}\npredictor: {mode: publish, autoscaler: keda, prometheus: 'http://prometheus.monitoring:9090'}\n"+
			"secrets: {certificates: cert-manager, issuer: barrage, issuer_kind: Issuer, public_issuer: letsencrypt, decryption: sops-age}\n"+
			"flux: {images: true, policy: 1.x, pull: registry, webhook: hook, alerts: 'https://alerts.example.com/flux', alert_key: alerts}\ncore:\n",
		"  per_pod: 20000\n", "  per_pod: 20000\n  jwks: https://login.example.com/keys\n",
		`["wss://eu.example.com/v1/ws"]`, `["wss://eu.example.com/v1/ws", "https://eu.example.com/v1/wt"]`,
		"{name: ap-1, domain: ap-1.example.com, voters: 1}", "{name: ap-1, domain: ap-1.example.com, voters: 1, core: ['192.0.2.7:7000']}",
	)
}

// The files of a fleet with three regions, and of one with all options, are equal to
// the reviewed ones in testdata.
func TestGolden(t *testing.T) {
	golden(t, "testdata/golden", render(t, fleet(t)))
	golden(t, "testdata/options", render(t, optional(t)))
}

func golden(t *testing.T, dir string, files Files) {
	t.Helper()
	if *update {
		if err := os.RemoveAll(dir); err != nil {
			t.Fatal(err)
		}
		for name, b := range files {
			if !strings.HasPrefix(name, "clusters/eu") {
				continue
			}
			if err := errors.Join(os.MkdirAll(path.Join(dir, path.Dir(name)), 0o755), os.WriteFile(path.Join(dir, name), b, 0o644)); err != nil {
				t.Fatal(err)
			}
		}
	}
	seen := 0
	err := filepath.WalkDir(dir, func(name string, d os.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		seen++
		want, err := os.ReadFile(name)
		if err != nil {
			return err
		}
		rel, _ := filepath.Rel(dir, name)
		if !bytes.Equal(want, files[rel]) {
			t.Errorf("%s differs; review it with: go test ./fleet/gitops/render -update && git diff", rel)
		}
		return nil
	})
	if err != nil || seen == 0 {
		t.Fatal(seen, err)
	}
	for name := range files {
		if _, err := os.Stat(path.Join(dir, name)); err != nil && strings.HasPrefix(name, "clusters/eu") {
			t.Errorf("%s is new", name)
		}
	}
}

func TestRenderIsDeterministic(t *testing.T) {
	if testing.Short() {
		t.Skip("SKIPPED with -short: renders whole fleets")
	}
	a, cached := render(t, fleet(t)), render(t, fleet(t))
	builds.mu.Lock()
	clear(builds.outputs)
	builds.mu.Unlock()
	b := render(t, fleet(t))
	if len(a) == 0 || len(a) != len(b) || len(a) != len(cached) {
		t.Fatalf("%d files, %d from the cache, and %d without it", len(a), len(cached), len(b))
	}
	for name := range a {
		if !bytes.Equal(a[name], b[name]) || !bytes.Equal(cached[name], b[name]) {
			t.Errorf("%s differs", name)
		}
	}
}

// A change in one region only changes that region's folder. A new version changes
// every region's folder.
func TestChangeScope(t *testing.T) {
	need.Tier(t, need.Slow)
	before := render(t, fleet(t))
	changed := func(after Files) (regions []string) {
		for name := range after {
			region := strings.Split(name, "/")[1]
			if !bytes.Equal(before[name], after[name]) && !slices.Contains(regions, region) {
				regions = append(regions, region)
			}
		}
		slices.Sort(regions)
		return regions
	}
	if got := changed(render(t, fleet(t, "max: 60", "max: 61"))); !slices.Equal(got, []string{"eu"}) {
		t.Errorf("edges of eu: %v change", got)
	}
	if got := changed(render(t, fleet(t, "sha256:0f5a", "sha256:1f5a"))); len(got) != 3 {
		t.Errorf("a new version: %v change", got)
	}
}

// objects calls each for every object of a fleet.
func objects(t *testing.T, files Files, each func(name string, kind string, raw []byte)) {
	t.Helper()
	for name, b := range files {
		if strings.HasSuffix(name, "gotk-components.yaml") {
			continue
		}
		r := kyaml.NewYAMLReader(bufio.NewReader(bytes.NewReader(b)))
		for {
			raw, err := r.Read()
			if errors.Is(err, io.EOF) {
				break
			}
			if err != nil {
				t.Fatal(err)
			}
			var o struct{ Kind string }
			if err := yaml.Unmarshal(raw, &o); err != nil {
				t.Fatalf("%s: %v", name, err)
			}
			each(name, o.Kind, raw)
		}
	}
}

// Kubernetes' own types must accept every object without unknown fields.
func TestObjectsHaveNoUnknownFields(t *testing.T) {
	types := map[string]func() any{
		"Namespace": func() any { return new(corev1.Namespace) }, "Service": func() any { return new(corev1.Service) },
		"ServiceAccount": func() any { return new(corev1.ServiceAccount) }, "ConfigMap": func() any { return new(corev1.ConfigMap) },
		"StatefulSet": func() any { return new(appsv1.StatefulSet) }, "Deployment": func() any { return new(appsv1.Deployment) },
		"NetworkPolicy": func() any { return new(networkingv1.NetworkPolicy) }, "PodDisruptionBudget": func() any { return new(policyv1.PodDisruptionBudget) },
		"HorizontalPodAutoscaler": func() any { return new(autoscalingv2.HorizontalPodAutoscaler) },
		"Role":                    func() any { return new(rbacv1.Role) }, "RoleBinding": func() any { return new(rbacv1.RoleBinding) },
		"ClusterRole": func() any { return new(rbacv1.ClusterRole) }, "ClusterRoleBinding": func() any { return new(rbacv1.ClusterRoleBinding) },
	}
	seen := map[string]int{}
	objects(t, render(t, fleet(t)), func(name, kind string, raw []byte) {
		if make := types[kind]; make != nil {
			seen[kind]++
			if err := yaml.UnmarshalStrict(raw, make()); err != nil {
				t.Errorf("%s: %s: %v\n%s", name, kind, err, raw)
			}
		}
	})
	for kind := range types {
		if seen[kind] == 0 {
			t.Errorf("no %s is rendered", kind)
		}
	}
}

// Every pod meets the security standard "restricted", is not killed before it has
// drained, and runs the version's digest.
func TestPods(t *testing.T) {
	if testing.Short() {
		t.Skip("SKIPPED with -short: renders whole fleets")
	}
	f := fleet(t)
	pods := 0
	objects(t, render(t, f), func(name, kind string, raw []byte) {
		var spec corev1.PodSpec
		switch kind {
		case "Deployment":
			var d appsv1.Deployment
			if err := yaml.Unmarshal(raw, &d); err != nil {
				t.Fatal(err)
			}
			spec = d.Spec.Template.Spec
			if u := d.Spec.Strategy.RollingUpdate; u == nil || u.MaxUnavailable.IntValue() != 0 {
				t.Errorf("%s: an update of %s may interrupt the service", name, d.Name)
			}
		case "StatefulSet":
			var s appsv1.StatefulSet
			if err := yaml.Unmarshal(raw, &s); err != nil {
				t.Fatal(err)
			}
			spec = s.Spec.Template.Spec
		default:
			return
		}
		pods++
		for _, c := range spec.Containers {
			s := c.SecurityContext
			if !*spec.SecurityContext.RunAsNonRoot || *s.AllowPrivilegeEscalation || !*s.ReadOnlyRootFilesystem || !slices.Equal(s.Capabilities.Drop, []corev1.Capability{"ALL"}) || spec.SecurityContext.SeccompProfile.Type != corev1.SeccompProfileTypeRuntimeDefault {
				t.Errorf("%s: %s is not restricted", name, c.Name)
			}
			if c.Image != f.Version.Image+"@"+f.Version.Digest {
				t.Errorf("%s: image %s", name, c.Image)
			}
			if limit := c.Resources.Limits.Memory().Value(); c.Name == "core" || c.Name == "edge" {
				if left := 1 - float64(memoryLimit(t, c))/float64(limit); left < 0.09 || left > 0.11 {
					t.Errorf("%s: %s leaves %.0f %% of its memory to the kernel; want 10 %%", name, c.Name, 100*left)
				}
			}
			if c.Name == "edge" && *spec.TerminationGracePeriodSeconds < c.Lifecycle.PreStop.Sleep.Seconds+int64(f.Edge.Drain.Seconds())+15 {
				t.Errorf("%s: killed after %d s, drains for %s", name, *spec.TerminationGracePeriodSeconds, f.Edge.Drain)
			}
			if c.Name != "predictor" && *spec.AutomountServiceAccountToken {
				t.Errorf("%s: %s has a token that it does not need", name, c.Name)
			}
		}
	})
	if pods != 12 {
		t.Errorf("%d kinds of pods, want 4 in 3 clusters", pods)
	}
}

// A cluster may have voters and learners: each is a StatefulSet whose pods have the
// names by which certificates and other nodes know them.
func TestVotersAndLearnersOfOneCluster(t *testing.T) {
	if testing.Short() {
		t.Skip("SKIPPED with -short: renders whole fleets")
	}
	f := fleet(t, "domain: ap-1.example.com, voters: 1", "domain: ap-1.example.com, voters: 1, learners: 2")
	var got []string
	selectors := map[string]bool{}
	objects(t, render(t, f), func(name, kind string, raw []byte) {
		if kind != "StatefulSet" || !strings.Contains(name, "/ap-1/") {
			return
		}
		var s appsv1.StatefulSet
		if err := yaml.UnmarshalStrict(raw, &s); err != nil {
			t.Fatal(err)
		}
		votes := !slices.Contains(s.Spec.Template.Spec.Containers[0].Args, "--learner")
		got = append(got, fmt.Sprintf("%s: %d, vote %t", s.Name, *s.Spec.Replicas, votes))
		for key, value := range s.Spec.Selector.MatchLabels {
			if s.Spec.Template.Labels[key] != value {
				t.Errorf("%s does not select its own pods", s.Name)
			}
		}
		selectors[fmt.Sprint(s.Spec.Selector.MatchLabels)] = true
	})
	slices.Sort(got)
	if want := []string{"core-ap-1: 1, vote true", "learner-ap-1: 2, vote false"}; !slices.Equal(got, want) || len(selectors) != 2 {
		t.Errorf("rendered %q with %d selectors; want %q", got, len(selectors), want)
	}
}

// memoryLimit is a container's GOMEMLIMIT in bytes, 0 if it is not written in MiB.
func memoryLimit(t *testing.T, c corev1.Container) int64 {
	t.Helper()
	for _, e := range c.Env {
		if mib, ok := strings.CutSuffix(e.Value, "MiB"); ok && e.Name == "GOMEMLIMIT" {
			n, err := strconv.ParseInt(mib, 10, 64)
			if err != nil {
				t.Error(err)
			}
			return n << 20
		}
	}
	return 0
}
