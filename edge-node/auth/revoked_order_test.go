package auth

import (
	"log/slog"
	"strings"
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
		revocations.Learn("cluster", &rpc.Disconnects{Disconnects: []*rpc.Disconnect{d}}, now)
	}

	learn(&rpc.Disconnect{Version: 2, MadeMs: 20, BeforeMs: now.UnixMilli()})
	learn(&rpc.Disconnect{Version: 1, MadeMs: 10})

	if !revocations.Refuses(&Claims{User: "eve", Issued: now.Add(-time.Minute)}) {
		t.Error("the revoked token is accepted again")
	}
}

// An edge outlives a restore, and the new cluster's time may be far behind the old one's.
func TestDisconnectsOfARestoredCluster(t *testing.T) {
	now := time.Now()
	var revocations Revocations
	learn := func(cluster string, d *rpc.Disconnect) (isNew bool) {
		d.User = "eve"
		d.UntilMs = time.Hour.Milliseconds()
		return len(revocations.Learn(cluster, &rpc.Disconnects{Disconnects: []*rpc.Disconnect{d}}, now)) > 0
	}

	original := &rpc.Disconnect{Version: 9, MadeMs: 900, BeforeMs: now.Add(-time.Hour).UnixMilli()}
	learn("old", original)
	if learn("restored", original) {
		t.Error("a disconnect from the backup is carried out twice")
	}

	if !learn("restored", &rpc.Disconnect{Version: 1, MadeMs: 10}) {
		t.Error("the restored cluster's disconnect is ignored")
	}
	if !revocations.Refuses(&Claims{User: "eve", Issued: now.Add(-2 * time.Hour)}) {
		t.Error("that disconnect has undone the old cluster's revocation")
	}

	learn("restored", &rpc.Disconnect{Version: 2, MadeMs: 20, BeforeMs: now.UnixMilli()})
	if !revocations.Refuses(&Claims{User: "eve", Issued: now.Add(-time.Minute)}) {
		t.Error("the restored cluster's revocation is ignored")
	}
}

func TestTokenThatOutlivesItsRevocationIsLogged(t *testing.T) {
	now := time.Now()
	for name, c := range map[string]struct {
		expires      time.Time
		wantWarnings int
	}{
		"expires in time": {now.Add(time.Hour), 0},
		"expires later":   {now.Add(2 * rpc.RevokeFor), 1},
		"never expires":   {time.Time{}, 1},
	} {
		var log strings.Builder
		var revocations Revocations
		revocations.WarnTo(slog.New(slog.NewTextHandler(&log, nil)))
		revocation := &rpc.Disconnect{User: "eve", Version: 1, BeforeMs: now.UnixMilli(), UntilMs: rpc.RevokeFor.Milliseconds()}
		revocations.Learn("cluster", &rpc.Disconnects{Disconnects: []*rpc.Disconnect{revocation}}, now)

		for range 3 {
			revocations.Refuses(&Claims{User: "eve", Issued: now.Add(-time.Minute), Expires: c.expires})
		}

		if got := strings.Count(log.String(), "will work again"); got != c.wantWarnings {
			t.Errorf("%s: got %d warnings, want %d", name, got, c.wantWarnings)
		}
	}
}
