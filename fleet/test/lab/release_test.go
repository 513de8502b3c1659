//go:build linux

package main

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// The last release and its commit.
const (
	lastVersion = "0.4.0"
	lastRelease = "b5b3e2de744fe320058ed266004f30c2573f3b1d"
)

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
`, url, f.text(filepath.Join(f.dir, "keys/tokens.pub.pem")), gate)}
	f.edit(filepath.Join(f.where(), "fleet/fleet.yaml"))
}

// upgrades starts a fleet of one cluster with the last release's program, fleet file and image.
// Today's program then rolls out today's image. The cluster eu must be empty.
func (f *fleet) upgrades() {
	f.lab("power-off", "us") // the others would only take CPU time
	f.lab("power-off", "ap")
	url := strings.TrimSpace(f.lab("repository", "released"))
	f.sh("cd " + f.dir + " && git clone --quiet " + url + " released && cd released")
	f.describeRelease(url, f.pack(f.released, lastVersion))
	old := strings.NewReplacer("barrage fleet", f.released+" fleet", " us-1", "", " ap-1", "")
	for _, c := range f.commands {
		if c.section == "4. Render it" || c.section == "5. Start it" {
			f.sh(old.Replace(c.text))
		}
	}
	for _, name := range []string{"core-eu-1-0", "core-eu-1-1", "core-eu-1-2", "edge", "federation"} {
		role, _, _ := strings.Cut(name, "-")
		f.issueByHand(role, name, "1000h")
	}
	f.point("eu.example.com", "eu", "barrage", "edge")
	f.sh(old.Replace(f.command("barrage fleet status")))
	f.sh(f.released + " bench soak --duration 2s --room kept- --patience 90s --ca ../keys/public/ca.crt --token-key ../keys/tokens.pem --json soak.json --server wss://eu.example.com/v1/ws")
	history := func() string {
		core := f.forward("barrage fleet connect fleet/fleet.yaml --listen 127.0.0.1:0")
		return f.sh("barrage room history kept-0 -o json --tls ../keys/operator --server " + core)
	}
	volume, messages := f.volume("eu"), history()
	if n := strings.Count(messages, `"text"`); volume == "" || n == 0 || n != f.report("soak.json").Acknowledged {
		f.t.Fatalf("%d messages on the volume %q", n, volume)
	}

	digest := f.pack(filepath.Join(f.root, "bin", "barrage"), "3.0.0")
	f.changes = []string{version("3.0.0", digest)}
	f.follow("Roll out a version")
	if runs := f.read("eu", "/api/v1/namespaces/barrage/pods/core-eu-1-0", "{.spec.containers[0].image}"); !strings.HasSuffix(runs, digest) {
		f.t.Errorf("core runs %s", runs)
	}
	if now := f.volume("eu"); now != volume || history() != messages {
		f.t.Errorf("the messages or the volume have changed: %q, now %q", volume, now)
	}
	f.wait("the predictor still serves the autoscaler", func() bool {
		_, err := f.try("kubectl --context eu-1 get --raw /apis/external.metrics.k8s.io/v1beta1/namespaces/barrage/barrage_load")
		return err == nil
	})

	f.changes = []string{`predictor: {mode: "off"}`, "secrets: {certificates: auto}"}
	f.follow("Roll out a version")
	f.awaitRenewal()
	f.wait("a part that the fleet file drops is gone", func() bool {
		return !f.servesMetrics("eu") && f.kubectl("eu", "", "-n", "barrage", "get", "deployments,pods,services", "-l", "app.kubernetes.io/name=predictor", "-o", "name") == ""
	})
}

// breaksLastVoter rolls out a setting that only the voter with the index 0 rejects. A StatefulSet replaces
// that pod last, also in a rollback, but the others must not restart while it is down. It needs the section before it.
func (f *fleet) breaksLastVoter() {
	clients := f.background("barrage bench soak --duration 20m --ca ../keys/public/ca.crt --token-key ../keys/tokens.pem --server wss://eu.example.com/v1/ws")
	f.rolls(`
patches:
  - target: {kind: StatefulSet, name: core-eu-1}
    patch:
      - {op: add, path: /spec/template/spec/containers/0/env/-, value: {name: INDEX, valueFrom: {fieldRef: {fieldPath: "metadata.labels['apps.kubernetes.io/pod-index']"}}}}
      - {op: add, path: /spec/template/spec/containers/0/env/-, value: {name: BARRAGE_HEARTBEAT, value: $(INDEX)s}}
`).fails("replacing core-eu-1-0")
	clients.stop()
	if env := f.read("eu", fleetPods+ofCore, "{.items[*].spec.containers[0].env}"); strings.Contains(env, "INDEX") {
		f.t.Errorf("a voter still has the setting: %s", env)
	}
	f.settled()
}
