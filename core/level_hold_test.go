package core

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestFileHoldsLevel(t *testing.T) {
	dir := t.TempDir()
	file := filepath.Join(dir, "hold")
	if err := os.WriteFile(file, []byte("  a rollout \xff\n"+strings.Repeat("x", 1000)), 0o600); err != nil {
		t.Fatal(err)
	}
	if why := levelHoldReason(file); !strings.HasPrefix(why, "a rollout \nx") || len(why) > maxLevelHoldBytes {
		t.Errorf("%q", why)
	}
	for name, held := range map[string]bool{"": false, filepath.Join(dir, "none"): false, dir: true} { // a directory cannot be read as a file
		if why := levelHoldReason(name); (why != "") != held {
			t.Errorf("%q says %q", name, why)
		}
	}
}
