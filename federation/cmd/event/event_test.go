package event

import (
	"io"
	"strings"
	"testing"
)

func TestSetRejectsAmbiguousSize(t *testing.T) {
	args := []string{"set", "a", "--size", "72.000"}
	if err := Command().RunWithInput(t.Context(), args, strings.NewReader(""), io.Discard, io.Discard); err == nil || !strings.Contains(err.Error(), "write 72000") {
		t.Error(err)
	}
}
