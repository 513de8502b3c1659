package cmd

import (
	"strings"
	"testing"

	"github.com/barrage-im/barrage/fleet/gitops/rollout/gittest"
	"github.com/barrage-im/barrage/protocol/testkit/await"
	"github.com/barrage-im/barrage/protocol/testkit/need"
)

func TestBootstrapKeepsTokenInURLOutOfGit(t *testing.T) {
	need.Tier(t, need.Slow)
	s := newSite(t)
	s.edit("url: http://", "url: http://push-token@")
	before := s.state()

	out, err := s.bootstrap("--yes")
	wantError(t, err, "git.url", "GIT_TOKEN")
	wantEqual(t, "state", s.state(), before)
	if err != nil && strings.Contains(out+err.Error(), "push-token") {
		t.Errorf("the output has the token: %s%v", out, err)
	}
}

func TestBootstrapUsesDefaultBranch(t *testing.T) {
	need.Tier(t, need.Slow)
	s := newSite(t)
	gittest.Git(t, s.work, "commit", "--quiet", "--allow-empty", "-m", "first")
	gittest.Git(t, s.work, "push", "--quiet", "origin", "HEAD:master")
	gittest.Git(t, s.remote, "symbolic-ref", "HEAD", "refs/heads/master")

	// The user's own choice wins, but it may be a mistake.
	s.edit("# signers:", "source_branch: main #")
	plan, _ := s.bootstrap("--dry-run")
	wantText(t, plan, "push fleet/fleet.yaml to the new branch main", "the repository's default branch is master")

	s.edit("source_branch: main #", "# signers:")
	out := s.bootstrapUntil("/namespaces/")
	wantText(t, out, "push fleet/fleet.yaml to the branch master")
	wantText(t, s.show("master", "fleet/fleet.yaml"), "source_branch: master")
	wantEqual(t, "branches", gittest.Git(t, s.remote, "branch", "--format=%(refname:short)"), "master\nrendered")
}

func TestBootstrapOnCompanyGitServer(t *testing.T) {
	need.Tier(t, need.Slow)
	s := newSite(t, withoutGates...)
	gittest.Write(t, s.work, "clusters/production/team.yaml", "a: b\n")
	gittest.Push(t, s.work, "another team")
	s.hook(`[ -z "$REMOTE_USER" ] && continue
[ $ref = refs/heads/main ] && { echo main is protected; exit 1; }
[ "$(git log -1 --format='%ae %ce' $new)" = "fleet@example.com fleet@example.com" ] || { echo unknown committer; exit 1; }`)

	_, err := s.bootstrap("--yes")
	wantError(t, err, "unknown committer", "git.author")

	s.edit("# author:", "author:")
	for range 2 {
		_, err = s.bootstrap("--yes")
		wantError(t, err, "main is protected", "merge the branch barrage-bootstrap")
	}
	wantEqual(t, "writes before the merge", len(s.writes), 0)

	gittest.Git(t, s.work, "pull", "--quiet", "--squash", "origin", "barrage-bootstrap")
	gittest.Push(t, s.work, "the fleet (#1)")
	s.mustBootstrap()
	wantEqual(t, "the team's file", s.show("main", "clusters/production/team.yaml"), "a: b")

	// The controller rolls out an unsigned squash merge, under the address that the server knows.
	s.edit(good, next)
	s.merge()
	await.True(t, "the end of the rollout", func() bool {
		return strings.Contains(gittest.Git(t, s.remote, "log", "-1", "--format=%s", "rendered"), "runs everywhere")
	})
	wantText(t, s.show("rendered", "clusters/ap/ap-1/edge/objects.yaml"), next)
}
