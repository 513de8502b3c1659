package e2e

import (
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/barrage-im/barrage/fleet/test/rig"
	"github.com/barrage-im/barrage/protocol/testkit/need"
	"github.com/barrage-im/barrage/protocol/testkit/tempfile"
)

func TestBenchSignsForAnIssuerAndAnAudience(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	run := func(args ...string) {
		t.Helper()
		if out, err := exec.CommandContext(t.Context(), rig.Binary(t), args...).CombinedOutput(); err != nil {
			t.Fatalf("%v: %v\n%s", args, err, out)
		}
	}
	key := filepath.Join(t.TempDir(), "login")
	run("token", "new-key", "--out", key+".pem")
	c, _ := twoRegions(t, "--config", tempfile.Write(t, "edge.yaml", `auth: {issuers: [{issuer: login, audience: [chat], keys: ["EdDSA:`+key+`.pub.pem"]}]}`))
	rig.Launch(t, c.Edges[0])
	run("bench", "soak", "--server", c.Endpoints[0], "--duration=1s", "--token-key", key+".pem", "--token-issuer=login", "--token-audience=chat")
}
