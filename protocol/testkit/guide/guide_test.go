package guide

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func TestReadReturnsOnlyFencedBlocks(t *testing.T) {
	page := strings.Join([]string{
		"# Start",
		"Do not run `barrage room delete`, because",
		"barrage would delete the room.",
		"```",
		"# a comment",
		"```",
		"### Configure",
		"1. Write this file:",
		"   ```yaml serve.yaml",
		"   backup:",
		"     to: backups",
		"   ```",
	}, "\n")
	path := filepath.Join(t.TempDir(), "page.md")
	if err := os.WriteFile(path, []byte(page), 0o600); err != nil {
		t.Fatal(err)
	}

	got := Read(t, path)

	want := Blocks{
		{Heading: "Start", Code: "# a comment\n"},
		{Heading: "Configure", Language: "yaml", Name: "serve.yaml", Code: "backup:\n  to: backups\n"},
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
