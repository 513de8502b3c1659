package trace

import (
	"strings"
	"testing"
)

func TestRepeatedNameIsReported(t *testing.T) {
	var s settings

	values := s.keyValues("HEADERS", "key=secret1,key=secret2")

	if values["key"] != "secret2" {
		t.Errorf("got %q, want the last value", values)
	}
	if got := strings.Join(s.problems, "\n"); !strings.Contains(got, `"key" has different values`) || strings.Contains(got, "secret") {
		t.Errorf("got %q, want a problem that names the key, but no value", got)
	}
}
