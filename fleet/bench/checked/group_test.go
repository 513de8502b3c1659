package checked

import (
	"strings"
	"testing"
)

func TestJoinReportsOneErrorForAllMembers(t *testing.T) {
	// Without an endpoint, no client can connect.
	err := NewGroup(Options{}).Join(t.Context(), MemberConfig{Name: "ann"}, MemberConfig{Name: "bob"}, MemberConfig{Name: "eve"})
	if err == nil {
		t.Fatal("got no error")
	}

	const want = "3 of 3 clients could not join; the first is ann: "
	if got := err.Error(); !strings.HasPrefix(got, want) || strings.Contains(got, "\n") {
		t.Errorf("got %q, want one line that starts with %q", got, want)
	}
}
