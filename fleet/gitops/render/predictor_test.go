package render

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/barrage-im/barrage/protocol/testkit/need"
)

// Edge b starts in minute 2, and is not scraped in minute 4.
func TestPrometheusSaysWhenAnEdgeIsMissing(t *testing.T) {
	need.Tier(t, need.Slow)
	need.Program(t, "promtool")
	cfg, _ := predictorOf(t, render(t, fleet(t, "core:\n", "predictor: {prometheus: 'http://prometheus:9090'}\ncore:\n")), "eu-1")
	series := func(name, pod, values string) object {
		return object{"series": fmt.Sprintf(`%s{namespace="barrage",pod="edge-%s"}`, name, pod), "values": values}
	}
	var wanted list
	for minute, complete := range []int{1, 1, 1, 1, 0, 1} {
		wanted = append(wanted, object{"expr": cfg.Demand.Complete, "eval_time": fmt.Sprint(minute, "m"), "exp_samples": list{object{"labels": "{}", "value": complete}}})
	}
	file := filepath.Join(t.TempDir(), "test.yaml")
	err := os.WriteFile(file, text(object{"tests": list{object{"interval": "1m", "promql_expr_test": wanted, "input_series": list{
		series("up", "a", "1 1 1 1 1 1"), series("barrage_edge_connections", "a", "9 9 9 9 9 9"),
		series("up", "b", "_ 0 1 1 0 1"), series("barrage_edge_connections", "b", "_ _ 5 5 stale 5"),
	}}}}), 0o600)
	if err != nil {
		t.Fatal(err)
	}
	if out, err := exec.CommandContext(t.Context(), "promtool", "test", "rules", file).CombinedOutput(); err != nil {
		t.Errorf("%v: %s", err, out)
	}
}
