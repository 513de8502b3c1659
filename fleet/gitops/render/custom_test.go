package render

import (
	"fmt"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	"sigs.k8s.io/yaml"

	"github.com/barrage-im/barrage/protocol/testkit/need"
)

// find returns a cluster's object with the kind T and a name.
func find[T any](t *testing.T, files Files, cluster, name string) (found *T) {
	t.Helper()
	want := reflect.TypeFor[T]().Name()
	named := regexp.MustCompile(`\n  name: ` + regexp.QuoteMeta(name) + `(-[0-9a-f]{16})?\n`)
	objects(t, files, func(file, kind string, raw []byte) {
		if kind == want && strings.Contains(file, "/"+cluster+"/") && named.Match(raw) {
			found = new(T)
			if err := yaml.UnmarshalStrict(raw, found); err != nil {
				t.Fatal(err)
			}
		}
	})
	if found == nil {
		t.Fatalf("%s has no %s %s", cluster, want, name)
	}
	return found
}

func contains(t *testing.T, got string, wanted ...string) {
	t.Helper()
	for _, want := range wanted {
		if !strings.Contains(got, want) {
			t.Errorf("%q is not in:\n%s", want, got)
		}
	}
}

func TestCoreNodesHaveOwnAddresses(t *testing.T) {
	need.Tier(t, need.Slow)
	files := render(t, fleet(t,
		"core:\n", "services: {core: {annotations: {dns: '{host}'}, sources: [198.51.100.0/24]}, core-eu-1-2: {ip: 192.0.2.3}}\ncore:\n",
		"domain: eu-1.example.com, voters: 1", "core: ['a.example.com:7000', 'b.example.com:443', '192.0.2.3:7000', '[2001:db8::1]:7000'], voters: 3, learners: 1",
		"domain: us-1.example.com", "core: ['us.example.com:7001'], peers: [203.0.113.0/28]"))
	for pod, address := range map[string]string{"core-eu-1-0": "a.example.com:7000", "core-eu-1-1": "b.example.com:443", "learner-eu-1-0": "2001:db8::1:7000"} {
		args := strings.Join(find[appsv1.StatefulSet](t, files, "eu-1", pod[:len(pod)-2]).Spec.Template.Spec.Containers[0].Args, " ")
		contains(t, args, "--config=/etc/barrage/core/$(POD_NAME).yaml")
		conf := find[corev1.ConfigMap](t, files, "eu-1", "core").Data[pod+".yaml"]
		contains(t, strings.NewReplacer("'[", "", "]", "").Replace(conf), "advertise: "+address, "us.example.com:7001")
		s := find[corev1.Service](t, files, "eu-1", pod)
		if fmt.Sprint(s.Annotations["dns"], ":", s.Spec.Ports[0].Port) != address || s.Spec.Selector[appsv1.StatefulSetPodNameLabel] != pod ||
			!s.Spec.PublishNotReadyAddresses || !slices.Equal(s.Spec.LoadBalancerSourceRanges, []string{"198.51.100.0/24", "203.0.113.0/28"}) || strings.Contains(args, "--advertise") {
			t.Errorf("%s: %s\n%s", pod, args, text(s))
		}
	}
	contains(t, find[corev1.Service](t, files, "eu-1", "core-eu-1-2").Spec.LoadBalancerIP, "192.0.2.3") //nolint:staticcheck // see service.go
	if got := openPorts(t, files, "ap-1")["edge"]; !slices.Equal(got, []int{443, 7000, 7001}) {
		t.Errorf("edges may connect to %v", got)
	}
}

// openPorts returns the ports that each part may connect to at any address; 0 stands for all.
func openPorts(t *testing.T, files Files, cluster string) map[string][]int {
	t.Helper()
	open := map[string][]int{}
	objects(t, files, func(file, kind string, raw []byte) {
		var p networkingv1.NetworkPolicy
		if kind != "NetworkPolicy" || !strings.Contains(file, "/"+cluster+"/") {
			return
		}
		if err := yaml.UnmarshalStrict(raw, &p); err != nil {
			t.Fatal(err)
		}
		part := p.Spec.PodSelector.MatchLabels["app.kubernetes.io/name"]
		for _, rule := range p.Spec.Egress {
			if len(rule.To) > 0 {
				continue
			}
			if len(rule.Ports) == 0 {
				open[part] = append(open[part], 0)
			}
			for _, port := range rule.Ports {
				number := 0
				if port.Port != nil {
					number = port.Port.IntValue()
				}
				open[part] = slices.Compact(slices.Sorted(slices.Values(append(open[part], number))))
			}
		}
	})
	return open
}

func TestPoliciesOpenOnlyThePortsOfTheSettings(t *testing.T) {
	files := render(t, fleet(t, "  per_pod: 20000\n", `  admission: {address: "http://shop.web.svc/admit", secret: admit}
  issuers: [{issuer: b, jwks: "https://id.example.com:8444/keys"}]
  config: {filter: {hook: {address: "hook.example.com:9000"}}}
`))
	want := map[string][]int{"": {53}, "core": {7000}, "edge": {80, 7000, 8444, 9000}, "federation": {7000}, "predictor": {443, 6443}}
	if got := openPorts(t, files, "eu-1"); !reflect.DeepEqual(got, want) {
		t.Errorf("open: %v, want %v", got, want)
	}
	contains(t, string(text(find[networkingv1.NetworkPolicy](t, files, "eu-1", "edge-admission"))), "kubernetes.io/metadata.name: web")
}

func TestProcessesReachTheirProxy(t *testing.T) {
	const config = `config: {outbound: {proxy: "http://user:secret@proxy.example.com:3128"}}`
	files := render(t, fleet(t, "  per_pod: 20000\n", "  "+config+"\n", "\nregions:", "\nfederation: {"+config+"}\nregions:"))

	open := openPorts(t, files, "eu-1")

	for _, part := range []string{"edge", "federation"} {
		if want := []int{3128, 7000}; !slices.Equal(open[part], want) {
			t.Errorf("%s may connect to %v, want %v", part, open[part], want)
		}
	}
}

func TestConsoleReachesItsIdentityProvider(t *testing.T) {
	files := render(t, fleet(t, "\nregions:", `
federation: {config: {oidc: {issuer: "https://id.example.com:8443/staff", client_id: console, roles: {admin: [platform]}}}}
regions:`))
	if got := openPorts(t, files, "eu-1")["federation"]; !slices.Equal(got, []int{7000, 8443}) {
		t.Errorf("federation processes may connect to %v", got)
	}
}

func TestClusterExtendsFleetSettings(t *testing.T) {
	files := render(t, fleet(t,
		"  per_pod: 20000\n", "  api: true\n  config: {limits: {per_user: 5, rooms: 7}, tails: {total_tail_bytes: 4000000000}}\n  env: {A: all}\n  secrets: [hook]\n",
		"min: 3,", "processes: {edge: {config: {limits: {rooms: 9}, drain: 2m, listen: {api: ':9000'}}, secret_env: {A: s/e}, tolerations: [{key: chat}], node_selector: {pool: chat}}}, min: 3,"))
	contains(t, find[corev1.ConfigMap](t, files, "eu-1", "edge").Data["edge.yaml"], "per_user: 5", "rooms: 9", "max_connections: 40000", "4000000000")
	contains(t, find[corev1.ConfigMap](t, files, "us-1", "edge").Data["edge.yaml"], "rooms: 7")
	contains(t, string(text(find[appsv1.Deployment](t, files, "eu-1", "edge"))),
		"secretKeyRef", "POD_NAME", "/etc/barrage/secrets/hook", "key: chat", "pool: chat", "containerPort: 9000", "terminationGracePeriodSeconds: 175")
	contains(t, string(text(find[appsv1.Deployment](t, files, "us-1", "edge"))), "value: all")
	contains(t, string(text(find[networkingv1.NetworkPolicy](t, files, "eu-1", "edge").Spec.Ingress[1])), "barrage.im/api", "port: 9000")
}

// cert-manager refuses a size that does not fit the algorithm.
func TestPatchedPublicKeyIsValid(t *testing.T) {
	for patch, want := range map[string]string{
		"{algorithm: RSA}": "algorithm: RSA\n    rotationPolicy: Always\n",
		"{size: 4096}":     "algorithm: RSA\n    rotationPolicy: Always\n    size: 4096\n",
		"{size: 384}":      "algorithm: ECDSA\n    rotationPolicy: Always\n    size: 384\n",
	} {
		t.Run(patch, func(t *testing.T) {
			f := fleet(t, "core:\n", "patches: [{target: {kind: Certificate, name: edge-public-tls}, patch: {spec: {privateKey: "+patch+"}}}]\ncore:\n")
			f.Secrets.PublicIssuer = "letsencrypt"

			files := render(t, f)

			contains(t, string(files["clusters/eu/eu-1/edge/objects.yaml"]), "  privateKey:\n    "+want+"  secretName: edge-public-tls")
		})
	}
}

func TestPatchesAndObjects(t *testing.T) {
	files := render(t, fleet(t, "core:\n", `patches:
  - target: {kind: Deployment, name: edge}
    patch: {spec: {template: {spec: {priorityClassName: high, containers: [{name: edge, workingDir: /tmp}], volumes: [{name: tls, secret: {defaultMode: 0400}}]}}}}
  - patch: |
      apiVersion: policy/v1
      kind: PodDisruptionBudget
      metadata: {name: federation}
      $patch: delete
objects:
  - {apiVersion: v1, kind: ConfigMap, metadata: {name: mine}, data: {day: 2026-12-05, answer: "no"}}
  - {apiVersion: scheduling.k8s.io/v1, kind: PriorityClass, metadata: {name: high}, value: 1000000}
core:
`, "min: 3,", "patches: [{target: {name: mine}, patch: [{op: add, path: /data/here, value: eu}]}], min: 3,"))
	pod := find[appsv1.Deployment](t, files, "us-1", "edge").Spec.Template.Spec
	contains(t, string(text(pod)), "priorityClassName: high", "workingDir: /tmp", "image: registry", "defaultMode: 256", "edge-public-tls")
	for cluster, want := range map[string]string{"eu-1": "map[answer:no day:2026-12-05 here:eu]", "us-1": "map[answer:no day:2026-12-05]"} {
		if m := find[corev1.ConfigMap](t, files, cluster, "mine"); fmt.Sprint(m.Data) != want || m.Namespace != "barrage" {
			t.Errorf("%s: %s", cluster, text(m))
		}
	}
	contains(t, string(files["clusters/eu/eu-1/extra/objects.yaml"]), "  name: high\nvalue: 1000000")
	contains(t, string(files["clusters/eu/eu-1/barrage.yaml"]), "./clusters/eu/eu-1/extra")
	if strings.Contains(string(files["clusters/eu/eu-1/federation/objects.yaml"]), "PodDisruptionBudget") {
		t.Error("the budget was not deleted")
	}
}

func TestExistingFluxIsLeftAlone(t *testing.T) {
	files := render(t, fleet(t, "core:\n", "flux: {existing: true, namespace: chat, service_account: applier, webhook: hook}\npredictor: {autoscaler: none}\ncore:\n",
		"name: us-1,", "name: us-1, flux: {existing: false}, autoscaler: adapter,"))
	for name, b := range files {
		for _, foreign := range []string{"name: flux-system", "namespace: flux-system", "components", "external.metrics", "kube-system\nroleRef"} {
			if strings.Contains(name, "/eu-1/") && strings.Contains(string(b), foreign) {
				t.Errorf("%s has %q", name, foreign)
			}
		}
	}
	contains(t, string(files["clusters/eu/eu-1/flux-system/gotk-sync.yaml"]), "name: barrage\n  namespace: chat", "serviceAccountName: applier")
	contains(t, string(files["clusters/us/us-1/flux-system/gotk-sync.yaml"]), "name: flux-system\n  namespace: flux-system")
	contains(t, string(files["clusters/us/us-1/predictor/objects.yaml"]), "kind: APIService", "ssa: IfNotPresent")
}

func TestKEDAScalesByTheLoadWithoutPrometheus(t *testing.T) {
	files := render(t, fleet(t, "core:\n", "predictor: {autoscaler: keda}\noptions: {exact_scaling: true}\ncore:\n"))
	contains(t, string(files["clusters/eu/eu-1/edge/objects.yaml"]), "metric: load", `tolerance: "0"`)
}

func TestPublicCertificateNamesHostsAndAddresses(t *testing.T) {
	files := render(t, fleet(t, "core:\n", "secrets: {public_issuer: public}\ncore:\n",
		`"wss://eu.example.com/v1/ws"`, `"wss://eu.example.com/v1/ws", "tcps://eu.example.com:8444", "wss://[2001:db8::1]:443/v1/ws", "wss://203.0.113.7/v1/ws"`))
	contains(t, string(files["clusters/eu/eu-1/edge/objects.yaml"]), "dnsNames:\n  - eu.example.com\n  ipAddresses:\n  - 2001:db8::1\n  - 203.0.113.7\n")
}

func TestPatchesReachFluxOnlyByName(t *testing.T) {
	const patches = `patches:
  - {target: {kind: GitRepository}, patch: {spec: {provider: github}}}
  - {target: {kind: Kustomization, name: barrage-edge}, patch: {spec: {timeout: 77m}}}
  - {target: {kind: ServiceAccount, name: source-controller}, patch: {metadata: {annotations: {role: reader}}}}
  - {target: {kind: ServiceAccount}, patch: {metadata: {annotations: {only: barrage}}}}
  - {target: {kind: Kustomization}, patch: {metadata: {annotations: {only: mine}}}}
objects: [{apiVersion: kustomize.toolkit.fluxcd.io/v1, kind: Kustomization, metadata: {name: mine}}]
core:
`
	components := Components{Usual: []byte("apiVersion: v1\nkind: ServiceAccount\nmetadata: {name: source-controller}\n")}
	files, err := Render(fleet(t, "core:\n", patches), components)
	if err != nil {
		t.Fatal(err)
	}

	for name, want := range map[string]string{"flux-system/gotk-sync.yaml": "provider: github", "barrage.yaml": "timeout: 77m", "flux-system/gotk-components.yaml": "role: reader"} {
		got := string(files["clusters/us/us-1/"+name])
		contains(t, got, want)
		if strings.Contains(got, "only:") {
			t.Errorf("%s has a patch that is meant for other objects:\n%s", name, got)
		}
	}
}
