//go:build linux

package main

import (
	"strings"

	"github.com/barrage-im/barrage/fleet/test/lab/plan"
)

const (
	shared     = "ap"          // the region in which another team has installed Flux
	neighbours = "flux-system" // that team's GitRepository and Kustomization
)

// neighboursObjects prints what changes when one of that team's objects is edited, replaced or taken over.
const neighboursObjects = `kubectl --context ap-1 get -f . -o custom-columns=:.kind,:.metadata.name,:.metadata.uid,:.metadata.generation,:.metadata.labels,:.data`

// installsNeighbour installs a Flux that manages itself and a shop from another repository, as
// after flux bootstrap. Only its wait for dependencies is not the default, which saves minutes.
func (f *fleet) installsNeighbour() {
	f.t.Helper()
	url := strings.TrimSpace(f.lab("repository", "shop"))
	f.sh(`(git clone --quiet ` + url + ` shop && cd shop
zcat ` + f.root + `/fleet/gitops/flux/usual.yaml.gz | sed -e 's|registry.placeholder.invalid|` + plan.Registry + `/fluxcd|' -e '/^      imagePullSecrets:/,+1d' \
  -e '/--events-addr/a\        - --requeue-dependency=5s' > flux.yaml
cat > sync.yaml <<END
apiVersion: source.toolkit.fluxcd.io/v1
kind: GitRepository
metadata: {name: flux-system, namespace: flux-system}
spec: {url: "` + url + `", ref: {branch: main}, interval: 15s}
---
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata: {name: flux-system, namespace: flux-system}
spec: {path: ./, prune: true, interval: 1h, retryInterval: 5s, sourceRef: {kind: GitRepository, name: flux-system}}
END
cat > webhooks.yaml <<END
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: git-server, namespace: flux-system}
spec: {podSelector: {matchLabels: {app: notification-controller}}, ingress: [{ports: [{protocol: TCP, port: 9292}]}]}
END
kubectl create namespace shop --dry-run=client -o yaml > shop.yaml
kubectl create configmap prices -n shop --from-literal=ticket=10 --dry-run=client -o yaml > shop-prices.yaml
git add . && git commit --quiet -m 'the shop' && git push --quiet origin HEAD:main
kubectl --context ap-1 apply --server-side -f flux.yaml > /dev/null
kubectl --context ap-1 wait --for=condition=Established crd --all > /dev/null
kubectl --context ap-1 apply --server-side -f sync.yaml
kubectl --context ap-1 wait --for=condition=Ready --timeout=3m -f sync.yaml
` + neighboursObjects + ` > ../shop.before)`)
}

// servesMetrics reports whether a cluster has an external metrics API.
func (f *fleet) servesMetrics(region string) bool {
	f.t.Helper()
	return f.read(region, "/apis/apiregistration.k8s.io/v1/apiservices/v1beta1.external.metrics.k8s.io", "{.metadata.name}") != ""
}

// volume identifies the claim and the volume of a region's core node. It is empty if they are gone, or going.
func (f *fleet) volume(region string) string {
	f.t.Helper()
	claim := "/api/v1/namespaces/barrage/persistentvolumeclaims/data-core-" + region + "-1-0"
	if f.read(region, claim, "{.metadata.deletionTimestamp}") != "" {
		return ""
	}
	return f.read(region, claim, "{.metadata.uid} {.spec.volumeName}")
}

// removes the fleet as the guide says. Nothing of it may stay, and the other team must not notice.
func (f *fleet) removes() {
	f.follow("Remove a fleet")
	for _, r := range f.regions() {
		if f.volume(r) == "" || f.servesMetrics(r) {
			f.t.Fatalf("%s has lost its volume, or has kept the external metrics API", r)
		}
	}
	f.follow("Delete the data")
	for _, r := range f.regions() {
		kinds := "namespaces,clusterroles,clusterrolebindings,rolebindings,validatingadmissionpolicies,validatingadmissionpolicybindings,networkpolicies,secrets,crds"
		if r == shared {
			kinds += ",gitrepositories,kustomizations,receivers"
		}
		for name := range strings.Lines(f.kubectl(r, "", "get", kinds, "--all-namespaces", "-o", "name")) {
			if strings.Contains(name, "barrage") || strings.Contains(name, "fleet") || r != shared && strings.Contains(name, "flux") {
				f.t.Errorf("%s still has %s", r, name)
			}
		}
	}
	// Their objects are as before, their Flux still follows their repository, and a namespace can be deleted.
	f.sh(`(cd ../shop
` + neighboursObjects + ` | diff ../shop.before -
git rm --quiet shop*.yaml && git commit --quiet -m 'no shop' && git push --quiet origin HEAD:main
kubectl --context ap-1 wait --for=delete --timeout=3m namespace/shop)`)
}
