package verify

import (
	"log/slog"
	"strconv"
	"testing"
	"time"

	"github.com/barrage-im/barrage/protocol/token/keys"
)

// Tokens and key rotation are tested through both callers: edge-node/auth and federation/access.

func TestUnknownKeyIDsAreBounded(t *testing.T) {
	r := newRemoteSet(&keys.Remote{}, time.Hour, time.Hour, time.Now, slog.New(slog.DiscardHandler))
	for i := range 2 * maxUnknown {
		r.rememberUnknown(strconv.Itoa(i))
	}
	if n := len(r.unknown); n != maxUnknown {
		t.Errorf("%d unknown key ids are remembered, want %d", n, maxUnknown)
	}
}
