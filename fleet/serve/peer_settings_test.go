package serve

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"

	"github.com/barrage-im/barrage/fleet/serve/enroll"
	"github.com/barrage-im/barrage/protocol/cluster/access"
	"github.com/barrage-im/barrage/protocol/ops/config"
	"github.com/barrage-im/barrage/protocol/peer/pki"
	"github.com/barrage-im/barrage/protocol/rpc"
)

const recipient = "age1ql3z7hjy54pw3hyww5ayyfg7zqgvc7w3j2elw8zmrj2kg5sfn9aqmcac8p"

func settingsOf(t *testing.T, flags string) access.Set {
	t.Helper()
	p := parts{Default(), machine{Role: pki.Core}}
	_, _, err := config.Load(&p.cfg, strings.Fields("--domain a --tls proxy "+flags), nil)
	succeed(t, err)

	set, err := p.clusterSettings()
	succeed(t, err)
	return set
}

func TestNothingIrreversibleWhileMachinesDiffer(t *testing.T) {
	const plain = "--backup-to /backups"
	const encrypted = plain + " --backup-encrypt-to " + recipient

	for _, tc := range []struct {
		own, other                  string
		stores, prunes, raisesLevel bool
	}{
		{plain, plain, true, true, true},
		{plain + "/", plain, true, true, true},
		{plain, encrypted, false, false, true},
		{encrypted, plain, true, false, true},
		{plain + " --differs-in backup.encrypt_to", encrypted, true, true, true},
		{plain + " --backup-keep 2", plain, true, false, true},
		{plain + " --backup-every 1m", plain, true, false, true},
		{plain, "", true, true, true},
		{plain, plain + " --core-level-after 72h", true, true, false},
	} {
		own := settingsOf(t, tc.own)
		whileUp := peers{}.update(statusOf(own, settingsOf(t, tc.other)), "a")
		whileDown := whileUp.update(statusOf(own, nil), "a")

		for _, others := range []peers{whileUp, whileDown} {
			got := [3]bool{others.checkStore(own) == nil, others.checkPrune(own) == nil, others.levelHold(own) == ""}
			if want := [3]bool{tc.stores, tc.prunes, tc.raisesLevel}; got != want {
				t.Errorf("%q beside %q: stores, prunes and raises the level: got %v, want %v", tc.own, tc.other, got, want)
			}
		}
	}
}

func TestReadableBackupsBesideEncryptedOnesNeedDiffersIn(t *testing.T) {
	const plain = "--backup-to /backups"
	const encrypted = plain + " --backup-encrypt-to " + recipient
	const onPurpose = " --differs-in backup.encrypt_to"

	for _, tc := range []struct {
		own, other string
		want       bool
	}{
		{plain, plain, false},
		{plain, encrypted, false},
		{plain + onPurpose, encrypted, true},
		{plain, encrypted + onPurpose, true},
	} {
		own := settingsOf(t, tc.own)
		others := peers{}.update(statusOf(own, settingsOf(t, tc.other)), "a")

		if got := others.mixesOnPurpose(own); got != tc.want {
			t.Errorf("%q beside %q: got %t, want %t", tc.own, tc.other, got, tc.want)
		}
	}
}

func TestOlderMachineStopsOnlyPruning(t *testing.T) {
	own := settingsOf(t, "--backup-to /backups")

	others := peers{}.update(statusOf(own, access.Set{access.Origins: nil}), "a")

	if err := others.checkStore(own); err != nil {
		t.Errorf("backups stop during an upgrade: %v", err)
	}
	if others.checkPrune(own) == nil {
		t.Error("backups are deleted, although the other machine may want to keep them")
	}
}

func TestTheLaterKnowledgeOfAMachineCounts(t *testing.T) {
	plain := settingsOf(t, "--backup-to /backups")
	encrypted := settingsOf(t, "--backup-to /backups --backup-encrypt-to "+recipient)
	others := peers{"b": {HeardSettings: enroll.HeardSettings{Settings: encrypted, Version: 20}}}

	others.learn(map[string]enroll.HeardSettings{"b": {Settings: plain, Version: 10}})
	if others.checkStore(plain) == nil {
		t.Error("what another machine heard earlier has replaced what this one knows")
	}

	others.learn(map[string]enroll.HeardSettings{"b": {Settings: plain, Version: 30}})
	if err := others.checkStore(plain); err != nil {
		t.Errorf("a difference that has ended still stops the backups: %v", err)
	}
}

// fakeOperator responds with a status that a test can replace.
type fakeOperator struct {
	rpc.OperatorClient
	status atomic.Pointer[rpc.ClusterStatusResponse]
}

func (f *fakeOperator) ClusterStatus(context.Context, *rpc.StatusRequest, ...grpc.CallOption) (*rpc.ClusterStatusResponse, error) {
	return f.status.Load(), nil
}

func TestLongPruneHoldIsAProblem(t *testing.T) {
	own := settingsOf(t, "--backup-to /backups")
	older := access.Set{access.Origins: nil}

	for name, tc := range map[string]struct {
		keep  int
		other access.Set
		want  string
	}{
		"an older release":  {28, older, "pile up in /backups, because the backup settings of b are not known; upgrade it"},
		"never heard":       {28, nil, "remove it if it is lost"},
		"a difference":      {28, settingsOf(t, "--backup-to /backups --backup-keep 2"), "b differs in backup.keep; give both"},
		"nothing is pruned": {0, older, "<nil>"},
	} {
		synctest.Test(t, func(t *testing.T) {
			p := parts{cfg: Default(), m: machine{Name: "a", dir: t.TempDir()}}
			succeed(t, os.Mkdir(p.m.path("operator"), 0o700))
			succeed(t, os.Mkdir(p.m.path(coreDir), 0o700))
			p.cfg.Backup.To = "/backups"
			p.cfg.Backup.Keep = tc.keep
			core := &fakeOperator{}
			core.status.Store(statusOf(own, tc.other))
			watch, err := newPeerWatch(p, own, slog.New(slog.DiscardHandler))
			succeed(t, err)
			watch.core = core
			watch.askOthers = func(context.Context, []string, []string) ([]map[string]enroll.HeardSettings, error) { return nil, nil }

			var held lastError
			go watch.run(t.Context(), &held)
			wantAfter := func(wait time.Duration, want string) {
				t.Helper()
				time.Sleep(wait)
				if got := fmt.Sprint(held.get()); !strings.Contains(got, want) {
					t.Errorf("%s: got the problem %q, want %q", name, got, want)
				}
			}

			wantAfter(30*time.Minute, "<nil>") // a rolling upgrade
			wantAfter(time.Hour, tc.want)
			core.status.Store(statusOf(own, own))
			wantAfter(time.Minute, "<nil>")
		})
	}
}
