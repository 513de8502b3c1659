package serve

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/barrage-im/barrage/core"
	"github.com/barrage-im/barrage/protocol/ops"
	"github.com/barrage-im/barrage/protocol/peer/pki"
	"github.com/barrage-im/barrage/protocol/testkit/ports"
)

func TestLeftOverRestoreDoesNotReplaceALivingCluster(t *testing.T) {
	peer, address := startPeer(t)

	// The machine was restored, got a peer, and has now lost its core directory.
	dir := t.TempDir()
	previous := machine{Name: "first", Role: pki.Core, Stage: stageDone, Import: "request", Peers: []string{address}, dir: dir}
	if err := previous.save(); err != nil {
		t.Fatal(err)
	}
	x := importer{parts: parts{m: machine{Name: "first", Role: pki.Core, Stage: stageImporting, Import: "request", dir: dir}}}
	x.cfg.Core.Advertise = ports.Reserve(t)

	err := x.begin(t.Context())
	if !errors.As(err, new(*ops.UsageError)) || !strings.Contains(err.Error(), "still running at "+address) {
		t.Errorf("with a running peer: got %v, want a refusal", err)
	}

	if err := peer.Kill(); err != nil {
		t.Fatal(err)
	}
	if err := x.begin(t.Context()); err == nil || !strings.Contains(err.Error(), "names no source") {
		t.Errorf("with the peer stopped: got %v, want the restore to look for its sources", err)
	}
}

// startPeer starts a core node that is a cluster of its own.
func startPeer(t *testing.T) (_ *core.Core, address string) {
	t.Helper()
	ca, err := pki.NewCA("test", time.Now())
	if err != nil {
		t.Fatal(err)
	}
	certificate, err := ca.Issue(pki.Core, "second", nil, time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	credentials, err := certificate.Credentials()
	if err != nil {
		t.Fatal(err)
	}

	cfg := core.Default()
	cfg.Node = "second"
	cfg.Data = t.TempDir()
	cfg.Listen = ports.Reserve(t)
	cfg.Bootstrap = true
	node, err := core.Start(t.Context(), cfg, core.Options{Credentials: credentials})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = node.Kill() })
	return node, cfg.Listen
}
