package auth

import (
	"testing"
	"time"

	"github.com/barrage-im/barrage/protocol/rpc"
)

// A core node that lags repeats what it has after an attach.
func TestOlderDisconnectDoesNotUndoARevocation(t *testing.T) {
	now := time.Now()
	var revocations Revocations
	learn := func(d *rpc.Disconnect) {
		d.User = "eve"
		d.UntilMs = time.Hour.Milliseconds()
		revocations.Learn(&rpc.Disconnects{Disconnects: []*rpc.Disconnect{d}}, now)
	}

	learn(&rpc.Disconnect{Version: 2, MadeMs: 20, BeforeMs: now.UnixMilli()})
	learn(&rpc.Disconnect{Version: 1, MadeMs: 10})

	if !revocations.Refuses(&Claims{User: "eve", Issued: now.Add(-time.Minute)}) {
		t.Error("the revoked token is accepted again")
	}
}
