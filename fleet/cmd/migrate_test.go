package cmd

import (
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/barrage-im/barrage/fleet/gitops/controller"
	"github.com/barrage-im/barrage/fleet/gitops/rollout"
	"github.com/barrage-im/barrage/fleet/gitops/rollout/gittest"
	"github.com/barrage-im/barrage/protocol/testkit/need"
)

func TestMigrationKeepsTheFleetFilesText(t *testing.T) {
	rest := regexp.MustCompile(`(?m)^git:.*\n(  .*\n)*`).ReplaceAllString(contentOf(t, example), "")
	for before, want := range map[string]string{
		"git:\n    url: https://a.example/f # ours\n":            "git:\n    branch: out\n    source_branch: main\n    url: https://a.example/f # ours\n",
		"git:\n  branch: live # x\n  url: https://a.example/f\n": "git:\n  source_branch: live # x\n  branch: out\n  url: https://a.example/f\n",
		`git: {"url": "https://a.example/f", "branch": live}`:    `git: {branch: out, "url": "https://a.example/f", "source_branch": live}`,
	} {
		if got, err := withTwoBranches([]byte(rest+before), "out"); err != nil || string(got) != rest+want {
			t.Errorf("%q: got %q, %v", before, strings.TrimPrefix(string(got), rest), err)
		}
	}
	if _, err := withTwoBranches([]byte(contentOf(t, example)), "main"); err == nil {
		t.Error("the source is also the new branch")
	}
}

// After the migration, the watcher follows a branch that it cannot write to.
func TestWatcherFollowsProtectedBranch(t *testing.T) {
	need.Tier(t, need.Slow)
	w := newWorld(t)
	if _, err := w.run("migrate"); err != nil {
		t.Fatal(err)
	}
	if _, err := w.run("migrate"); err == nil || !strings.Contains(err.Error(), "already") {
		t.Errorf("a second migration: %v", err)
	}
	gittest.Git(t, w.work, "pull", "--quiet", "origin", "main")
	w.branch = "rendered"
	if err := os.Chmod(gittest.Write(t, w.remote, "hooks/update", "#!/bin/sh\n[ $1 != refs/heads/main ]\n"), 0o700); err != nil {
		t.Fatal(err)
	}
	merge := func(text string) {
		w.save(text)
		gittest.Git(t, w.work, "commit", "--quiet", "-am", "merged")
		gittest.Git(t, w.remote, "fetch", "--quiet", w.work, "HEAD:main")
	}
	repo, err := rollout.Open(t.Context(), gittest.Clone(t, w.remote, ""), rollout.RepoOptions{Branch: w.branch, Source: "main"})
	if err != nil {
		t.Fatal(err)
	}
	watch := w.newWatcher(repo, t.Logf)
	steps := func(n int) (s controller.State) {
		for range n {
			waits, err := watch.Step(t.Context())
			s = watch.Report(t.Context(), waits, err)
		}
		return s
	}

	state := steps(1)
	wantEqual(t, "newest rollout after the migration", state.Newest, nil)
	wantEqual(t, "rejected after the migration", state.Rejected, false)
	wantEqual(t, "stuck after the migration", state.Stuck, false)

	old := w.text()
	w.edit(next, "1.5.0")
	if _, err := w.run("rollout"); err == nil || !strings.Contains(err.Error(), "merge your change") {
		t.Errorf("a fleet file that is not merged: %v", err)
	}
	merge(strings.Replace(w.text(), "soak: 50ms", "soak: 0s", 1))
	state = steps(1)
	wantEqual(t, "eu-1 after the merge", w.runs("eu-1"), next)
	wantEqual(t, "rejected after the merge", state.Rejected, false)
	wantEqual(t, "stuck after the merge", state.Stuck, false)

	merge(w.text() + "nmae: x\n")
	state = steps(4)
	wantEqual(t, "eu-1 after a typo", w.runs("eu-1"), next)
	wantEqual(t, "us-1 after a typo", w.runs("us-1"), good)
	wantEqual(t, "rejected after a typo", state.Rejected, true)
	wantEqual(t, "stuck after a typo", state.Stuck, false)

	// A watcher that has just started goes by the time of the last commit.
	watch = w.newWatcher(repo, t.Logf)
	repo.Unfinished().Updated = time.Now().Add(-24 * time.Hour)
	if !steps(1).Stuck {
		t.Error("not stuck after a day")
	}
	merge(old)
	if s := steps(1); controller.Outcome(s.Newest) != controller.RollingBack {
		t.Errorf("after the revert: %+v", s.Newest)
	}

	state = steps(2)
	wantEqual(t, "outcome after the rollback", controller.Outcome(state.Newest), controller.RolledBack)
	wantEqual(t, "failed after the rollback", state.Newest.Failed, false)
	wantEqual(t, "eu-1 after the rollback", w.runs("eu-1"), good)
	wantEqual(t, "rejected after the rollback", state.Rejected, false)
	wantEqual(t, "stuck after the rollback", state.Stuck, false)

	w.edit(bad, "1.6.0")
	merge(w.text())
	state = steps(5)
	wantEqual(t, "failed after a bad version", state.Newest.Failed, true)
	wantEqual(t, "as described after a bad version", state.Clusters[0].AsDescribed(), false)
	wantEqual(t, "eu-1 after a bad version", w.runs("eu-1"), good)
	wantEqual(t, "rejected after a bad version", state.Rejected, true)

	merge(strings.Replace(w.text(), "  tag:", "  attempt: 2\n  tag:", 1))
	if steps(1).Rejected || w.runs("eu-1") != bad {
		t.Error("the second attempt has not begun")
	}
}
