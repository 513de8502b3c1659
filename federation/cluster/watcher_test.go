package cluster

import (
	"log/slog"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/testutil"
)

func TestPollCountersStartAtZero(t *testing.T) {
	w := NewWatcher(&Nodes{}, func(error) {}, slog.New(slog.DiscardHandler), prometheus.NewRegistry())
	if n := testutil.CollectAndCount(w.polls); n != 2 {
		t.Errorf("%d series, want 2", n)
	}
}
