package serve

import (
	"log/slog"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/barrage-im/barrage/fleet/serve/tokenkey"
	"github.com/barrage-im/barrage/protocol/peer/pki"
)

// stoppedMachine returns an address that ends every connection at once.
func stoppedMachine(t *testing.T) string {
	listener, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	succeed(t, err)
	t.Cleanup(func() { _ = listener.Close() })

	go func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			_ = conn.Close()
		}
	}()
	return listener.Addr().String()
}

func TestMachineWithoutAMajorityTakesNoStep(t *testing.T) {
	m := machine{Name: "chat", Role: pki.Core, dir: t.TempDir()}
	succeed(t, createKeys(m, ""))
	succeed(t, m.save())

	ca, err := pki.LoadCA(m.path(keysDir))
	succeed(t, err)
	certificate, err := ca.Issue(pki.Core, m.Name, nil, time.Hour)
	succeed(t, err)
	succeed(t, certificate.Write(m.certificateDir(pki.Core)))

	follower := newKeyFollower(m, tokenkey.Admin, slog.New(slog.DiscardHandler))
	cutOff := m
	cutOff.Peers = []string{stoppedMachine(t)}

	for _, step := range []tokenkey.Step{tokenkey.Add, tokenkey.Switch, tokenkey.Remove} {
		before, err := follower.Read()
		succeed(t, err)

		succeed(t, cutOff.save())
		if err := follower.Rotate(t.Context(), step, ""); err == nil || !strings.Contains(err.Error(), "only 1 of 2 core machines") {
			t.Errorf("%s on one of two machines: got %v, want a refusal", step, err)
		}

		after, err := follower.Read()
		succeed(t, err)
		if after.Version != before.Version {
			t.Errorf("%s on one of two machines: got version %d, want %d", step, after.Version, before.Version)
		}

		// The only machine of a cluster is its majority.
		succeed(t, m.save())
		succeed(t, follower.Rotate(t.Context(), step, ""))
	}
}
