package core

import (
	"log/slog"
	"testing"
)

// With bootstrap_node, all nodes can use the same configuration: the named node creates the cluster, and all others
// wait for it.
func TestOnlyTheBootstrapNodeCreatesTheCluster(t *testing.T) {
	t.Parallel()
	for name, first := range map[string]bool{"c1": true, "c2": false} {
		cfg := Default()
		cfg.Node, cfg.BootstrapNode, cfg.Data = name, "c1", t.TempDir()
		m, err := identify(t.Context(), cfg, Options{Log: slog.New(slog.DiscardHandler)})
		if first != (err == nil && m.Bootstrap) {
			t.Errorf("%s: %+v, %v", name, m, err)
		}
	}
}
