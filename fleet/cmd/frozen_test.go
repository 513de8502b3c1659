package cmd

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/barrage-im/barrage/fleet/gitops/rollout"
	"github.com/barrage-im/barrage/fleet/gitops/rollout/gittest"
	"github.com/barrage-im/barrage/protocol/testkit/need"
)

var (
	freezeVersion = flag.String("freeze", "", "first add a repository of this release to testdata/frozen")
	freezeBinary  = flag.String("binary", "", "with -freeze: the absolute path of the release's barrage")
)

// A controller keeps all its state in Git, and is itself replaced by rollouts. So it must
// continue from the commits of every release. See freezeRepository for what they contain.
func TestFrozenRepositories(t *testing.T) {
	need.Tier(t, need.Slow)
	frozen, err := filepath.Abs("testdata/frozen")
	if err != nil {
		t.Fatal(err)
	}
	if *freezeVersion != "" {
		freezeRepository(t, filepath.Join(frozen, *freezeVersion))
	}

	releases, err := os.ReadDir(frozen)
	if err != nil {
		t.Fatal(err)
	}
	for _, release := range releases {
		t.Run(release.Name(), func(t *testing.T) { continueRepository(t, filepath.Join(frozen, release.Name())) })
	}
}

func continueRepository(t *testing.T, release string) {
	w := newControllerWorld(t)
	gittest.Git(t, w.remote, "fetch", "--quiet", filepath.Join(release, "repository.bundle"), "+refs/*:refs/*")
	w.pull()
	fleet := func(command string, args ...string) string {
		t.Helper()
		out, err := w.run(command, args...)
		if err != nil {
			t.Fatalf("fleet %s: %v", command, err)
		}
		return out
	}

	// With signers, only commits whose signatures are accepted count as records.
	got := parseHistory(t, fleet("history", "-o", "json", "--signers", filepath.Join(release, "signer.pub")))
	want := parseHistory(t, contentOf(t, filepath.Join(release, "history.json")))
	if !reflect.DeepEqual(got, want) {
		t.Errorf("the history is\n%+v\nwant\n%+v", got, want)
	}

	watch, step := w.stepper()
	step("paused: a match is on")
	if level := watch.Repo.Unfinished().Level; level != w.level {
		t.Errorf("the level before the unfinished rollout is %d, want %d", level, w.level)
	}

	fleet("resume")
	fleet("rollback", "the match goes on")
	if diff := gittest.Git(t, w.remote, "diff", "--stat", "healthy", w.branch, "--", "clusters"); diff != "" {
		t.Errorf("the rollback of the unfinished rollout has left\n%s", diff)
	}

	w.pull()
	gittest.Git(t, w.work, "checkout", "failed", "--", rollout.FleetFile)
	w.push("the version that has failed")
	step("try again with --again")
}

// freezeRepository has a release make four signed rollouts: one is healthy, one fails, one is
// withdrawn, and the last is paused after its first wave.
func freezeRepository(t *testing.T, out string) {
	w := newControllerWorld(t)
	key := gittest.Key(t)
	fleet := func(args ...string) string {
		t.Helper()
		command := exec.CommandContext(t.Context(), *freezeBinary, append([]string{"fleet"}, args...)...)
		command.Stderr = t.Output()
		text, err := command.Output()
		if err != nil {
			t.Fatal(err)
		}
		return string(text)
	}
	roll := func(digest, tag, until string) {
		t.Helper()
		w.edit(digest, tag)
		gittest.Push(t, w.work, tag, gittest.SignedBy(key)...)
		w.watchWithRelease(key, until)
	}

	roll(next, "1.5.0", "every wave runs it and is healthy")
	gittest.Git(t, w.remote, "tag", "healthy", w.branch)
	roll(bad, "1.6.0", "rolled back by")
	gittest.Git(t, w.remote, "tag", "failed", "main")

	w.save(strings.Replace(w.text(), "soak: 50ms", "soak: 10m", 1))
	roll("sha256:"+strings.Repeat("3", 64), "1.7.0", "moved to")
	roll("sha256:"+strings.Repeat("2", 64), "1.8.0", "moved to")
	fleet("pause", w.desc, "a match is on", "--repo", w.remote, "--sign", key)

	if err := errors.Join(os.MkdirAll(filepath.Dir(out), 0o755), os.Mkdir(out, 0o755)); err != nil {
		t.Fatal(err)
	}
	gittest.Write(t, out, "history.json", fleet("history", w.desc, "--repo", w.remote, "-o", "json"))
	withoutComment := strings.Fields(contentOf(t, key+".pub"))[:2]
	gittest.Write(t, out, "signer.pub", strings.Join(withoutComment, " ")+"\n")
	gittest.Git(t, w.remote, "bundle", "create", filepath.Join(out, "repository.bundle"), "--branches", "--tags")
}

// watchWithRelease runs the controller's loop without an election, until it prints a text.
func (w *world) watchWithRelease(key, until string) {
	ctx, stop := context.WithTimeout(w.t.Context(), time.Minute)
	defer stop()
	command := exec.CommandContext(ctx, *freezeBinary, "fleet", "rollout", w.desc, "--watch", "--repo", w.remote, "--sign", key,
		"--kubeconfig", w.kubeconfig, "--ops-listen", "127.0.0.1:0", "--every", "100ms", "--unchecked")
	command.Cancel = func() error { return command.Process.Signal(os.Interrupt) }
	command.Stderr = w.t.Output()
	stdout, err := command.StdoutPipe()
	if err := errors.Join(err, command.Start()); err != nil {
		w.t.Fatal(err)
	}

	for lines := bufio.NewScanner(stdout); lines.Scan(); {
		w.t.Log(lines.Text())
		if strings.Contains(lines.Text(), until) {
			stop()
		}
	}
	if err := command.Wait(); !errors.Is(ctx.Err(), context.Canceled) {
		w.t.Fatalf("the release did not print %q: %v", until, err)
	}
}

// newControllerWorld returns a world with a controller, and with the two branches that it needs.
func newControllerWorld(t *testing.T) *world {
	w := newWorld(t, "  signers: fleet-signers\n", "  branch: rendered\n  source_branch: main\ncontroller: {cluster: eu-1}\n")
	w.branch = "rendered"
	w.level = 2
	gittest.Git(t, w.remote, "branch", w.branch, "main")
	return w
}

func (w *world) pull() {
	gittest.Git(w.t, w.work, "fetch", "--quiet", "--tags")
	gittest.Git(w.t, w.work, "reset", "--quiet", "--hard", "origin/main")
}

// A frozenRow has the members that 0.4.0 printed. Later versions may add others.
type frozenRow struct {
	ID, Version, Outcome, Commit string
	Waves                        []time.Time
	Of                           int
	Ended                        time.Time
	Evidence                     []string
}

// parseHistory returns the rows with their times in UTC.
func parseHistory(t *testing.T, text string) (rows []frozenRow) {
	t.Helper()
	if err := json.Unmarshal([]byte(text), &rows); err != nil {
		t.Fatal(err)
	}
	for i, row := range rows {
		rows[i].Ended = row.Ended.UTC()
		for wave, began := range row.Waves {
			row.Waves[wave] = began.UTC()
		}
	}
	return rows
}
