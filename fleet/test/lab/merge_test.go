//go:build linux

package main

import (
	"fmt"
	"path/filepath"
	"strings"
)

// Parts of the subjects of the controller's commits.
const (
	completed  = " runs everywhere and is healthy"
	reshaped   = "nodes, regions and disks are as described"
	rolledBack = " was rolled back from "
	withdrawn  = " was withdrawn from "
	raised     = "raise the capacity of "
)

// A merged change is one commit on main.
type merged struct {
	commit string
	since  string // the head of the branch rendered before it
}

// pulls discards the reader's edits, and gets the newest fleet file.
func (f *fleet) pulls() {
	f.t.Helper()
	f.sh("git checkout --quiet -- fleet && " + f.command("git pull"))
}

// describe changes the newest fleet file in the reader's clone.
func (f *fleet) describe(changes ...string) {
	f.t.Helper()
	f.pulls()
	f.changes = changes
	f.edit(filepath.Join(f.where(), "fleet/fleet.yaml"))
}

// merges follows the guide to propose a change, and merges its pull request.
func (f *fleet) merges(changes ...string) merged {
	f.t.Helper()
	since := f.renderedHead()
	f.changes = changes
	f.follow("Roll out a version")
	return merged{f.squashes("proposal"), since}
}

// reverts merges a pull request that reverts a change.
func (f *fleet) reverts(change merged) merged {
	f.t.Helper()
	since := f.renderedHead()
	f.pulls()
	f.sh("git revert --no-edit " + change.commit + " && git push --quiet --force origin HEAD:proposal")
	return merged{f.squashes("proposal"), since}
}

// awaitRollback waits until a change has failed in the first region for the given reason. The others must never get it.
func (f *fleet) awaitRollback(since, evidence string) {
	f.t.Helper()
	f.awaitUndone(since, rolledBack, evidence)
}

// awaitUndone is awaitRollback for any ending of a rollout.
func (f *fleet) awaitUndone(since, ending, evidence string) {
	f.t.Helper()
	f.awaitCommit(since, ending+"eu-1")
	if log := f.renderedLog(since, "%B"); !strings.Contains(log, evidence) {
		f.t.Errorf("the rollback has another reason than %q", evidence)
	}
	if log := f.renderedLog(since, "%s -- clusters/us clusters/ap"); log != "" {
		f.t.Errorf("later waves were changed:\n%s", log)
	}
}

func (f *fleet) renderedHead() string {
	f.t.Helper()
	return strings.TrimSpace(f.sh("git fetch --quiet origin && git rev-parse origin/rendered"))
}

// renderedLog returns the commits of the controller. Paths may follow the format.
func (f *fleet) renderedLog(since, format string) string {
	f.t.Helper()
	return f.sh("git fetch --quiet origin && git log " + since + "..origin/rendered --format=" + format)
}

// awaitCommit waits for a later commit of the controller with this text in its subject.
func (f *fleet) awaitCommit(since, text string) {
	f.t.Helper()
	f.sh(awaitsCommit(since, text))
}

// awaitsCommit returns the command of awaitCommit. It may run beside other Git commands in the same clone, so it fetches
// into a ref of its own, and leaves FETCH_HEAD alone. Otherwise a git pull could fail to lock its ref, or take the wrong branch.
func awaitsCommit(since, text string) string {
	const fetch = "git fetch --quiet --no-write-fetch-head --no-auto-gc --refmap= origin +rendered:refs/awaited"
	return fmt.Sprintf(`timeout 640 sh -c 'until %s && git log --format=%%s %s..refs/awaited | grep -F %q; do sleep 2; done'`, fetch, since, text)
}

// getsManifests puts the clusters' current directories into the reader's clone, untracked.
func (f *fleet) getsManifests() {
	f.t.Helper()
	f.sh(f.command("git fetch --quiet origin rendered"))
}
