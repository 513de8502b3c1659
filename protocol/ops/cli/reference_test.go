package cli_test

import (
	"strings"
	"testing"
)

func TestReferenceDescribesSharedFlagsOnce(t *testing.T) {
	page := tree().Reference("configuration.md")
	if n := strings.Count(page, "address of the kitchen"); n != 1 {
		t.Errorf("--server is described %d times, want once", n)
	}
	_, slice, _ := strings.Cut(page, "### barrage kitchen slice\n")
	slice, _, _ = strings.Cut(slice, "### ")
	const want = "|---|---|\n| `--server`, `--api`, `--token-file` | as in [barrage kitchen cook](#barrage-kitchen-cook) |\n\n"
	if !strings.HasSuffix(slice, want) {
		t.Errorf("got:\n%s\nwant the table:\n%s", slice, want)
	}
}
