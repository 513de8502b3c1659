package cmd

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"path"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/yaml"

	"github.com/barrage-im/barrage/core"
	"github.com/barrage-im/barrage/fleet/gitops/observe/observetest"
	"github.com/barrage-im/barrage/fleet/gitops/rollout"
	"github.com/barrage-im/barrage/fleet/gitops/rollout/gittest"
	"github.com/barrage-im/barrage/protocol/ops/config"
	"github.com/barrage-im/barrage/protocol/peer/pki"
)

// running plays Flux and Kubernetes for the clusters eu-1 and us-1. Its core pods are real
// nodes with the rendered configuration. It fails the test if a pod restarts or data is deleted.
type running struct {
	*world
	ca       *pki.CA
	operator string
	flux     *rollout.Repo
	routes   sync.Map // loopback address, by node

	// Guarded by world.mu.
	revision string
	files    map[string][]byte
	failed   map[string]bool // by cluster
	sets     map[string]*appsv1.StatefulSet
	pods     map[string]*corePod
	claims   map[string]*corev1.PersistentVolumeClaim // by node
	disks    map[string]string                        // directory, by volume
	retained []string
}

type corePod struct {
	template corev1.PodTemplateSpec
	stop     func()
}

func newRunning(t *testing.T, fleetFile string) *running {
	t.Helper()
	remote, work := gittest.New(t)
	k := &running{
		world: &world{t: t, remote: remote, work: work, desc: filepath.Join(work, rollout.FleetFile)}, operator: filepath.Join(t.TempDir(), "operator"),
		sets: map[string]*appsv1.StatefulSet{}, pods: map[string]*corePod{}, claims: map[string]*corev1.PersistentVolumeClaim{}, disks: map[string]string{},
	}
	k.save(fleetFile)
	must(t, "render", k.desc, "--out", work)
	k.push("the fleet")
	var err error
	k.ca, err = pki.NewCA("live", time.Now())
	k.check(err)
	certificate, err := k.ca.Issue(pki.Operator, "tester", nil, time.Hour)
	k.check(err)
	k.check(certificate.Write(k.operator))
	k.flux, err = rollout.Open(t.Context(), gittest.Clone(t, remote, ""), rollout.RepoOptions{Branch: "main"})
	k.check(err)
	api := httptest.NewServer(http.HandlerFunc(k.serve))
	t.Cleanup(api.Close)
	t.Cleanup(func() {
		for _, pod := range k.pods {
			pod.stop()
		}
	})
	k.kubeconfig = gittest.Write(t, t.TempDir(), "kubeconfig", fmt.Sprintf(`
clusters: [{name: eu, cluster: {server: "%s/eu-1"}}, {name: us, cluster: {server: "%[1]s/us-1"}}]
contexts: [{name: eu-1, context: {cluster: eu}}, {name: us-1, context: {cluster: us}}]`, api.URL))
	k.reconcile()
	return k
}

func (k *running) check(err error) {
	k.t.Helper()
	if err != nil {
		k.t.Fatal(err)
	}
}

// reconcile applies the repository, and returns the pods that it has stopped.
func (k *running) reconcile() (stopped []string) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if head := k.head(); head != k.revision {
		k.check(k.flux.Fetch(k.t.Context()))
		files, err := k.flux.Files(head)
		k.check(err)
		k.revision, k.files = head, files
	}
	sets, wanted := map[string]*appsv1.StatefulSet{}, map[string]bool{}
	k.failed = map[string]bool{}
	for _, cluster := range []string{"eu-1", "us-1"} {
		docs := bytes.Split(k.files["clusters/"+cluster[:2]+"/"+cluster+"/core/objects.yaml"], []byte("\n---\n"))
		var settings corev1.ConfigMap
		if i := slices.IndexFunc(docs, func(doc []byte) bool { return bytes.Contains(doc, []byte("\nkind: ConfigMap")) }); i >= 0 {
			k.check(yaml.Unmarshal(docs[i], &settings))
		}
		for _, doc := range docs {
			if !bytes.Contains(doc, []byte("\nkind: StatefulSet")) {
				continue
			}
			set := &appsv1.StatefulSet{}
			k.check(yaml.Unmarshal(doc, set))
			if old := k.sets[set.Name]; old != nil && !reflect.DeepEqual([]any{old.Spec.Selector, old.Spec.VolumeClaimTemplates}, []any{set.Spec.Selector, set.Spec.VolumeClaimTemplates}) {
				set, k.failed[cluster] = old, true
			}
			sets[set.Name] = set
			for i := range *set.Spec.Replicas {
				name := fmt.Sprint(set.Name, "-", i)
				wanted[name] = true
				if k.pods[name] == nil {
					k.start(name, set, settings.Data["core.yaml"])
				} else if !reflect.DeepEqual(k.pods[name].template, set.Spec.Template) {
					k.t.Fatalf("%s would restart", name)
				}
			}
		}
	}
	k.sets = sets
	for name, pod := range k.pods {
		if !wanted[name] {
			pod.stop()
			delete(k.pods, name)
			stopped = append(stopped, name)
		}
	}
	for _, claim := range k.claims {
		claim.Status.Capacity = claim.Spec.Resources.Requests.DeepCopy()
	}
	return stopped
}

func (k *running) start(name string, set *appsv1.StatefulSet, settings string) {
	if k.claims[name] == nil {
		claim := set.Spec.VolumeClaimTemplates[0].DeepCopy()
		claim.Kind, claim.Name, claim.Spec.VolumeName, claim.Spec.StorageClassName = "PersistentVolumeClaim", "data-"+name, fmt.Sprint("pv-", len(k.disks)), new("fast")
		k.claims[name], k.disks[claim.Spec.VolumeName] = claim, k.t.TempDir()
	}
	cfg := core.Default()
	_, err := config.ParseYAML("core.yaml", []byte(settings), &cfg)
	k.check(err)
	cfg.Node, cfg.Advertise, cfg.Data, cfg.Storage.Ballast = name, name+".test:7000", k.disks[k.claims[name].Spec.VolumeName], 1<<20
	cfg.Learner = slices.Contains(set.Spec.Template.Spec.Containers[0].Args, "--learner")
	certificate, err := k.ca.Issue(pki.Core, name, nil, time.Hour)
	k.check(err)
	credentials, err := certificate.Credentials()
	k.check(err)
	ctx, cancel := context.WithCancel(k.t.Context())
	ln, err := new(net.ListenConfig).Listen(ctx, "tcp", "127.0.0.1:0")
	k.check(err)
	k.routes.Store(name, ln.Addr().String())
	var process sync.WaitGroup
	process.Go(func() {
		node, err := core.Start(ctx, cfg, core.Options{Credentials: credentials, Listener: ln, Dial: k.dial})
		if err == nil {
			<-ctx.Done()
			_ = node.Kill()
		} else if ctx.Err() == nil {
			k.t.Errorf("start %s: %v", name, err)
		}
	})
	k.pods[name] = &corePod{set.Spec.Template, func() { k.routes.Delete(name); cancel(); process.Wait() }}
}

func (k *running) dial(ctx context.Context, address string) (net.Conn, error) {
	name, _, _ := strings.Cut(address, ".")
	if to, runs := k.routes.Load(name); runs {
		return new(net.Dialer).DialContext(ctx, "tcp", to.(string))
	}
	return nil, errors.New("no such pod")
}

func (k *running) serve(w http.ResponseWriter, r *http.Request) {
	cluster, name, parent := r.URL.Path[1:5], path.Base(r.URL.Path), path.Base(path.Dir(r.URL.Path))
	if name == "portforward" {
		if to, runs := k.routes.Load(parent); runs {
			observetest.ForwardTo(w, r, to.(string))
		}
		return
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	body, _ := io.ReadAll(r.Body)
	node := strings.TrimPrefix(name, "data-")
	var response any = map[string]any{"kind": "Object", "allowVolumeExpansion": true, "status": map[string]any{"artifact": map[string]any{"revision": "main@sha1:" + k.revision}}}
	switch r.Method + " " + parent {
	case "GET gitrepositories", "GET storageclasses", "GET namespaces":
	case "GET persistentvolumeclaims":
		response = k.claims[node]
	case "PATCH persistentvolumeclaims":
		_ = json.Unmarshal(body, k.claims[node])
	case "PATCH persistentvolumes":
		if string(body) == `{"spec":{"persistentVolumeReclaimPolicy":"Retain"}}` {
			k.retained = append(k.retained, name)
		}
	case "DELETE persistentvolumeclaims":
		if !slices.Contains(k.retained, k.claims[node].Spec.VolumeName) {
			k.t.Errorf("the data of %s is deleted", node)
		}
		delete(k.claims, node)
	case "DELETE statefulsets":
		if !bytes.Contains(body, []byte(`"Orphan"`)) {
			k.t.Errorf("the pods of %s are deleted", name)
		}
		delete(k.sets, name)
	case "DELETE pods":
		if pod := k.pods[name]; pod != nil {
			pod.stop()
			delete(k.pods, name)
		}
	default:
		response = map[string]any{"apiVersion": "v1", "kind": "ObjectList", "items": k.list(cluster, name)}
	}
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(response)
}

func (k *running) list(cluster, resource string) (items []any) {
	type object = map[string]any
	add := func(kind, name string, item any) {
		if kind == resource && strings.Contains(name, cluster) {
			items = append(items, item)
		}
	}
	if !k.failed[cluster] {
		add("kustomizations", cluster, object{"metadata": object{"name": "barrage-core"}, "status": object{"lastAppliedRevision": "main@sha1:" + k.revision}})
	}
	for name, set := range k.sets {
		add("statefulsets", name, set)
	}
	for name, claim := range k.claims {
		add("persistentvolumeclaims", name, claim)
	}
	for name := range k.pods {
		ready := object{"type": "Ready", "status": map[bool]string{true: "True", false: "False"}[strings.HasSuffix(name, "-0")]}
		add("pods", name, object{"metadata": object{"name": name}, "status": object{"podIP": "127.0.0.1", "conditions": []object{ready}}})
	}
	return items
}
