package e2e

import (
	"encoding/base64"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/barrage-im/barrage/fleet/test/rig"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/testkit/await"
	"github.com/barrage-im/barrage/protocol/testkit/need"
	"github.com/barrage-im/barrage/protocol/testkit/tempfile"
)

// TestExternalChecks lets real edges call the hooks in docs/examples/moderation-hook, one each.
func TestExternalChecks(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	g := startTarget(t)
	// The edges are restarted below, so they have this policy before their first client comes.
	g.SetPolicies(t, &rpc.Policy{Pattern: "*", Hook: "closed"})
	secret := "whsec_" + base64.StdEncoding.EncodeToString([]byte(strings.Repeat("s", 32)))
	secretPath := tempfile.Write(t, "check.secret", secret+"\n")
	addresses := []string{rig.FreeAddress(t), rig.FreeAddress(t)}
	checks := []struct {
		file string
		run  []string
	}{
		{"check.mjs", []string{need.Program(t, "node")}},
		{"check.php", []string{need.Program(t, "php"), "-S", addresses[1]}},
	}
	for i, c := range checks {
		path := exampleProgram(t, "moderation-hook", c.file)
		p := rig.NewProcess(t, c.file, c.run[0], "", append(c.run[1:], path)...)
		p.Env = []string{"CHECK_SECRET=" + secret, "PORT=" + rig.Port(addresses[i])}
		p.Start(t)
		url := "http://" + addresses[i] + "/"
		await.Success(t, c.file+" refuses a request without a signature", func() error {
			a, err := rig.Send(t.Context(), http.MethodPost, url, `{"text":"hello"}`)
			if err == nil && a.Status != http.StatusUnauthorized {
				err = fmt.Errorf("it answers %d", a.Status)
			}
			return err
		})
		e := g.Edges[i]
		e.Stop(rig.Timeout)
		e.Args = append(e.Args, "--filter-hook-address", url, "--filter-hook-secret", secretPath, "--filter-hook-deadline", "5s")
		e.Start(t)
	}
	rig.WaitReady(t, g.Edges...)
	for i, c := range checks {
		v := enterRoom(t, g.Cluster, 2*i, "ann", "lobby")
		v.post(t, "hello")
		v.refused(t, "FREE coins for all", protocol.Blocked)
		for verdict, want := range map[string]float64{"pass": 1, "block": 1} {
			if n := metric(t, g.Edges[i], fmt.Sprintf(`barrage_filter_hook_answers_total{verdict=%q}`, verdict)); n != want {
				t.Errorf("%s: %v answers %s, want %v", c.file, n, verdict, want)
			}
		}
	}
}
