package edgenode

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"testing"
	"time"

	"github.com/barrage-im/barrage/protocol/testkit/kotlin"
	"github.com/barrage-im/barrage/protocol/testkit/need"
)

func TestLongDartLearnsNATTimeout(t *testing.T) {
	need.Tier(t, need.Long)
	t.Parallel()
	checkLearnsNATTimeout(t, []string{need.Program(t, "dart"), "../protocol/dart/test/drivers/idle.dart"})
}

func TestLongKotlinLearnsNATTimeout(t *testing.T) {
	need.Tier(t, need.Long)
	t.Parallel()
	checkLearnsNATTimeout(t, kotlin.Driver(t, "Idle"))
}

// The driver's interval must rise from the floor to just below the NAT's timeout, and then stay there on one connection.
func checkLearnsNATTimeout(t *testing.T, driver []string) {
	const floor, natTimeout = 2 * time.Second, 8 * time.Second
	n := newNAT(t, "silent", natTimeout)
	e, token := edgeBehind(t, n, func(c *Config) {
		c.Listen = Listen{HTTP: natServer + ":0"}
		c.Adaptive.Floor, c.Adaptive.Cap = floor, time.Minute
	})
	ctx, cancel := context.WithTimeout(t.Context(), 4*time.Minute)
	defer cancel()
	args := slices.Concat([]string{"netns", "exec", n.client}, driver, []string{endpoints(e, "ws")[0], token})
	cmd := exec.CommandContext(ctx, "ip", args...)
	cmd.Stderr = os.Stderr
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = cmd.Wait() })

	var now, before struct{ intervalMS, connections int64 }
	for began, since := time.Now(), time.Now(); time.Since(since) < 3*natTimeout; before = now {
		if _, err := fmt.Fscanln(out, &now.intervalMS, &now.connections); err != nil {
			t.Fatalf("the client has not learnt the timeout of %v: %v", natTimeout, err)
		}
		if now != before {
			t.Logf("after %v: %+v", time.Since(began).Round(time.Second), now)
		}
		interval := time.Duration(now.intervalMS) * time.Millisecond
		if interval < natTimeout*2/3 || interval >= natTimeout || now.connections != before.connections {
			since = time.Now()
		}
	}
}
