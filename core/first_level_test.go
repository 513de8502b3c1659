package core_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/barrage-im/barrage/protocol/rpc"
)

func TestNewClusterIsReadyAtItsFirstLevelUnlessThatIsPinned(t *testing.T) {
	t.Parallel()
	for reason, want := range map[string]uint32{"": rpc.Level, "a rollout": 1} {
		c := startCluster(t, 0)
		c.pinFile = filepath.Join(t.TempDir(), "pin")
		if err := os.WriteFile(c.pinFile, []byte(reason), 0o600); err != nil {
			t.Fatal(err)
		}
		c.add()
		if got := c.nodes[0].Shard(1).Level(); got != want {
			t.Errorf("pin %q: ready at level %d, want %d", reason, got, want)
		}
	}
}
