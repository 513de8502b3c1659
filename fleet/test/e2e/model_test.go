package e2e

import (
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"

	"github.com/barrage-im/barrage/fleet/test/rig"
	"github.com/barrage-im/barrage/protocol/ops/proc"
	"github.com/barrage-im/barrage/protocol/testkit/need"
)

// TestPagesAgreeWithTheModel runs a few of the sequences that web/model draws; make test-model runs
// more. The script starts its own dev server, and bounds each of its waits.
func TestPagesAgreeWithTheModel(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	cmd := exec.CommandContext(t.Context(), need.Program(t, "node"), "--no-warnings", "model/main.mjs")
	cmd.Dir = webDir
	// Without seeds, the script takes its own few.
	cmd.Env = append(os.Environ(), "BARRAGE="+rig.Binary(t), "BARRAGE_SEEDS=")
	cmd.SysProcAttr = proc.Child(syscall.SIGTERM)
	out, err := cmd.CombinedOutput()
	t.Logf("%s", out)
	if err != nil {
		t.Fatalf("model/main.mjs: %v", err)
	}
	if !strings.Contains(string(out), " passed, 0 failed") {
		t.Fatal("it did not say how many sequences it passed")
	}
}
