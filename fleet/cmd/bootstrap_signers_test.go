package cmd

import (
	"slices"
	"strings"
	"testing"

	"github.com/barrage-im/barrage/fleet/gitops/rollout/gittest"
	"github.com/barrage-im/barrage/protocol/testkit/await"
	"github.com/barrage-im/barrage/protocol/testkit/need"
)

func TestBootstrapWithSigners(t *testing.T) {
	need.Tier(t, need.Slow)
	s := newSite(t, append(withoutGates, "# signers:", "signers:")...)
	s.mustBootstrap()

	testRefusesUnsignedMerge(t, s)
	testAdoptsFleetWithOneBranch(t, s)
}

func testRefusesUnsignedMerge(t *testing.T, s *site) {
	allowed := gittest.Write(t, t.TempDir(), "allowed", "* "+s.secret("us-1/flux-system/fleet-signers", "fleet.sshpub"))
	gittest.Git(t, s.remote, "-c", "gpg.ssh.allowedSignersFile="+allowed, "verify-commit", "rendered", "main")

	rendered := gittest.Git(t, s.remote, "rev-parse", "rendered")
	s.edit("drain: 20s", "drain: 21s")
	s.merge()
	out := &strings.Builder{}
	await.True(t, "the controller's refusal", func() bool {
		_ = Command().Run(t.Context(), []string{"status", s.file, "--kubeconfig", s.kubeconfig, "--skip-endpoints"}, out, out) // only its output counts
		return strings.Contains(out.String(), "unsigned changes")
	})
	wantEqual(t, "the clusters' branch", gittest.Git(t, s.remote, "rev-parse", "rendered"), rendered)
}

// The fleet has one branch, signed commits, a user name in git.url, and the key folder and Secrets of the earlier guide.
func testAdoptsFleetWithOneBranch(t *testing.T, s *site) {
	s.stopController()

	text, _, _ := strings.Cut(contentOf(t, s.file), "\ncontroller:")
	text = strings.NewReplacer("  source_branch: main\n", "", "  branch: rendered\n", "", "url: http://", "url: http://bot@").Replace(text)
	gittest.Git(t, s.remote, "branch", "-D", "rendered")
	gittest.Git(t, s.work, "pull", "--quiet", "origin", "main")
	s.file = gittest.Write(t, s.work, "fleet/fleet.yaml", text)
	must(t, "render", s.file, "--out", s.work)
	signed := gittest.SignedBy(s.keys + "/signer")
	gittest.Push(t, s.work, "one branch", signed...)

	var earlierSecrets []string
	for name, c := range s.clusters {
		c.Delete("barrage/*/*controller*")
		for _, key := range c.Keys("*/secrets/*") {
			earlierSecrets = append(earlierSecrets, name+"/"+key)
		}
	}
	s.change(func() { s.writes = nil })
	s.refusesToRun(nil, "one branch", "barrage fleet migrate")

	must(t, "migrate", s.file, "--repo", s.remote, "--sign", s.keys+"/signer", "--signers", s.keys+"/signer.pub")
	gittest.Git(t, s.work, "pull", "--quiet", "origin", "main")
	branches := gittest.Git(t, s.remote, "for-each-ref")
	_, err := s.bootstrap("--yes")
	wantError(t, err, "merge it into main")
	wantEqual(t, "branches before the merge", gittest.Git(t, s.remote, "for-each-ref"), branches)

	gittest.Push(t, s.work, "add the controller", signed...)
	s.mustBootstrap()
	for _, write := range s.writes {
		if slices.Contains(earlierSecrets, write) || !strings.Contains(write, "/secrets/controller-") {
			t.Errorf("%s was written", write)
		}
	}

	// An earlier release renders other files, and its controller writes no report. Neither starts a rollout.
	s.stopController()
	gittest.Git(t, s.work, "fetch", "--quiet")
	gittest.Git(t, s.work, "checkout", "--quiet", "rendered")
	const edges = "clusters/us/us-1/edge/objects.yaml"
	gittest.Write(t, s.work, edges, "# an earlier release\n"+s.show("rendered", edges))
	gittest.Git(t, s.work, append(signed, "commit", "--quiet", "--all", "-m", "another rendering")...)
	gittest.Git(t, s.work, "push", "--quiet")
	s.addLeader("older-controller", "")
	before := s.state()
	wantText(t, s.mustBootstrap(), "no steps")
	wantEqual(t, "state", s.state(), before)
}
