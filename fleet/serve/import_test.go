package serve

import (
	"net"
	"strings"
	"testing"
)

func TestLeftOverRestoreDoesNotReplaceALivingCluster(t *testing.T) {
	peer, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer peer.Close()

	// The machine was restored, got a peer, and has now lost its core directory.
	dir := t.TempDir()
	previous := machine{Stage: stageDone, Import: "request", Peers: []string{peer.Addr().String()}, dir: dir}
	if err := previous.save(); err != nil {
		t.Fatal(err)
	}
	x := importer{parts: parts{m: machine{Stage: stageImporting, Import: "request", dir: dir}}}

	if err := x.begin(t.Context()); err == nil || !strings.Contains(err.Error(), "still runs") {
		t.Errorf("with a running peer: got %v, want a refusal", err)
	}

	peer.Close()
	if err := x.checkNotLeftOver(t.Context(), previous); err != nil {
		t.Errorf("with the peer stopped: %v", err)
	}
}
