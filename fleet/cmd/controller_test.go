package cmd

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/barrage-im/barrage/fleet/rollout/gittest"
)

type fakeElection struct {
	leads   atomic.Bool
	release func()
}

func (e *fakeElection) Leads() bool { return e.leads.Load() }

func (e *fakeElection) Run(ctx context.Context) error {
	<-ctx.Done()
	e.release()
	return nil
}

func TestControllerWorksOnlyWhileItLeads(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var working atomic.Bool
		e := &fakeElection{release: func() {
			if working.Load() {
				t.Error("the Lease was released before the work had ended")
			}
		}}
		ctx, stop := context.WithCancel(t.Context())
		ended := make(chan error)
		go func() {
			ended <- whileLeading(ctx, e, func(ctx context.Context) {
				working.Store(true)
				<-ctx.Done()
				time.Sleep(time.Second)
				working.Store(false)
			})
		}()
		for i, leads := range []bool{false, true, false, true} {
			e.leads.Store(leads)
			time.Sleep(2 * time.Second)
			if working.Load() != leads {
				t.Errorf("step %d: leads: %t, works: %t", i, leads, !leads)
			}
		}
		stop()
		if err := <-ended; err != nil {
			t.Error(err)
		}
	})
}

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
