package serve

import (
	"context"
	"log/slog"
	"slices"
	"testing"
)

func TestBackEndsAreSavedAtStop(t *testing.T) {
	m := machine{dir: t.TempDir()}
	want := []string{"192.0.2.1", "2001:db8::/64"}
	stopped, cancel := context.WithCancel(t.Context())
	cancel()

	m.saveBackEnds(stopped, func() []string { return want }, slog.New(slog.DiscardHandler))

	if got := m.backEnds(); !slices.Equal(got, want) {
		t.Errorf("the next start reads %v, want %v", got, want)
	}
}
