package cmd

import (
	"bytes"
	"cmp"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"
	"sigs.k8s.io/yaml"

	"github.com/barrage-im/barrage/fleet/gitops/observe"
	"github.com/barrage-im/barrage/fleet/gitops/observe/observetest"
	"github.com/barrage-im/barrage/fleet/gitops/render"
	"github.com/barrage-im/barrage/fleet/gitops/rollout/gittest"
	"github.com/barrage-im/barrage/fleet/gitops/spec"
	"github.com/barrage-im/barrage/protocol/peer/pki"
)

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
	case r.Method == http.MethodDelete && s.refuses(r.URL.Path):
		code = http.StatusInternalServerError
	case r.Method == http.MethodDelete:
		delete(s.objects, strings.Join([]string{cluster, namespace, parts[0], parts[1]}, "/"))
		response = fields{"apiVersion": "v1", "kind": "Status", "status": "Success"}
	case r.Method == http.MethodGet:
		s.reconcile(cluster) //nolint:contextcheck // the core nodes outlive the request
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
	if o.GetKind() == "CustomResourceDefinition" {
		delete(o.Object, "spec") // it is large, and nothing reads it
	}
	if r.Method == http.MethodPatch {
		o.Object = spec.Merge(s.objects[key], o.Object)
	}
	o.SetResourceVersion("1")
	s.objects[key] = o.Object
	return o.Object, http.StatusOK
}

// reconcile applies a cluster's folder, if its Flux has been started and may read the repository.
func (s *site) reconcile(cluster string) {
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

	// The requests of all clusters wait for this one, so it must not start a process such as git.
	files, err := gittest.Reader(s.remote).Files(commit, "clusters/"+cluster[:2]+"/"+cluster)
	if err != nil {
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
		s.startCore(cluster, files["clusters/"+cluster[:2]+"/"+cluster+"/core/objects.yaml"])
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
