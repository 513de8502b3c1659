package datadir

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func addData(t *testing.T, dir string) {
	t.Helper()
	if err := os.MkdirAll(filepath.Join(dir, "shard-1"), 0o700); err != nil {
		t.Fatal(err)
	}
}

func TestRestoreDoesNotMixWithDataThatAppearsMeanwhile(t *testing.T) {
	dir := t.TempDir()
	restore, err := BeginRestore(dir)
	if err != nil {
		t.Fatal(err)
	}
	defer restore.Close()
	addData(t, restore.New)
	addData(t, dir)

	if err := restore.Finish(); err == nil || !strings.Contains(err.Error(), "never overwritten") {
		t.Errorf("got %v, want a refusal", err)
	}
}

func TestRestoreWaitsForAnInterruptedSetAside(t *testing.T) {
	dir := t.TempDir()
	addData(t, filepath.Join(dir, settingAside))

	if _, err := BeginRestore(dir); err == nil || !strings.Contains(err.Error(), "has not finished") {
		t.Errorf("got %v, want a refusal", err)
	}
}

func TestRestoreKeepsWhatAnInterruptedOneHasMoved(t *testing.T) {
	dir := t.TempDir()
	addData(t, filepath.Join(dir, restoring))
	addData(t, dir)

	restore, err := BeginRestore(dir)
	if err != nil {
		t.Fatal(err)
	}
	defer restore.Close()

	if !exists(filepath.Join(dir, asidePrefix+"interrupted", "shard-1")) {
		t.Error("the data was not set aside")
	}
}
