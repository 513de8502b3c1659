package cmd

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/barrage-im/barrage/fleet/gitops/controller"
	"github.com/barrage-im/barrage/fleet/gitops/rollout/gittest"
	"github.com/barrage-im/barrage/fleet/gitops/spec"
	"github.com/barrage-im/barrage/protocol/testkit/await"
	"github.com/barrage-im/barrage/protocol/testkit/need"
)

// startController runs the controller's command, and returns a function that stops it.
func (w *world) startController() (stop func()) {
	ctx, cancel := context.WithCancel(w.t.Context())
	var process sync.WaitGroup
	process.Go(func() {
		err := Command().Run(ctx, []string{
			"controller", "--cluster=eu-1", "--branch=rendered", "--source-branch=main", "--repo=" + w.remote, "--every=100ms", "--unchecked",
			"--kubeconfig=" + w.kubeconfig, "--lease-kubeconfig=" + w.kubeconfig, "--lease-namespace=barrage",
		}, io.Discard, io.Discard)
		if err != nil {
			w.t.Error(err)
		}
	})

	stop = func() {
		cancel()
		process.Wait()
	}
	w.t.Cleanup(stop)
	return stop
}

func TestStatusShowsWhyControllerIsStuck(t *testing.T) {
	need.Tier(t, need.Slow)
	w := newControllerWorld(t)
	w.allow("leases")
	status := func(args ...string) string {
		out, _ := run(t, append([]string{"status", w.desc, "--kubeconfig", w.kubeconfig}, args...)...)
		return out
	}
	awaitStatus := func(want string) {
		t.Helper()
		await.True(t, "the status has "+want, func() bool { return strings.Contains(status(), want) })
	}

	w.clusters["eu-1"].Put("barrage/pods/controller-1", `{"metadata":{"labels":{"app.kubernetes.io/name":"controller"}},
		"status":{"containerStatuses":[{"lastState":{"terminated":{"message":"starting\nauthentication required\n"}}}]}}`)
	awaitStatus("controller: no controller is leading: controller-1: authentication required")
	w.clusters["eu-1"].Delete("barrage/pods/controller-1")

	stop := w.startController()
	awaitStatus("controller: nothing to roll out; it reaches Git and every cluster")

	// The controller still reads the clusters while it rejects the fleet file.
	valid := w.text()
	f, err := spec.Parse(w.desc, []byte(valid))
	if err != nil {
		t.Fatal(err)
	}
	w.clusters["ap-1"].Fail("deployments", http.StatusForbidden)
	w.save(valid + "typo: 1\n")
	w.push("a typo")
	w.save(valid)
	awaitStatus("controller: cannot read ap-1: access denied")
	awaitStatus("typo")

	report, err := controller.ReadReport(t.Context(), f, w.kubeconfig)
	if err != nil || !strings.Contains(report.Unready(f), "cannot read ap-1") {
		t.Errorf("got the report %+v and the error %v, want ap-1 to be missing", report, err)
	}
	w.clusters["ap-1"].Fail("deployments", 0)

	const hook = "#!/bin/sh\n[ $1 != refs/heads/rendered ] || { echo the committer is not verified; exit 1; }\n"
	if err := os.Chmod(gittest.Write(t, w.remote, filepath.Join("hooks", "update"), hook), 0o700); err != nil {
		t.Fatal(err)
	}
	w.edit(next, "1.5.0")
	w.push("1.5.0")
	awaitStatus("controller: the remote refuses the push to rendered")

	var rows []controller.ClusterStatus
	if err := json.Unmarshal([]byte(status("-o", "json")), &rows); err != nil || rows[0].Controller == nil {
		t.Fatalf("got the rows %+v and the error %v, want a report in the first", rows, err)
	}
	wantError(t, errors.New(rows[0].Controller.Problem), "refuses the push")
	wantEqual(t, "what the controller lacks", rows[0].Controller.Unready(f), "")

	stop()
	awaitStatus("controller: no controller is leading")
}

func TestIdleWatcherRarelyReadsClusters(t *testing.T) {
	need.Tier(t, need.Slow)
	w := newControllerWorld(t)
	watch, step := w.stepper()
	step("<nil>")
	requests := func() int {
		w.mu.Lock()
		defer w.mu.Unlock()
		return w.readings
	}
	idleSteps := func(count int) int {
		before := requests()
		for range count {
			waits, err := watch.Step(t.Context())
			wantEqual(t, "clusters in the report", len(watch.Report(t.Context(), waits, err).Clusters), 3)
		}
		return requests() - before
	}

	// A busy machine may be slow enough for one more reading.
	oneReading := idleSteps(1)
	if got := idleSteps(5); got > oneReading {
		t.Errorf("five idle steps made %d requests; one reading takes %d", got, oneReading)
	}
}
