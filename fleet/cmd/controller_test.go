package cmd

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/barrage-im/barrage/fleet/gitops/rollout/gittest"
	"github.com/barrage-im/barrage/protocol/testkit/need"
)

// Such a pod must never become ready, or it would replace one that works.
func TestControllerExitsIfItCannotWork(t *testing.T) {
	dir := t.TempDir()
	config := gittest.Write(t, dir, "kubeconfig", `{"current-context":"a","clusters":[{"name":"a","cluster":{"server":"http://127.0.0.1:0"}}],"contexts":[{"name":"a","context":{"cluster":"a"}}]}`)
	for want, more := range map[string][]string{
		"are required":            nil,
		"barrage fleet authorize": {"--kubeconfig", config + ".missing"},
		"--token-key":             {"--kubeconfig", config, "--token-key", config},
		"missing.git":             {"--kubeconfig", config, "--sign", gittest.Key(t)},
		"without a passphrase":    {"--kubeconfig", config, "--sign", config},
	} {
		_, err := run(t, append([]string{
			"controller", "--cluster=eu-1", "--branch=rendered", "--source-branch=main", "--repo=" + dir + "/missing.git", "--lease-namespace=barrage", "--lease-kubeconfig=" + config,
		}, more...)...)
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

// The controller's flags change only with the commit that completes a rollout.
func TestControllerWithFlagsOfEarlierFleetFile(t *testing.T) {
	need.Tier(t, need.Slow)
	registry := httptest.NewServer(http.NotFoundHandler())
	defer registry.Close()
	w := newWorld(t, "registry.example.com", registry.Listener.Addr().String(),
		"  signers: fleet-signers\n", "  branch: rendered\n  source_branch: main\ncontroller: {cluster: eu-1}\n")
	w.branch = "rendered"
	gittest.Git(t, w.remote, "branch", w.branch, "main")
	watch, step := w.stepper()
	watch.Cluster = "eu-1"
	watch.Options.SkipImageCheck = false

	w.save(strings.Replace(w.text(), "{cluster: eu-1}", "{cluster: eu-1, skip_image_check: true}", 1))
	w.push("the controller cannot read the registry")
	step("<nil>")
	if subject := gittest.Git(t, w.remote, "log", "-1", "--format=%s", w.branch); subject != "fleet: update the controller" {
		t.Errorf("the newest commit is %q", subject)
	}

	head := w.head()
	w.save(strings.Replace(w.text(), "git:\n", "git:\n  signers: fleet-signers\n", 1))
	w.push("Flux verifies commits")
	_, err := watch.Step(t.Context())
	wantError(t, err, "no key to sign")
	wantEqual(t, "head", w.head(), head)
}
