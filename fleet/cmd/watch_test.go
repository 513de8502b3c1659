package cmd

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"regexp"
	"strings"
	"testing"

	"github.com/barrage-im/barrage/fleet/gitops/controller"
	"github.com/barrage-im/barrage/fleet/gitops/rollout"
	"github.com/barrage-im/barrage/fleet/gitops/rollout/gittest"
	"github.com/barrage-im/barrage/protocol/testkit/await"
	"github.com/barrage-im/barrage/protocol/testkit/need"
)

// A user or image automation pushes a fleet file, and it is rolled out in waves. A
// version that was rolled back is not tried again, no matter how often it is pushed.
func TestWatch(t *testing.T) {
	need.Tier(t, need.Slow)
	w := newWorld(t)
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	heard := make(chan string, 10)
	notify := func(what string) func() { return func() { heard <- what } }
	out := &listener{t: t, on: map[string]func(){}}
	for _, what := range []string{"every cluster's folder is as described already", "every wave runs it and is healthy", "rolled back by", "try again with --again"} {
		out.on[what] = notify(what)
	}
	ended := make(chan error, 1)
	go func() {
		ended <- Command().Run(ctx, []string{"rollout", w.desc, "--watch", "--ops-listen", "127.0.0.1:0", "--repo", w.remote, "--kubeconfig", w.kubeconfig, "--every", "100ms", "--unchecked"}, out, io.Discard)
	}()
	wait := func(what string) {
		t.Helper()
		await.True(t, "the output "+what, func() bool { return len(heard) > 0 || len(ended) > 0 })
		if len(ended) > 0 {
			t.Fatalf("the command ended early: %v", <-ended)
		}
		if got := <-heard; got != what {
			t.Fatalf("heard %q, want %q", got, what)
		}
	}
	wait("every cluster's folder is as described already")
	w.edit(next, "1.5.0")
	w.push("fleet: a new image")
	wait("every wave runs it and is healthy")

	gittest.Git(t, w.work, "pull", "--quiet", "--rebase", "origin", "main")
	w.edit(bad, "1.6.0")
	w.push("fleet: a new image")
	wait("rolled back by")
	if w.runs("eu-1") != next || !strings.Contains(w.show("fleet/fleet.yaml"), next) {
		t.Errorf("eu-1 runs %s", w.runs("eu-1"))
	}
	gittest.Git(t, w.work, "pull", "--quiet", "--rebase", "origin", "main")
	w.edit(bad, "1.6.0") // as image automation does, because it is still the newest image
	w.push("fleet: a new image")
	wait("try again with --again")
	if got := w.subjects(); got[len(got)-1] != "fleet: a new image" {
		t.Errorf("it was tried again: %q", got)
	}

	address := regexp.MustCompile(`address=(\S+)`).FindStringSubmatch(out.String())
	if address == nil {
		t.Fatal("no ops listener")
	}
	request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+address[1]+"/metrics", nil)
	if err != nil {
		t.Fatal(err)
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	page, err := io.ReadAll(response.Body)
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{
		`barrage_fleet_cluster_known{cluster="eu-1",region="eu"} 1`, `barrage_fleet_replicas_ready{cluster="us-1",region="us",workload="edge"} 2`,
		`barrage_fleet_rollout_state{state="brought back"} 1`, `barrage_fleet_rollouts_paused 0`, `barrage_fleet_rollout_rejected 1`,
	} {
		if !strings.Contains(string(page), want) {
			t.Errorf("without %s", want)
		}
	}
	stop()
	if err := <-ended; err != nil {
		t.Error(err)
	}
}

func TestPauseResumeAndRollBackByCommand(t *testing.T) {
	need.Tier(t, need.Slow)
	w := newWorld(t)
	before := w.text()
	if _, err := w.run("rollback", "why not"); err == nil || !strings.Contains(err.Error(), "no rollout yet") {
		t.Error(err)
	}
	w.edit(next, "1.5.0")
	if out, err := w.run("pause", "a match", "is on"); err != nil || !strings.Contains(out, "rollouts are paused by") {
		t.Errorf("%s %v", out, err)
	}
	if err := w.rollUntil("paused: a match is on (barrage fleet resume)"); err == nil {
		t.Error("it is not paused")
	}
	if out, err := w.run("resume"); err != nil || !strings.Contains(out, "rollouts are resumed") {
		t.Errorf("%s %v", out, err)
	}
	if _, err := w.run("rollout"); err != nil {
		t.Fatal(err)
	}
	if _, err := w.run("rollback"); err == nil || !strings.Contains(err.Error(), "REASON") {
		t.Errorf("without a reason: %v", err)
	}
	unmigrated, text := w.head(), w.text()
	if _, err := w.run("migrate"); err != nil {
		t.Fatal(err)
	}
	w.save(w.show(rollout.FleetFile))
	if _, err := w.run("rollback", "it is ugly"); err == nil || !strings.Contains(err.Error(), "before the fleet moved") {
		t.Errorf("across a migration: %v", err)
	}
	gittest.Git(t, w.remote, "update-ref", "refs/heads/main", unmigrated)
	w.save(text)
	if out, err := w.run("rollback", "it is ugly"); err != nil || !strings.Contains(out, "1.5.0 was rolled back from 3 waves") {
		t.Errorf("%s %v", out, err)
	}
	if w.runs("ap-1") != good || w.show("fleet/fleet.yaml") != strings.TrimSpace(before) {
		t.Errorf("ap-1 runs %s", w.runs("ap-1"))
	}
	out, err := w.run("history", "-o", "json")
	var list []historyRow
	if err != nil {
		t.Fatal(err)
	}
	if err := json.Unmarshal([]byte(out), &list); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	if len(list) != 1 {
		t.Fatalf("got %d rollouts, want 1", len(list))
	}
	wantEqual(t, "outcome", list[0].Outcome, controller.RolledBack)
	wantEqual(t, "evidence", strings.Join(list[0].Evidence, "\n"), "it is ugly")
	wantEqual(t, "waves", len(list[0].Waves), 3)

	if out, err = w.run("history"); err != nil || !strings.Contains(out, "it is ugly") {
		t.Errorf("%v %s", err, out)
	}
}

// A mistake in the newest fleet file must not keep an operator from stopping or undoing a rollout.
func TestEmergencyWithInvalidFleetFile(t *testing.T) {
	need.Tier(t, need.Slow)
	w := newWorld(t)
	w.edit(next, "1.5.0")
	if _, err := w.run("rollout"); err != nil {
		t.Fatal(err)
	}
	valid := w.text()

	// Without its Git settings, the file does not say which fleet is meant.
	for _, text := range []string{"{", strings.Replace(valid, "  url: ", "  ulr: ", 1)} {
		w.save(text)
		_, err := w.run("pause", "a match is on")
		wantError(t, err, "pass an earlier version of the file")
	}

	w.save(strings.Replace(valid, "name: live", "name: live\nnamespac: x", 1))
	for _, args := range [][]string{{"pause", "a match is on"}, {"history"}, {"resume"}} {
		if _, err := w.run(args[0], args[1:]...); err != nil {
			t.Errorf("%s: %v", args[0], err)
		}
	}

	// A script that waits for this file to run must not be told about another one.
	_, err := run(t, "status", w.desc, "--kubeconfig", w.kubeconfig, "--wait", "1s")
	wantError(t, err, "did you mean namespace?")

	// This mistake shows only when the processes check their settings.
	w.save(strings.Replace(valid, "\nedge:\n", "\nedge:\n  config: {no_such_key: 1}\n", 1))
	_, err = run(t, "validate", w.desc)
	wantError(t, err, "no_such_key")
	if _, err := w.run("rollback", "it is ugly"); err != nil {
		t.Errorf("rollback: %v", err)
	}
	wantEqual(t, "the image of ap-1", w.runs("ap-1"), good)
}

// Before a rollback, the core nodes are queried for their level: the previous version
// must be able to read their data.
func TestRollbackBelowLevelIsRefused(t *testing.T) {
	need.Tier(t, need.Slow)
	w := newWorld(t)
	w.edit(next, "1.5.0")
	if _, err := w.run("rollout"); err != nil { // from a version that does not report levels
		t.Fatal(err)
	}
	w.mu.Lock()
	w.level = 2
	w.mu.Unlock()
	before := w.head()
	_, err := w.run("rollback", "it is ugly")
	if !errors.Is(err, rollout.ErrLevel) {
		t.Fatalf("got the error %v, want %v", err, rollout.ErrLevel)
	}
	wantError(t, err, "core nodes use level 2, and the version before 1.5.0 understands level 1")
	wantEqual(t, "head", w.head(), before)

	// From now on, the previous version understands the same level.
	gittest.Git(t, w.work, "checkout", "--quiet", "fleet")
	gittest.Git(t, w.work, "pull", "--quiet", "origin", "main")
	w.edit(strings.ReplaceAll(next, "1", "2"), "1.5.1")
	if _, err := w.run("rollout"); err != nil {
		t.Fatal(err)
	}
	if out, err := w.run("rollback", "it is uglier"); err != nil || w.runs("ap-1") != next {
		t.Errorf("%s %v, ap-1 runs %s", out, err, w.runs("ap-1"))
	}
}

func TestUncheckedRollbackIgnoresLevel(t *testing.T) {
	need.Tier(t, need.Slow)
	w := newWorld(t)
	w.edit(next, "1.5.0")
	if _, err := w.run("rollout"); err != nil {
		t.Fatal(err)
	}
	w.mu.Lock()
	w.level = 2
	w.mu.Unlock()
	if _, err := w.run("rollback", "it is ugly", "--unchecked"); err != nil || w.runs("ap-1") != good {
		t.Errorf("%v, ap-1 runs %s", err, w.runs("ap-1"))
	}
}
