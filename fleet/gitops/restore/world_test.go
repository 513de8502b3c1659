package restore

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/dynamic/fake"
	k8stesting "k8s.io/client-go/testing"
	"sigs.k8s.io/yaml"

	corecmd "github.com/barrage-im/barrage/core/cmd"
	"github.com/barrage-im/barrage/fleet/gitops/observe"
	"github.com/barrage-im/barrage/fleet/gitops/render"
	"github.com/barrage-im/barrage/fleet/gitops/spec"
	"github.com/barrage-im/barrage/protocol/ops/cli"
	"github.com/barrage-im/barrage/protocol/peer/clusterid"
)

var clusterNames = []string{"eu-1", "us-1", "ap-1"}

// A world has the objects of a rendered fleet in a fake API server, whose controllers act at once. Helpers run
// the real commands, and volumes are directories. The lab has real clusters.
type world struct {
	t       *testing.T
	dir     string
	client  *fake.FakeDynamicClient
	store   k8stesting.ObjectTracker
	made    int    // objects, for their names and UIDs
	started func() // called when a core node starts

	mu     sync.Mutex // guards the fields below
	left   int        // changes until the run is killed; negative: never
	cancel func()
}

var rendered = sync.OnceValues(func() (render.Files, error) {
	text, err := os.ReadFile("../spec/testdata/fleet.yaml")
	if err != nil {
		return nil, err
	}
	f, err := spec.Parse("fleet.yaml", append(text, "backup: {cluster: us-1, storage: 1GiB}\n"...))
	if err != nil {
		return nil, err
	}
	return render.Render(f, render.Components{})
})

func (w *world) check(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

// newWorld returns a running fleet. Each cluster is a namespace.
func newWorld(t *testing.T) *world {
	t.Helper()
	w := &world{t: t, dir: t.TempDir(), left: -1, started: func() {}}
	w.client = fake.NewSimpleDynamicClientWithCustomListKinds(runtime.NewScheme(), map[schema.GroupVersionResource]string{
		pods: "PodList", statefulSets: "StatefulSetList", cronJobs: "CronJobList",
	})
	w.store = w.client.Tracker()
	files, err := rendered()
	w.check(err)
	for _, content := range files {
		for text := range strings.SplitSeq(string(content), "\n---\n") {
			if o := new(unstructured.Unstructured); strings.Contains(text, "\nkind: StatefulSet") || strings.Contains(text, "\nkind: CronJob") {
				w.check(yaml.Unmarshal([]byte(text), o))
				o.SetNamespace(o.GetLabels()["barrage.im/cluster"])
				w.check(w.store.Add(o))
			}
		}
	}
	for _, c := range clusterNames {
		w.addPod(c, "core", "core-"+c+"-0")
		w.addPod(c, "edge", "edge")
	}
	w.client.PrependReactor("*", "*", w.react)
	return w
}

func (w *world) addPod(cluster, part, name string) {
	o := &unstructured.Unstructured{Object: object{"apiVersion": "v1", "kind": "Pod"}}
	o.SetName(name)
	o.SetNamespace(cluster)
	o.SetLabels(map[string]string{partLabel: part, "barrage.im/cluster": cluster})
	w.admit(o)
	w.check(w.store.Add(o))
}

func (w *world) admit(o *unstructured.Unstructured) {
	w.made++
	o.SetUID(types.UID(fmt.Sprint(w.made)))
	if o.GetName() == "" {
		o.SetName(fmt.Sprint(o.GetGenerateName(), w.made))
	}
	o.Object["status"] = object{"conditions": []any{object{"type": "Ready", "status": "True"}}}
}

var errKilled = errors.New("killed")

// step fails once the run is killed.
func (w *world) step(changes bool) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.left == 0 {
		w.cancel()
		return errKilled
	}
	if changes {
		w.left--
	}
	return nil
}

func (w *world) react(a k8stesting.Action) (bool, runtime.Object, error) {
	if err := w.step(a.GetVerb() != "get" && a.GetVerb() != "list" && a.GetResource() != pods && a.GetResource() != claims); err != nil {
		return true, nil, err
	}
	if create, ok := a.(k8stesting.CreateAction); ok {
		w.admit(create.GetObject().(*unstructured.Unstructured))
	}
	_, o, err := k8stesting.ObjectReaction(w.store)(a)
	if c := a.GetNamespace(); a.Matches("patch", "statefulsets") {
		set, pod := w.set(c), "core-"+c+"-0"
		suspended := set.Annotations["kustomize.toolkit.fluxcd.io/reconcile"] == "disabled" // otherwise Flux starts it again
		if *set.Spec.Replicas == 0 && suspended {
			_ = w.store.Delete(pods, c, pod)
		} else if !w.has(pods, c, pod) {
			w.addPod(c, "core", pod)
			w.started()
		}
	}
	return true, o, err
}

func (w *world) has(kind schema.GroupVersionResource, cluster, name string) bool {
	_, err := w.store.Get(kind, cluster, name)
	return err == nil
}

func (w *world) read(kind schema.GroupVersionResource, cluster, name string, into any) error {
	o, err := w.store.Get(kind, cluster, name)
	if err != nil {
		return err
	}
	return runtime.DefaultUnstructuredConverter.FromUnstructured(o.(*unstructured.Unstructured).Object, into)
}

func (w *world) set(cluster string) (set appsv1.StatefulSet) {
	w.check(w.read(statefulSets, cluster, "core-"+cluster, &set))
	return set
}

// runs checks that the fleet is as Flux has made it.
func (w *world) runs() {
	w.t.Helper()
	for _, c := range w.clusters() {
		helpers, err := list[corev1.Pod](w.t.Context(), c, pods, helperPart)
		w.check(err)
		set := w.set(c.Name)
		suspended := set.Annotations[observe.StoppedForRestore] + set.Annotations["kustomize.toolkit.fluxcd.io/reconcile"]
		if journal := w.has(configMaps, c.Name, "restore"); *set.Spec.Replicas != 1 || suspended != "" || len(helpers) > 0 || journal {
			w.t.Errorf("%s: %d replicas, suspended %q, %d helpers, journal %t", c.Name, *set.Spec.Replicas, suspended, len(helpers), journal)
		}
	}
}

func (w *world) clusters() (all []*Cluster) {
	for _, name := range clusterNames {
		all = append(all, &Cluster{Name: name, Namespace: name, client: w.client, inside: inside{w, name}})
	}
	return all
}

// restore runs r, and kills it after a number of changes.
func (w *world) restore(r Restore, changes int) (output string, _ error) {
	ctx, cancel := context.WithCancel(w.t.Context())
	defer cancel()
	var out strings.Builder
	w.left, w.cancel, r.Clusters, r.Timeout, r.Out = changes, cancel, w.clusters(), time.Minute, &out
	if r.Confirm == nil {
		r.Confirm = func(string) error { return nil }
	}
	err := r.Run(ctx)
	w.left = -1
	return out.String(), err
}

type inside struct {
	*world
	cluster string
}

func (in inside) exec(ctx context.Context, name string, args []string, stdin io.Reader, stdout, stderr io.Writer) error {
	line := strings.Join(args, "\n")
	changes := strings.Contains(line, "\nset-aside") || strings.Contains(line, "--yes")
	var pod corev1.Pod
	if err := errors.Join(in.step(changes), in.read(pods, in.cluster, name, &pod)); err != nil || line == "version" {
		return err
	}
	for _, c := range clusterNames {
		if (changes || strings.Contains(line, "--from="+dataDir)) && in.has(pods, c, "core-"+c+"-0") {
			in.t.Errorf("%v while core runs in %s", args, c)
		}
	}
	volume, memory := filepath.Join(in.dir, pod.Spec.Volumes[0].PersistentVolumeClaim.ClaimName), filepath.Join(in.dir, name)
	if err := errors.Join(os.MkdirAll(volume, 0o700), os.MkdirAll(memory, 0o700)); err != nil {
		return err
	}
	return barrage(ctx, strings.Split(strings.NewReplacer(volumeDir, volume, memoryDir, memory).Replace(line), "\n"), stdin, stdout, stderr)
}

func barrage(ctx context.Context, args []string, stdin io.Reader, stdout, stderr io.Writer) error {
	root := &cli.Command{Name: cli.Program, Commands: []*cli.Command{corecmd.Command(), {Name: "fleet", Commands: []*cli.Command{VolumeCommand()}}}}
	return root.RunWithInput(ctx, args, stdin, stdout, stderr)
}

func (in inside) serves(_ context.Context, pod string) error {
	if pod == "stray" {
		return clusterid.ErrOther
	}
	return nil
}
