package serve

import (
	"context"
	"fmt"
	"path/filepath"
	"testing"

	"github.com/barrage-im/barrage/fleet/test/rig"
	"github.com/barrage-im/barrage/protocol/client"
	"github.com/barrage-im/barrage/protocol/testkit/need"
)

func TestStatusNoticesALockoutAfterARestart(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	machine := newHost(t, "a").start()
	for i := range 6 {
		token := machine.run("token", "sign", "--user", fmt.Sprint("viewer", i), "--room", "*=member")
		viewer := client.Config{
			Endpoints: []string{"ws://" + machine.http + "/v1/ws"},
			Token:     func(context.Context) (string, error) { return token, nil },
		}
		connection, err := client.Dial(t.Context(), viewer)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = connection.Close() })
	}
	machine.prints(`"users": 6`, "status", "--check", "-o", "json")

	// The viewers reconnect by themselves.
	machine.Stop(rig.Timeout)
	machine.start("--auth-keys", "EdDSA:"+filepath.Join(machine.dir, "keys", "tokens.pub"), "--auth-audience", "typo")

	machine.prints("users are locked out: 6 of the 6 who tried have not succeeded (reason: token audience)", "status")
	if output, err := machine.try("status", "--check"); err == nil {
		t.Errorf("status --check succeeded during a lockout:\n%s", output)
	}
}
