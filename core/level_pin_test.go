package core

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestFilePinsLevel(t *testing.T) {
	dir := t.TempDir()
	file := filepath.Join(dir, "pin")
	if err := os.WriteFile(file, []byte("  a rollout \xff\n"+strings.Repeat("x", 1000)), 0o600); err != nil {
		t.Fatal(err)
	}
	if why := levelPinReason(file); !strings.HasPrefix(why, "a rollout \nx") || len(why) > maxLevelPinBytes {
		t.Errorf("%q", why)
	}
	for name, pinned := range map[string]bool{"": false, filepath.Join(dir, "none"): false, dir: true} { // a directory cannot be read as a file
		if why := levelPinReason(name); (why != "") != pinned {
			t.Errorf("%q says %q", name, why)
		}
	}
}
