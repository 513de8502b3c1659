//go:build linux

package main

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/barrage-im/barrage/fleet/test/lab/plan"
)

// The last release and its commit.
const (
	lastVersion = "0.5.0"
	lastRelease = "c73c287526ae525a6c502450293c205d1169ce8e"
)

// manualGuides is the commit of 0.4.0, whose guides set a fleet up step by step. Later guides use fleet bootstrap,
// which another section of the lab covers. Fleets that were set up by hand must be upgraded too.
const manualGuides = "b5b3e2de744fe320058ed266004f30c2573f3b1d"

// buildRelease builds a release from the project's history, once.
func buildRelease(t *testing.T, bin, commit string) string {
	t.Helper()
	program := filepath.Join(bin, "releases", "fleet-"+commit[:12], "barrage")
	if isFile(program) {
		return program
	}
	build := exec.CommandContext(t.Context(), "bash", "-eo", "pipefail", "-c", `git -C ../../.. archive "$0" | tar -x -C "$1"
CGO_ENABLED=0 go build -C "$1" -trimpath -tags grpcnotrace -ldflags=-w -o "$2.part" .
mv "$2.part" "$2"`, commit, t.TempDir(), program)
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("build the release (in a shallow clone, run git fetch --unshallow): %v: %s", err, out)
	}
	return program
}

// describeRelease describes a fleet of one cluster, starting from the last release's template.
// Its certificates are issued by hand, so that upgrades can turn their renewal on.
func (f *fleet) describeRelease(url, digest string) {
	f.t.Helper()
	f.sh("mkdir fleet && " + f.released + " fleet init --name live | sed '/^  certificates: auto/d; /^regions:/,$d' > fleet/fleet.yaml")
	f.changes = []string{small, version(lastVersion, digest), fmt.Sprintf(`
version: {image: "%s/barrage"}
git: {url: %q, signers: fleet-signers}
flux: {timeout: 2m}
core: {survive: zone, storage_class: disk}
edge: {keys: [{algorithm: EdDSA, pem: %q}]}
predictor: {autoscaler: adapter}
regions:
  - name: eu
    endpoints: ["wss://eu.example.com/v1/ws"]
    clusters: [{name: eu-1, context: eu-1, domain: cluster.local, voters: 3, min: 2, max: 20}]
waves: [{regions: [eu], %s}]
`, plan.Registry, url, f.text(filepath.Join(f.where(), "../keys/tokens.pub.pem")), gate)}
	f.edit(filepath.Join(f.where(), "fleet/fleet.yaml"))
}

// followsRelease makes the reader use manualGuides and the program of the last release, with one cluster.
func (f *fleet) followsRelease() {
	f.t.Helper()
	old := strings.NewReplacer("barrage fleet", f.released+" fleet", " us-1", "", " ap-1", "", "username=fleet", "username=$GIT_USER")

	f.commands = nil
	for _, page := range []string{"fleet.md", "controller.md"} {
		f.commands = append(f.commands, parseTutorial(old.Replace(f.manualGuide(page)))...)
	}
}

func (f *fleet) manualGuide(page string) string {
	f.t.Helper()
	text, err := exec.CommandContext(f.t.Context(), "git", "show", manualGuides+":docs/guide/"+page).Output()
	if err != nil {
		f.t.Fatal(err)
	}
	return string(text)
}

// installsReleasedController installs the last release's controller by hand.
func (f *fleet) installsReleasedController() {
	f.follow("1. Split the branches")
	f.follow("2. Create its Secrets")
	f.changes = []string{fmt.Sprintf("controller: {cluster: eu-1, git_secret: controller-git, ca_secret: controller-ca, canary_keys: [{algorithm: EdDSA, pem: %q}]}",
		f.text(filepath.Join(f.where(), "../keys/canary.pub.pem")))}
	f.follow("3. Install it")
	f.follow("4. Give it access")
}

// signs pushes a signed change of the fleet file, and returns the head of the branch rendered before it.
func (f *fleet) signs(changes ...string) (since string) {
	f.t.Helper()
	since = f.renderedHead()
	f.changes = changes
	f.edit(filepath.Join(f.where(), "fleet/fleet.yaml"))
	f.sh("git commit --quiet -S -m 'a change' fleet && git push --quiet origin HEAD:main")
	return since
}

// upgrades starts a fleet of one cluster with the last release's program and image.
// Its controller then rolls out today's image. The cluster eu must be empty.
func (f *fleet) upgrades() {
	f.lab("power-off", "us") // the others would only take CPU time
	f.lab("power-off", "ap")
	f.followsRelease()

	url := strings.TrimSpace(f.lab("repository", "released"))
	f.sh("mkdir " + f.dir + "/released && cd " + f.dir + "/released")
	f.follow("2. Keys")
	f.sh("git clone --quiet " + url + " live && cd live")
	f.describeRelease(url, f.pack(f.released, lastVersion))
	f.follow("4. Render it")
	f.follow("5. Start it")
	for _, name := range []string{"core-eu-1-0", "core-eu-1-1", "core-eu-1-2", "edge", "federation"} {
		role, _, _ := strings.Cut(name, "-")
		f.issueByHand(role, name, "1000h")
	}
	f.point("eu.example.com", "eu", "barrage", "edge")
	f.sh(f.command(f.released + " fleet status"))
	f.sh(f.released + " bench soak --duration 2s --room kept- --patience 90s --ca ../keys/public/ca.crt --token-key ../keys/tokens.pem --json soak.json --server wss://eu.example.com/v1/ws")
	history := func() string {
		core := f.forward("barrage fleet connect fleet/fleet.yaml --listen 127.0.0.1:0")
		return f.sh("barrage room history kept-0 -o json --tls ../keys/operator --server " + core)
	}
	volume, messages := f.volume("eu"), history()
	if n := strings.Count(messages, `"text"`); volume == "" || n == 0 || n != f.report("soak.json").Acknowledged {
		f.t.Fatalf("%d messages on the volume %q", n, volume)
	}

	f.installsReleasedController()

	digest := f.pack(filepath.Join(f.root, "bin", "barrage"), "3.0.0")
	f.awaitCommit(f.signs(version("3.0.0", digest)), "3.0.0"+completed)
	f.awaitImage(digest, "eu")
	f.sh("barrage fleet status fleet/fleet.yaml --wait 6m")
	if now := f.volume("eu"); now != volume || history() != messages {
		f.t.Errorf("the messages or the volume have changed: %q, now %q", volume, now)
	}
	f.wait("the predictor still serves the autoscaler", func() bool {
		_, err := f.try("kubectl --context eu-1 get --raw /apis/external.metrics.k8s.io/v1beta1/namespaces/barrage/barrage_load")
		return err == nil
	})

	// The new controller may still be rolling out its own manifests, which this change then replaces.
	since := f.signs(`predictor: {mode: "off"}`, "secrets: {certificates: auto}")
	f.within(8*time.Minute, "a part that the fleet file drops is gone", func() bool {
		return !f.servesMetrics("eu") && f.kubectl("eu", "", "-n", "barrage", "get", "deployments,pods,services", "-l", "app.kubernetes.io/name=predictor", "-o", "name") == ""
	})
	f.awaitCommit(since, completed)
	f.awaitRenewal()
}

// smuggles pushes an unsigned commit to the branch that the cluster follows. It needs the section before it.
func (f *fleet) smuggles() {
	f.sh(`git fetch --quiet origin && git worktree add --quiet --detach ../rendered origin/rendered && cd ../rendered
printf -- '---\napiVersion: v1\nkind: ConfigMap\nmetadata: {name: smuggled, namespace: barrage}\n' >> clusters/eu/eu-1/base/objects.yaml
git commit --quiet --no-gpg-sign -am 'unsigned' && git push --quiet origin HEAD:rendered`)
	defer f.sh("cd ../live")

	f.wait("Flux refuses a commit without a signature", func() bool {
		verified := `{.items[*].status.conditions[?(@.type=="SourceVerified")].status}`
		return f.read("eu", "/apis/source.toolkit.fluxcd.io/v1/namespaces/flux-system/gitrepositories", verified) == "False"
	})
	if out, _ := f.try("barrage fleet status fleet/fleet.yaml"); !strings.Contains(out, "signature") {
		f.t.Error("the status does not say that a commit is refused")
	}
	if got := f.kubectl("eu", "", "-n", "barrage", "get", "configmap", "smuggled", "--ignore-not-found", "-o", "name"); got != "" {
		f.t.Error("the cluster has applied what nobody has signed")
	}

	f.sh("git revert --no-edit -S HEAD && git push --quiet origin HEAD:rendered")
	head := f.renderedHead()
	f.within(3*time.Minute, "all parts take the next signed commit", func() bool {
		applied := strings.Fields(f.read("eu", "/apis/kustomize.toolkit.fluxcd.io/v1/namespaces/flux-system/kustomizations", "{.items[*].status.lastAppliedRevision}"))
		return !slices.ContainsFunc(applied, func(revision string) bool { return revision != "rendered@sha1:"+head })
	})
}

// breaksLastVoter rolls out a setting that only the voter with the index 0 rejects. A StatefulSet replaces
// that pod last, also in a rollback, but the others must not restart while it is down. It needs the section before it.
func (f *fleet) breaksLastVoter() {
	clients := f.background("barrage bench soak --duration 20m --ca ../keys/public/ca.crt --token-key ../keys/tokens.pem --server wss://eu.example.com/v1/ws")
	since := f.signs(`
patches:
  - target: {kind: StatefulSet, name: core-eu-1}
    patch:
      - {op: add, path: /spec/template/spec/containers/0/env/-, value: {name: INDEX, valueFrom: {fieldRef: {fieldPath: "metadata.labels['apps.kubernetes.io/pod-index']"}}}}
      - {op: add, path: /spec/template/spec/containers/0/env/-, value: {name: BARRAGE_HEARTBEAT, value: $(INDEX)s}}
`)
	f.awaitRollback(since, "barrage-core failed")
	clients.stop()
	if env := f.read("eu", fleetPods+ofCore, "{.items[*].spec.containers[0].env}"); strings.Contains(env, "INDEX") {
		f.t.Errorf("a voter still has the setting: %s", env)
	}
	f.sh("git checkout --quiet HEAD~ -- fleet && barrage fleet status fleet/fleet.yaml --wait 6m")
}
