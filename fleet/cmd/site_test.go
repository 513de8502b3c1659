package cmd

import (
	"bytes"
	"cmp"
	"context"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/cgi"
	"net/http/httptest"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/client-go/tools/clientcmd"
	"sigs.k8s.io/yaml"

	"github.com/barrage-im/barrage/fleet/gitops/gitrepo"
	"github.com/barrage-im/barrage/fleet/gitops/observe"
	"github.com/barrage-im/barrage/fleet/gitops/observe/observetest"
	"github.com/barrage-im/barrage/fleet/gitops/render"
	"github.com/barrage-im/barrage/fleet/gitops/rollout/gittest"
	"github.com/barrage-im/barrage/fleet/gitops/spec"
	"github.com/barrage-im/barrage/protocol/peer/pki"
	"github.com/barrage-im/barrage/protocol/testkit/need"
)

type fields = map[string]any

// A site is a private Git server, a private registry, and empty clusters that store what they are sent.
// Once a cluster has its root Kustomization, it applies its folder like Flux.
type site struct {
	t                *testing.T
	remote, work     string // the bare repository, and a clone
	file, keys       string
	kubeconfig       string
	api, gitURL      string
	registry         string
	flux             *gitrepo.Clone
	controllerCancel func()
	cores            *running // starts real core nodes; nil: there are none

	mu      sync.Mutex        // guards the fields below
	objects map[string]fields // by CLUSTER/NAMESPACE/RESOURCE/NAME
	applied map[string]string // the commit, by cluster
	writes  []string          // the user's, as keys of objects
	tokens  map[string]bool   // that Git and the registry accept; true: it may push
	refuses func(write string) bool
	down    string // the cluster that does not respond

	timesOut []string // requests, as METHOD PATH, that each time out once
}

var siteClusters = []string{"eu-1", "us-1", "ap-1", "sa-1"}

// newSite returns a site, and the file of barrage fleet init with its addresses. edits are pairs of old and new text.
func newSite(t *testing.T, edits ...string) *site {
	t.Helper()
	s := &site{t: t, objects: map[string]fields{}, applied: map[string]string{}, tokens: map[string]bool{"push-token": true, "pull-token": false}}
	s.remote, s.work = gittest.New(t)
	s.flux = gittest.Clone(t, s.remote, "")
	s.refuses = func(string) bool { return false }

	gitServer := httptest.NewServer(http.HandlerFunc(s.serveGit))
	registry := httptest.NewServer(http.HandlerFunc(s.serveRegistry))
	api := httptest.NewTLSServer(http.HandlerFunc(s.serveAPI))
	t.Cleanup(gitServer.Close)
	t.Cleanup(registry.Close)
	t.Cleanup(api.Close)
	t.Cleanup(s.stopController)
	s.api = api.URL
	s.gitURL = gitServer.URL + "/fleet.git"
	s.registry = registry.Listener.Addr().String()

	ca := base64.StdEncoding.EncodeToString(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: api.Certificate().Raw}))
	clusters, contexts := "", ""
	for _, name := range siteClusters {
		clusters += fmt.Sprintf("- {name: %s, cluster: {server: '%s/%[1]s', certificate-authority-data: %[3]s}}\n", name, api.URL, ca)
		contexts += fmt.Sprintf("- {name: %s, context: {cluster: %[1]s, user: ann}}\n", name)
	}
	dir := t.TempDir()
	s.kubeconfig = gittest.Write(t, dir, "kubeconfig", "users: [{name: ann, user: {token: admin-token}}]\nclusters:\n"+clusters+"contexts:\n"+contexts)
	s.keys = filepath.Join(dir, "keys")

	edits = append(edits, "https://git.example.com/live/fleet.git", s.gitURL, "registry.example.com", s.registry,
		"sha256:"+strings.Repeat("0", 64), good, "# pull: registry", "pull: registry", "soak: 10m", "soak: 0s", "soak: 30m", "soak: 0s")
	s.file = gittest.Write(t, dir, "fleet.yaml", strings.NewReplacer(edits...).Replace(beginning))

	for variable, value := range map[string]string{"GIT_USER": "bot", "GIT_TOKEN": "push-token", "GIT_READ_TOKEN": "", "REGISTRY_USER": "bot", "REGISTRY_TOKEN": "pull-token", "DOCKER_CONFIG": dir} {
		t.Setenv(variable, value)
	}
	return s
}

// withoutGates are edits for tests with rollouts, because the site has no edges.
var withoutGates = []string{", gate: {errors: 0.5, latency: 500ms, canary: true}", ""}

// login returns whether a request has a valid token, and whether that may push.
func (s *site) login(r *http.Request) (valid, mayPush bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	_, token, _ := r.BasicAuth()
	mayPush, valid = s.tokens[token]
	return valid, mayPush
}

func (s *site) serveGit(w http.ResponseWriter, r *http.Request) {
	switch valid, mayPush := s.login(r); {
	case !valid:
		w.WriteHeader(http.StatusUnauthorized)
	case !mayPush && strings.Contains(r.URL.String(), "receive-pack"):
		w.WriteHeader(http.StatusForbidden)
	default:
		body, _ := io.ReadAll(r.Body) // CGI has no chunks
		r.Body = io.NopCloser(bytes.NewReader(body))
		r.ContentLength = int64(len(body))
		r.TransferEncoding = nil
		env := []string{"GIT_PROJECT_ROOT=" + filepath.Dir(s.remote), "GIT_HTTP_EXPORT_ALL=1", "REMOTE_USER=bot"}
		(&cgi.Handler{Path: need.Program(s.t, "git"), Args: []string{"http-backend"}, Env: env}).ServeHTTP(w, r)
	}
}

func (s *site) serveRegistry(w http.ResponseWriter, r *http.Request) {
	switch valid, _ := s.login(r); {
	case !valid:
		w.Header().Set("WWW-Authenticate", `Basic realm="registry"`)
		w.WriteHeader(http.StatusUnauthorized)
	case strings.HasSuffix(r.URL.Path, bad):
		w.WriteHeader(http.StatusNotFound)
	default:
		w.Header().Set("Content-Type", "application/vnd.oci.image.index.v1+json")
		w.Header().Set("Content-Length", "2")
		w.Header().Set("Docker-Content-Digest", path.Base(r.URL.Path))
		_, _ = io.WriteString(w, "{}")
	}
}

// hook sets the script that decides about each pushed branch. It has the variables $ref and $new.
func (s *site) hook(script string) {
	s.t.Helper()
	file := gittest.Write(s.t, s.remote, "hooks/pre-receive", "#!/bin/sh\nwhile read old new ref; do\n"+script+"\ndone\n")
	if err := os.Chmod(file, 0o700); err != nil {
		s.t.Fatal(err)
	}
}

var servedKinds = strings.Fields(`Namespace Service ServiceAccount ConfigMap Secret ResourceQuota PersistentVolumeClaim Deployment StatefulSet Job CronJob NetworkPolicy Role
	RoleBinding ClusterRole ClusterRoleBinding CustomResourceDefinition PodDisruptionBudget HorizontalPodAutoscaler GitRepository Kustomization Receiver Certificate Issuer
	ValidatingAdmissionPolicy ValidatingAdmissionPolicyBinding`)

// serveAPI serves paths such as /eu-1/apis/apps/v1/namespaces/barrage/deployments/edge.
func (s *site) serveAPI(w http.ResponseWriter, r *http.Request) {
	if strings.HasSuffix(r.URL.Path, "/older-controller/portforward") {
		observetest.Forward(w, r, func(page io.Writer) {
			for _, cluster := range siteClusters {
				fmt.Fprintf(page, "barrage_fleet_cluster_known{cluster=%q,region=%q} 1\n", cluster, cluster[:2])
			}
		})
		return
	}
	if pod, ok := strings.CutSuffix(r.URL.Path, "/portforward"); ok {
		to, _ := s.cores.routes.Load(path.Base(pod)) // the other pods are core nodes
		observetest.ForwardTo(w, r, to.(string))
		return
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	parts := strings.Split(strings.Trim(r.URL.Path, "/"), "/")
	cluster := parts[0]
	parts = parts[min(len(parts), map[string]int{"api": 3, "apis": 4, "version": 2}[parts[1]]):]
	namespace := ""
	if len(parts) > 2 && parts[0] == "namespaces" {
		namespace = parts[1]
		parts = parts[2:]
	}

	var response any
	code := http.StatusOK
	slowRequest := slices.Index(s.timesOut, r.Method+" "+r.URL.Path)
	switch token := strings.TrimPrefix(r.Header.Get("Authorization"), "Bearer "); {
	case cluster == s.down:
		code = http.StatusServiceUnavailable
	case slowRequest >= 0:
		s.timesOut = slices.Delete(s.timesOut, slowRequest, slowRequest+1)
		code = http.StatusGatewayTimeout
	case !slices.Contains([]string{"admin-token", "pod-token", "token-of-" + cluster}, token):
		code = http.StatusUnauthorized
	case len(parts) == 0:
		var kinds []fields
		for _, kind := range servedKinds {
			kinds = append(kinds, fields{"kind": kind})
		}
		response = fields{"gitVersion": "v1.34.1", "resources": kinds}
	case strings.HasSuffix(parts[0], "accessreviews"):
		response = fields{"status": fields{"allowed": true}}
	case parts[0] == "storageclasses":
		response = fields{"items": []fields{{"metadata": fields{"name": "disk", "annotations": fields{"storageclass.kubernetes.io/is-default-class": "true"}}}}}
	case r.Method == http.MethodGet:
		s.reconcile(r.Context(), cluster)
		response, code = s.read(r, cluster, namespace, parts)
	default:
		response, code = s.write(r, cluster, namespace, parts, token == "admin-token")
	}

	if code != http.StatusOK {
		response = fields{"apiVersion": "v1", "kind": "Status", "status": "Failure", "code": code, "message": http.StatusText(code)}
	}
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(code)
	_ = json.NewEncoder(w).Encode(response)
}

func (s *site) read(r *http.Request, cluster, namespace string, parts []string) (any, int) {
	switch {
	case slices.Equal(parts, []string{"namespaces", "kube-system"}):
		return fields{"metadata": fields{"uid": cluster}}, http.StatusOK
	case len(parts) > 1:
		if o := s.objects[strings.Join([]string{cluster, namespace, parts[0], parts[1]}, "/")]; o != nil {
			return o, http.StatusOK
		}
		return nil, http.StatusNotFound
	}

	items := []fields{}
	_, name, _ := strings.Cut(r.URL.Query().Get("fieldSelector"), "metadata.name=")
	selector, _ := labels.Parse(r.URL.Query().Get("labelSelector"))
	for _, key := range slices.Sorted(maps.Keys(s.objects)) {
		matches, _ := path.Match(strings.Join([]string{cluster, cmp.Or(namespace, "*"), parts[0], cmp.Or(name, "*")}, "/"), key)
		if matches && selector.Matches(labels.Set((&unstructured.Unstructured{Object: s.objects[key]}).GetLabels())) {
			items = append(items, s.objects[key])
		}
	}
	return fields{"apiVersion": "v1", "kind": "ObjectList", "items": items}, http.StatusOK
}

func (s *site) write(r *http.Request, cluster, namespace string, parts []string, byUser bool) (any, int) {
	o := &unstructured.Unstructured{}
	body, _ := io.ReadAll(r.Body)
	if err := json.Unmarshal(body, &o.Object); err != nil {
		s.t.Errorf("%s: %v", r.URL, err)
	}
	key := strings.Join([]string{cluster, namespace, parts[0], cmp.Or(o.GetName(), parts[len(parts)-1])}, "/")

	needsDefinition := strings.Contains(o.GetAPIVersion(), "fluxcd.io") && s.objects[cluster+"//customresourcedefinitions/"+parts[0]+"."+path.Dir(o.GetAPIVersion())] == nil
	switch {
	case r.Header.Get("Content-Type") == "application/merge-patch+json" && s.objects[key] != nil:
		s.objects[key] = spec.Merge(s.objects[key], o.Object)
		return s.objects[key], http.StatusOK
	case namespace != "" && s.objects[cluster+"//namespaces/"+namespace] == nil, needsDefinition:
		return nil, http.StatusNotFound
	case byUser && s.refuses(key):
		return nil, http.StatusInternalServerError
	case byUser:
		s.writes = append(s.writes, key)
	}

	if o.Object["type"] == "kubernetes.io/service-account-token" {
		o.Object["data"] = fields{"token": base64.StdEncoding.EncodeToString([]byte("token-of-" + cluster))}
	}
	if r.Method == http.MethodPatch {
		o.Object = spec.Merge(s.objects[key], o.Object)
	}
	o.SetResourceVersion("1")
	s.objects[key] = o.Object
	return o.Object, http.StatusOK
}

// reconcile applies a cluster's folder, if its Flux has been started and may read the repository.
func (s *site) reconcile(ctx context.Context, cluster string) {
	root := "flux-system"
	if s.objects[cluster+"/flux-system/kustomizations/barrage"] != nil {
		root = "barrage"
	}
	source := s.objects[cluster+"/flux-system/gitrepositories/"+root]
	if source == nil || s.objects[cluster+"/flux-system/kustomizations/"+root] == nil {
		return
	}
	branch := observe.Text(&unstructured.Unstructured{Object: source}, "spec", "ref", "branch")
	head, _ := os.ReadFile(filepath.Join(s.remote, "refs/heads", branch)) // it may not exist
	commit := strings.TrimSpace(string(head))
	revision := branch + "@sha1:" + commit

	ready := []any{fields{"type": "Ready", "status": "True"}}
	source["status"] = fields{"artifact": fields{"revision": revision}, "conditions": ready}
	if _, valid := s.tokens[s.entry(cluster+"/flux-system/secrets/fleet-git", "password")]; !valid {
		source["status"] = fields{"conditions": []any{fields{"type": "Ready", "status": "False", "message": "authentication required"}}}
		return
	}
	if commit == "" || commit == s.applied[cluster] {
		return
	}

	s.applied[cluster] = commit
	maps.DeleteFunc(s.objects, func(key string, _ fields) bool {
		return strings.HasPrefix(key, cluster+"/flux-system/kustomizations/barrage-")
	})
	_, err := s.flux.Fetch(context.WithoutCancel(ctx), branch)
	files, filesErr := s.flux.Files(commit, "clusters/"+cluster[:2]+"/"+cluster)
	if err := cmp.Or(err, filesErr); err != nil {
		s.t.Error(err)
	}
	for name, content := range files {
		if base := path.Base(name); base != "objects.yaml" && base != "barrage.yaml" {
			continue
		}
		for document := range bytes.SplitSeq(content, []byte("\n---\n")) {
			o := &unstructured.Unstructured{}
			if o.Object, err = render.ParseObject(document); err != nil {
				s.t.Error(err)
			}
			if o.GetKind() == "Service" {
				o.SetLabels(map[string]string{"kustomize.toolkit.fluxcd.io/name": "barrage-" + path.Base(path.Dir(name))})
			}
			o.Object["status"] = fields{
				"lastAppliedRevision": revision, "lastAttemptedRevision": revision, "conditions": ready, "readyReplicas": 2,
				"loadBalancer": fields{"ingress": []any{fields{"ip": "192.0.2.1"}}},
			}
			s.objects[strings.Join([]string{cluster, o.GetNamespace(), strings.ToLower(o.GetKind()) + "s", o.GetName()}, "/")] = o.Object
		}
	}
	if s.cores != nil {
		s.startCore(cluster, files["clusters/"+cluster[:2]+"/"+cluster+"/core/objects.yaml"]) //nolint:contextcheck // it outlives the request
	}
}

// withCore makes the clusters run real core nodes, one in each.
func (s *site) withCore() {
	ca, err := pki.NewCA("live", time.Now())
	s.cores = &running{world: &world{t: s.t}, ca: ca, pods: map[string]*corePod{}, claims: map[string]*corev1.PersistentVolumeClaim{}, disks: map[string]string{}}
	s.cores.check(err)
	s.cores.check(ca.Write(s.keys + "/pki"))
	s.t.Cleanup(func() {
		for _, pod := range s.cores.pods {
			pod.stop()
		}
	})

	for _, region := range []string{"eu", "us", "ap"} {
		s.edit(`core: ["core-`+region+`.example.com:7000"]`, "domain: "+region+".test")
	}
}

func (s *site) startCore(cluster string, objects []byte) {
	set := &appsv1.StatefulSet{}
	var settings corev1.ConfigMap
	for document := range bytes.SplitSeq(objects, []byte("\n---\n")) {
		if bytes.Contains(document, []byte("\nkind: StatefulSet")) {
			s.cores.check(yaml.Unmarshal(document, set))
		} else if bytes.Contains(document, []byte("\nkind: ConfigMap")) {
			s.cores.check(yaml.Unmarshal(document, &settings))
		}
	}

	if name := set.Name + "-0"; set.Name != "" && s.cores.pods[name] == nil {
		s.cores.start(name, set, settings.Data["core.yaml"])
		s.addPod(cluster, name, "core")
	}
}

// addPod adds a ready pod. The caller holds s.mu.
func (s *site) addPod(cluster, name, app string) {
	s.objects[cluster+"/barrage/pods/"+name] = fields{
		"metadata": fields{"name": name, "labels": fields{"app.kubernetes.io/name": app}},
		"status":   fields{"podIP": "127.0.0.1", "conditions": []any{fields{"type": "Ready", "status": "True"}}},
	}
}

// entry returns an entry of a Secret. The caller holds s.mu.
func (s *site) entry(key, entry string) string {
	value, _ := base64.StdEncoding.DecodeString(observe.Text(&unstructured.Unstructured{Object: s.objects[key]}, "data", entry))
	return string(value)
}

// secret returns an entry of the Secret CLUSTER/NAMESPACE/NAME.
func (s *site) secret(id, entry string) string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.entry(path.Dir(id)+"/secrets/"+path.Base(id), entry)
}

// change runs a function that changes the site.
func (s *site) change(do func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	do()
}

// state returns all that a run could change: the number of writes to clusters, the branches, and the local files.
func (s *site) state() string {
	s.t.Helper()
	state := gittest.Git(s.t, s.remote, "for-each-ref") + contentOf(s.t, s.file)
	_ = filepath.WalkDir(s.keys, func(name string, d os.DirEntry, err error) error { // the folder may not exist
		if err == nil && !d.IsDir() {
			state += name + contentOf(s.t, name)
		}
		return nil
	})

	s.mu.Lock()
	defer s.mu.Unlock()
	return fmt.Sprint(len(s.writes), state)
}

// mount writes the entries of a Secret into a new directory.
func (s *site) mount(id string, entries ...string) string {
	dir := s.t.TempDir()
	for _, entry := range entries {
		gittest.Write(s.t, dir, entry, s.secret(id, entry))
	}
	return dir
}

// startController runs the real controller with nothing but the Secrets of its cluster.
func (s *site) startController(cluster string) {
	s.stopController()
	config, err := clientcmd.Load([]byte(s.secret(cluster+"/barrage/controller-kubeconfig", "kubeconfig")))
	if err != nil || config.Clusters[cluster] == nil {
		s.t.Errorf("the controller has no kubeconfig: %v", err)
		return
	}

	// In its own cluster, it would use its pod's address and token.
	admin, _ := clientcmd.LoadFromFile(s.kubeconfig) // the command has read it
	config.Clusters[cluster] = admin.Clusters[cluster]
	config.AuthInfos[cluster].TokenFile = ""
	config.AuthInfos[cluster].Token = "pod-token"
	config.CurrentContext = cluster
	text, _ := clientcmd.Write(*config)
	kubeconfig := gittest.Write(s.t, s.t.TempDir(), "kubeconfig", string(text))

	args := []string{
		"controller", "--cluster", cluster, "--repo", s.gitURL, "--branch", "rendered", "--source-branch", "main", "--every", "500ms", "--unchecked",
		"--kubeconfig", kubeconfig, "--lease-kubeconfig", kubeconfig, "--lease-namespace", "barrage",
		"--git-credentials", s.mount(cluster+"/barrage/controller-git", "username", "password"),
	}
	if s.secret(cluster+"/barrage/controller-signer", "signer") != "" {
		args = append(args, "--sign", s.mount(cluster+"/barrage/controller-signer", "signer")+"/signer", "--signers", s.mount(cluster+"/barrage/controller-signers", "signer.pub"))
	}

	ctx, cancel := context.WithCancel(s.t.Context())
	var process sync.WaitGroup
	process.Go(func() {
		if err := Command().Run(ctx, args, s.t.Output(), s.t.Output()); err != nil && ctx.Err() == nil {
			s.t.Errorf("the controller has ended: %v", err)
		}
	})
	s.controllerCancel = func() { cancel(); process.Wait() }
}

func (s *site) stopController() {
	if s.controllerCancel != nil {
		s.controllerCancel()
	}
	s.controllerCancel = nil
	s.change(func() {
		maps.DeleteFunc(s.objects, func(key string, _ fields) bool { return strings.Contains(key, "/leases/") })
	})
}

// A kubelet is the output of bootstrap. It starts the controller, with the present Secrets, when the command waits for that.
type kubelet struct {
	bytes.Buffer
	site    *site
	home    string
	started bool
}

func (k *kubelet) Write(line []byte) (int, error) {
	waitsForController := bytes.HasPrefix(line, []byte("waiting: no controller")) || bytes.HasPrefix(line, []byte("waiting: the controller cannot")) ||
		bytes.HasPrefix(line, []byte("waiting: the controller has not read"))
	if waitsForController && !k.started {
		k.started = true
		k.site.startController(k.home)
	}
	return k.Buffer.Write(line)
}

// bootstrap runs the command. Unless more says otherwise, it tells the controller the clusters' true addresses.
func (s *site) bootstrap(more ...string) (string, error) {
	s.t.Helper()
	args := []string{"bootstrap", s.file, "--keys", s.keys, "--kubeconfig", s.kubeconfig, "--every", "500ms", "--skip-endpoints"}
	f, err := spec.Decode(s.file, []byte(contentOf(s.t, s.file)))
	if err != nil {
		s.t.Fatal(err)
	}

	out := &kubelet{site: s, home: cmp.Or(f.Controller.Cluster, "eu-1")}
	for _, c := range f.Clusters() {
		if c.Name != out.home && !strings.Contains(strings.Join(more, " "), c.Name+"=") {
			args = append(args, "--api-server", c.Name+"="+s.api+"/"+c.Name)
		}
	}
	err = Command().Run(s.t.Context(), append(args, more...), io.MultiWriter(out, s.t.Output()), s.t.Output())
	return out.String(), err
}

func (s *site) mustBootstrap(more ...string) string {
	s.t.Helper()
	out, err := s.bootstrap(append(more, "--yes")...)
	if err != nil {
		s.t.Fatal(err)
	}
	return out
}

// bootstrapUntil ends the command at the first write whose key has a text. That saves the time of the later steps.
func (s *site) bootstrapUntil(text string) string {
	s.t.Helper()
	s.change(func() { s.refuses = func(write string) bool { return strings.Contains(write, text) } })
	out, err := s.bootstrap("--yes")
	wantError(s.t, err, http.StatusText(http.StatusInternalServerError))
	return out
}

// refusesToRun checks that the command fails with the texts, and changes nothing.
func (s *site) refusesToRun(more []string, texts ...string) {
	s.t.Helper()
	before := s.state()
	_, err := s.bootstrap(append(more, "--yes")...)
	wantError(s.t, err, texts...)
	if s.state() != before {
		s.t.Errorf("something was changed before the error %v", err)
	}
}

// edit changes the local fleet file. edits are pairs of old and new text.
func (s *site) edit(edits ...string) {
	s.t.Helper()
	gittest.Write(s.t, filepath.Dir(s.file), filepath.Base(s.file), strings.NewReplacer(edits...).Replace(contentOf(s.t, s.file)))
}

// merge puts the local fleet file on main as a Git server's squash merge does: in one commit without a signature.
func (s *site) merge() {
	s.t.Helper()
	gittest.Git(s.t, s.work, "pull", "--quiet", "origin", "main")
	gittest.Write(s.t, s.work, "fleet/fleet.yaml", contentOf(s.t, s.file))
	gittest.Push(s.t, s.work, "a change (#1)")
}

func (s *site) show(branch, name string) string {
	return gittest.Git(s.t, s.remote, "show", branch+":"+name)
}
