package cmd

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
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
	"github.com/barrage-im/barrage/protocol/testkit/fakekube"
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
	sets     map[string]*appsv1.StatefulSet
	pods     map[string]*corePod
	disks    map[string]string // directory, by node
	volumes  int               // how many were created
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
		sets: map[string]*appsv1.StatefulSet{}, pods: map[string]*corePod{}, disks: map[string]string{},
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

	k.clusters = newClusters(t, k.intercept, k.forward, "eu-1", "us-1")
	for _, c := range k.clusters {
		c.InstallFlux()
		c.Put("/storageclasses/fast", `{"allowVolumeExpansion": true}`)
	}
	k.kubeconfig = fakekube.Serve(t, k.clusters["eu-1"], k.clusters["us-1"]).Kubeconfig
	t.Cleanup(func() {
		for _, pod := range k.pods {
			pod.stop()
		}
	})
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
	failed := map[string]bool{} // by cluster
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
				set, failed[cluster] = old, true
			}
			sets[set.Name] = set
			for i := range *set.Spec.Replicas {
				name := fmt.Sprint(set.Name, "-", i)
				wanted[name] = true
				if k.pods[name] == nil {
					k.provision(k.clusters[cluster], name, set)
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
	for _, c := range k.clusters {
		k.report(c, failed[c.Name])
	}
	return stopped
}

// report sets the objects of a cluster to what runs there, and enlarges its volumes.
func (k *running) report(c *fakekube.Cluster, hasFailed bool) {
	revision := "main@sha1:" + k.revision
	c.Put("flux-system/gitrepositories/flux-system", fields{"status": fields{"artifact": fields{"revision": revision}}})
	parts := fields{}
	if !hasFailed {
		parts["flux-system/kustomizations/barrage-core"] = fields{"status": fields{"lastAppliedRevision": revision}}
	}
	c.Replace("*/kustomizations/*", parts)

	sets := fields{}
	for name, set := range k.sets {
		if strings.Contains(name, c.Name) {
			sets["barrage/statefulsets/"+name] = set
		}
	}
	c.Replace("*/statefulsets/*", sets)

	pods := fields{}
	for name := range k.pods {
		if strings.Contains(name, c.Name) {
			pods["barrage/pods/"+name] = newPod("core", strings.HasSuffix(name, "-0"))
		}
	}
	c.Replace("*/pods/*", pods)

	for node := range k.disks {
		if strings.Contains(node, c.Name) {
			fakekube.Update(c, claimKey+node, func(claim *corev1.PersistentVolumeClaim) { claim.Status.Capacity = claim.Spec.Resources.Requests })
		}
	}
}

// claimKey is the beginning of the key of a node's claim.
const claimKey = "barrage/persistentvolumeclaims/data-"

// provision gives a node a claim and a volume, unless it has them.
func (k *running) provision(c *fakekube.Cluster, node string, set *appsv1.StatefulSet) {
	if c.Has(claimKey + node) {
		return
	}

	k.volumes++
	claim := set.Spec.VolumeClaimTemplates[0]
	claim.Spec.VolumeName = fmt.Sprint("pv-", k.volumes)
	claim.Spec.StorageClassName = new("fast")
	c.Put("/persistentvolumes/"+claim.Spec.VolumeName, "{}")
	c.Put(claimKey+node, claim)
}

// claim returns the claim of a node, or nil.
func (k *running) claim(node string) *corev1.PersistentVolumeClaim {
	for _, c := range k.clusters {
		if strings.Contains(node, c.Name) {
			return fakekube.Get[*corev1.PersistentVolumeClaim](c, claimKey+node)
		}
	}
	return nil
}

func (k *running) start(name string, set *appsv1.StatefulSet, settings string) {
	if k.disks[name] == "" {
		k.disks[name] = k.t.TempDir()
	}
	cfg := core.Default()
	_, err := config.ParseYAML("core.yaml", []byte(settings), &cfg)
	k.check(err)
	cfg.Node, cfg.Advertise, cfg.Data, cfg.Storage.Ballast = name, name+".test:7000", k.disks[name], 1<<20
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

func (k *running) forward(w http.ResponseWriter, r *http.Request, pod string) {
	if to, runs := k.routes.Load(pod); runs {
		observetest.ForwardTo(w, r, to.(string))
	}
}

// intercept checks each deletion, and applies it to what runs.
func (k *running) intercept(c *fakekube.Cluster, r *fakekube.Request) (status int) {
	if r.Verb != "delete" {
		return 0
	}
	k.mu.Lock()
	defer k.mu.Unlock()

	switch r.Resource {
	case "persistentvolumeclaims":
		node := strings.TrimPrefix(r.Name, "data-")
		volume := fakekube.Get[corev1.PersistentVolume](c, "/persistentvolumes/"+k.claim(node).Spec.VolumeName)
		if volume.Spec.PersistentVolumeReclaimPolicy != corev1.PersistentVolumeReclaimRetain {
			k.t.Errorf("the data of %s is deleted", node)
		}
		delete(k.disks, node)
	case "statefulsets":
		if r.Object["propagationPolicy"] != "Orphan" {
			k.t.Errorf("the pods of %s are deleted", r.Name)
		}
		delete(k.sets, r.Name)
	case "pods":
		if pod := k.pods[r.Name]; pod != nil {
			pod.stop()
			delete(k.pods, r.Name)
		}
	}
	return 0
}
