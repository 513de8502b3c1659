package cmd

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/barrage-im/barrage/fleet/gitops/observe/observetest"
	"github.com/barrage-im/barrage/fleet/gitops/rollout"
	"github.com/barrage-im/barrage/fleet/gitops/rollout/gittest"
)

const (
	good = "sha256:0f5a3b1c2d4e6f708192a3b4c5d6e7f80f5a3b1c2d4e6f708192a3b4c5d6e7f8" // in the fleet file
	next = "sha256:1111111111111111111111111111111111111111111111111111111111111111"
	bad  = "sha256:bad0000000000000000000000000000000000000000000000000000000000000"
)

const example = "../gitops/spec/testdata/fleet.yaml"

const forbidden = "forbidden"

// A world is a repository and the API servers of three clusters, which report what
// Flux would have applied. The tests of fleet/test/lab use real ones.
type world struct {
	t          *testing.T
	remote     string // bare repository
	work       string // clone of remote
	desc       string // path of the fleet file, in work
	kubeconfig string
	branch     string // that the clusters follow; empty: main

	digests sync.Map // by head and cluster
	lists   sync.Map // fixed items as JSON, or forbidden, by CLUSTER/RESOURCE

	mu              sync.Mutex        // guards the fields below
	broken          map[string]string // digest → error message of the edge part
	code            map[string]int    // HTTP status of all responses, by cluster
	partSuspended   map[string]bool   // clusters whose edge part is suspended
	sourceSuspended map[string]bool   // clusters whose source is suspended
	level           int               // level that core nodes report; 0: none
	existing        bool              // a team's Flux applies the fleet, from the namespace gitops
	deleted         []string          // names of pods
	readings        int
}

// contentOf returns the content of a file.
func contentOf(t *testing.T, path string) string {
	t.Helper()
	b, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}

// newWorld sets up three clusters that run the described version. edits are pairs of old and new text.
func newWorld(t *testing.T, edits ...string) *world {
	t.Helper()
	remote, work := gittest.New(t)
	w := &world{
		t: t, remote: remote, work: work, desc: filepath.Join(work, rollout.FleetFile),
		broken: map[string]string{bad: "timeout waiting for Deployment/barrage/edge"}, code: map[string]int{}, partSuspended: map[string]bool{}, sourceSuspended: map[string]bool{},
	}
	w.save(strings.NewReplacer(append(edits, "soak: 10m", "soak: 50ms", "soak: 30m", "soak: 0s", ", canary: true", "")...).Replace(contentOf(t, example)))
	must(t, "render", w.desc, "--out", w.work)
	w.push("the fleet")

	api := httptest.NewServer(http.HandlerFunc(w.serve))
	t.Cleanup(api.Close)
	var parts [2][]string
	for _, c := range []string{"eu-1", "us-1", "ap-1"} {
		parts[0] = append(parts[0], fmt.Sprintf(`{"name":%q,"cluster":{"server":"%s/%s"}}`, c, api.URL, c))
		parts[1] = append(parts[1], fmt.Sprintf(`{"name":%q,"context":{"cluster":%q}}`, c, c))
	}
	config := fmt.Sprintf(`{"apiVersion":"v1","kind":"Config","clusters":[%s],"contexts":[%s]}`, strings.Join(parts[0], ","), strings.Join(parts[1], ","))
	w.kubeconfig = gittest.Write(t, t.TempDir(), "kubeconfig", config)
	return w
}

func (w *world) text() string { return contentOf(w.t, w.desc) }

func (w *world) save(text string) { gittest.Write(w.t, w.work, rollout.FleetFile, text) }

// edit changes the version in the fleet file.
func (w *world) edit(digest, tag string) {
	w.t.Helper()
	text := w.text()
	for _, key := range [][2]string{{"  digest: ", digest}, {"  tag: ", tag}} {
		_, after, _ := strings.Cut(text, key[0])
		old, _, _ := strings.Cut(after, "\n")
		text = strings.Replace(text, key[0]+old, key[0]+key[1], 1)
	}
	w.save(text)
}

func (w *world) push(message string) { gittest.Push(w.t, w.work, message) }

// show returns a file at the remote's head.
func (w *world) show(name string) string { return gittest.Git(w.t, w.remote, "show", "main:"+name) }

// head returns the remote's newest commit.
func (w *world) head() string {
	b, err := os.ReadFile(filepath.Join(w.remote, "refs/heads", cmp.Or(w.branch, "main")))
	if err != nil {
		w.t.Error(err)
	}
	return strings.TrimSpace(string(b))
}

// runs returns the image digest in a cluster's folder.
func (w *world) runs(cluster string) string {
	head := w.head() // read once, because a rollout may push meanwhile
	key := head + cluster
	if digest, ok := w.digests.Load(key); ok {
		return digest.(string)
	}
	cmd := exec.CommandContext(context.WithoutCancel(w.t.Context()), "git", "show", head+":clusters/"+cluster[:2]+"/"+cluster+"/edge/objects.yaml")
	cmd.Dir = w.remote
	out, err := cmd.Output()
	if err != nil {
		w.t.Error(err)
	}
	_, after, _ := strings.Cut(string(out), "barrage@")
	digest, _, _ := strings.Cut(after, "\n")
	w.digests.Store(key, digest)
	return digest
}

// subjects returns the subjects of all commits after the first one.
func (w *world) subjects() []string { return gittest.Subjects(w.t, w.remote)[1:] }

// run runs a command against the world.
func (w *world) run(command string, more ...string) (string, error) {
	w.t.Helper()
	args := []string{command, w.desc, "--repo", w.remote}
	switch command {
	case "rollout":
		args = append(args, "--kubeconfig", w.kubeconfig, "--every", "100ms", "--unchecked")
	case "rollback":
		args = append(args, "--kubeconfig", w.kubeconfig, "--every", "100ms")
	}
	return run(w.t, append(args, more...)...)
}

func (w *world) serve(out http.ResponseWriter, r *http.Request) {
	w.mu.Lock()
	defer w.mu.Unlock()
	cluster, path, _ := strings.Cut(strings.TrimPrefix(r.URL.Path, "/"), "/")
	out.Header().Set("Content-Type", "application/json")
	if code := w.code[cluster]; code != 0 {
		out.WriteHeader(code)
		fmt.Fprintf(out, `{"kind":"Status","apiVersion":"v1","status":"Failure","message":"no","reason":"Unauthorized","code":%d}`, code)
		return
	}
	if items, _ := w.lists.Load(cluster + "/" + filepath.Base(path)); items == forbidden {
		out.WriteHeader(http.StatusForbidden)
		return
	} else if items != nil {
		fmt.Fprintf(out, `{"apiVersion":"v1","kind":"ObjectList","items":[%s]}`, items)
		return
	}
	namespace, source := "flux-system", "flux-system"
	if w.existing {
		namespace, source = "gitops", "barrage"
	}
	revision, runs := cmp.Or(w.branch, "main")+"@sha1:"+w.head(), w.runs(cluster) //nolint:contextcheck // git is asked for all requests, not for one
	w.readings++
	type object = map[string]any
	list := func(kind, version string, items ...object) object {
		for _, i := range items {
			i["apiVersion"], i["kind"] = version, kind
		}
		return object{"apiVersion": version, "kind": kind + "List", "items": items}
	}
	part := func(name string) object {
		ready, reason, message := "True", "ReconciliationSucceeded", ""
		if why := w.broken[runs]; why != "" && name == "barrage-edge" {
			ready, reason, message = "False", "HealthCheckFailed", why
		}
		return object{
			"metadata": object{"name": name, "namespace": namespace, "generation": 1},
			"spec":     object{"sourceRef": object{"name": source}, "path": "./clusters/" + cluster[:2] + "/" + cluster + "/" + strings.TrimPrefix(name, "barrage-"), "suspend": w.partSuspended[cluster] && name == "barrage-edge"},
			"status":   object{"lastAppliedRevision": revision, "lastAttemptedRevision": revision, "observedGeneration": 1, "conditions": []object{{"type": "Ready", "status": ready, "reason": reason, "message": message}}},
		}
	}
	workload := func(name string) object {
		return object{"metadata": object{"name": name}, "spec": object{"replicas": 2, "template": object{"spec": object{"containers": []object{{"image": "registry.example.com/barrage@" + runs}}}}}, "status": object{"readyReplicas": 2}}
	}
	forward := func(page string) {
		w.mu.Unlock() // other requests are served meanwhile
		defer w.mu.Lock()
		observetest.Forward(out, r, func(out io.Writer) { _, _ = io.WriteString(out, page) })
	}
	var response any
	switch {
	case r.Method == http.MethodDelete:
		w.deleted = append(w.deleted, filepath.Base(path))
	case strings.HasSuffix(path, namespace+"/gitrepositories/"+source):
		response = object{"apiVersion": "source.toolkit.fluxcd.io/v1", "kind": "GitRepository", "metadata": object{"name": "flux-system"}, "spec": object{"suspend": w.sourceSuspended[cluster]}, "status": object{"artifact": object{"revision": revision}, "conditions": []object{{"type": "Ready", "status": "True"}}}}
	case strings.HasSuffix(path, namespace+"/kustomizations"), strings.HasSuffix(path, "v1/kustomizations"):
		items := []object{part("barrage-core"), part("barrage-edge")}
		if w.existing {
			for _, name := range []string{"flux-system", "barrage-dashboards"} {
				items = append(items, object{"metadata": object{"name": name}, "spec": object{"path": "./team/" + name, "suspend": true, "sourceRef": object{"name": "flux-system"}}})
			}
		}
		response = list("Kustomization", "kustomize.toolkit.fluxcd.io/v1", items...)
	case strings.Contains(path, "fluxcd.io"):
		out.WriteHeader(http.StatusNotFound)
		return
	case strings.HasSuffix(path, "deployments"):
		response = list("Deployment", "apps/v1", workload("edge"))
	case strings.HasSuffix(path, "statefulsets"):
		response = list("StatefulSet", "apps/v1", workload("core-"+cluster))
	case strings.HasSuffix(path, "namespaces/"+namespace):
		response = object{"apiVersion": "v1", "kind": "Namespace", "metadata": object{"name": "flux-system", "uid": cluster}}
	case strings.HasSuffix(path, "services"): // and apiservices
		response = list("Service", "v1")
	case strings.HasSuffix(path, "events"):
		response = list("Event", "v1")
	case strings.HasSuffix(path, "namespaces/barrage/pods"):
		app := strings.TrimPrefix(r.URL.Query().Get("labelSelector"), "app.kubernetes.io/name=")
		response = list("Pod", "v1", object{"metadata": object{"name": app + "-1", "uid": cluster + runs}, "status": object{"podIP": "10.0.0.1"}})
	case strings.HasSuffix(path, "pods/core-1/portforward"):
		page := "# TYPE barrage_core_edges gauge\nbarrage_core_edges 1\n"
		if w.level > 0 {
			page += fmt.Sprintf("# TYPE barrage_core_level gauge\nbarrage_core_level %d\n# TYPE barrage_core_level_understood gauge\nbarrage_core_level_understood 2\n", w.level)
		}
		forward(page)
		return
	case strings.HasSuffix(path, "pods/edge-1/portforward"):
		page := fmt.Sprintf("# TYPE barrage_edge_published_total counter\nbarrage_edge_published_total %d\n# TYPE barrage_edge_refused_total counter\nbarrage_edge_refused_total{reason=\"timeout\"} 0\n", 1000*w.readings)
		forward(page)
		return
	default:
		w.t.Errorf("asked for %s", r.URL.Path)
	}
	_ = json.NewEncoder(out).Encode(response)
}

// wantEqual checks one value. what names it in the failure.
func wantEqual[T comparable](t *testing.T, what string, got, want T) {
	t.Helper()
	if got != want {
		t.Errorf("%s: got %+v, want %+v", what, got, want)
	}
}

// wantError checks that there is an error, and that it has each of the texts.
func wantError(t *testing.T, err error, texts ...string) {
	t.Helper()
	for _, text := range texts {
		if err == nil || !strings.Contains(err.Error(), text) {
			t.Errorf("got the error %v, want one with %q", err, text)
		}
	}
}
