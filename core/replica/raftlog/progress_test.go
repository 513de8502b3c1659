package raftlog

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestDamagedProgressMakesTheLogSuspect(t *testing.T) {
	file := filepath.Join(t.TempDir(), ProgressFile)
	if err := os.WriteFile(file, []byte("damaged"), 0o600); err != nil {
		t.Fatal(err)
	}

	p, suspicion, err := openProgress(file)
	if err != nil {
		t.Fatal(err)
	}
	defer p.f.Close()

	if !strings.Contains(suspicion, "cannot be read") {
		t.Errorf("the suspicion is %q, want an unreadable file", suspicion)
	}
}
