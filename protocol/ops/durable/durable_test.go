package durable_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/barrage-im/barrage/protocol/ops/durable"
)

func TestWriteReplacesAFileOrLeavesIt(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "state")
	for _, parts := range [][][]byte{{[]byte("a long first content")}, {[]byte("sec"), []byte("ond")}, {}} {
		if err := durable.Write(path, 0o600, parts...); err != nil {
			t.Fatal(err)
		}
		want := ""
		for _, p := range parts {
			want += string(p)
		}
		if b, err := os.ReadFile(path); err != nil || string(b) != want {
			t.Errorf("the file has %q, %v; want %q", b, err, want)
		}
	}
	// A directory cannot be replaced by a file, so the last step fails.
	taken := filepath.Join(dir, "taken")
	if err := os.MkdirAll(filepath.Join(taken, "inside"), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := durable.Write(taken, 0o600, []byte("x")); err == nil {
		t.Error("a directory was replaced by a file")
	}
	if left, err := filepath.Glob(filepath.Join(dir, "*"+durable.Suffix+"*")); err != nil || len(left) > 0 {
		t.Errorf("left behind: %v, %v", left, err)
	}
}
