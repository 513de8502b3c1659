package cmd

import (
	"strings"
	"testing"

	"github.com/barrage-im/barrage/protocol/testkit/need"
)

// Before there were read-only tokens, flux.images needed a GIT_READ_TOKEN that may push, and every cluster got it.
func TestReplacementReachesTheImageCluster(t *testing.T) {
	need.Tier(t, need.Slow)
	s := newSite(t, "# pull: registry", "images: true\n  policy: 1.x\n  pull: registry")
	s.tokens["exposed"] = true
	s.tokens["new-push"] = true
	t.Setenv("GIT_READ_TOKEN", "exposed")
	s.mustBootstrap()
	s.pauseController()

	t.Setenv("GIT_READ_TOKEN", "pull-token")
	t.Setenv("GIT_TOKEN", "new-push")
	s.mustBootstrap("--replace", "git")

	wantEqual(t, "the token that pushes images", s.secret("eu-1/flux-system/fleet-git", "password"), "new-push")
}

func TestImageClusterKeepsItsOwnAccount(t *testing.T) {
	need.Tier(t, need.Slow)
	s := newSite(t, "# pull: registry", "images: true\n  policy: 1.x\n  pull: registry")
	s.tokens["images"] = true
	s.tokens["new-read"] = false
	t.Setenv("GIT_READ_TOKEN", "pull-token")
	s.mustBootstrap()
	s.pauseController()
	forgetCredentials(t)
	s.clusters["eu-1"].Patch("flux-system/secrets/fleet-git", fields{"data": fields{"password": []byte("images")}})

	t.Setenv("GIT_READ_TOKEN", "new-read")
	out := s.mustBootstrap("--replace", "git")

	wantText(t, out, "Flux in eu-1 keeps")
	wantEqual(t, "the token that pushes images", s.secret("eu-1/flux-system/fleet-git", "password"), "images")
}

func TestControllerKeepsExposedTokenWithAWarning(t *testing.T) {
	need.Tier(t, need.Slow)
	s := newSite(t)
	s.mustBootstrap()
	s.pauseController()
	forgetCredentials(t)

	t.Setenv("GIT_READ_TOKEN", "pull-token")

	wantText(t, s.mustBootstrap("--replace", "git"), "the controller keeps the credentials that the clusters have had")
}

func TestExpiredReadTokenIsNamed(t *testing.T) {
	need.Tier(t, need.Slow)
	s := newSite(t)
	s.tokens["expiring"] = false
	t.Setenv("GIT_READ_TOKEN", "expiring")
	s.mustBootstrap()
	s.pauseController()
	forgetCredentials(t)

	s.change(func() { delete(s.tokens, "expiring") })

	findings, _ := run(t, "check", s.file, "--kubeconfig", s.kubeconfig, "--skip-endpoints")
	wantText(t, strings.Join(strings.Fields(findings), " "), "us-1 git-access problem the Git server rejects", "--replace git")
	_, err := s.bootstrap("--yes", "--timeout", "5s")
	wantError(t, err, "the Git server rejects", "GIT_READ_TOKEN", "--replace git")

	t.Setenv("GIT_READ_TOKEN", "pull-token")
	s.mustBootstrap("--replace", "git")
}

// pauseController leaves the clusters' branch as it is, while a controller seems to lead.
func (s *site) pauseController() {
	s.stopController()
	s.addLeader("idle-controller", `{"leader": "idle-controller", "source": "1", "reachable": ["eu-1", "us-1", "ap-1"]}`)
}
