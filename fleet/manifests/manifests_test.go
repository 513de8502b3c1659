package manifests

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"sigs.k8s.io/yaml"

	"github.com/barrage-im/barrage/protocol/testkit/need"
)

// promtool is in Debian's package prometheus.
func promtool(t *testing.T, args ...string) {
	t.Helper()
	if testing.Short() {
		t.Skip("SKIPPED with -short: runs promtool")
	}
	need.Program(t, "promtool")
	if out, err := exec.CommandContext(t.Context(), "promtool", args...).CombinedOutput(); err != nil {
		t.Errorf("promtool %s: %v\n%s", strings.Join(args, " "), err, out)
	}
}

func TestAlertsFireWhenTheyShould(t *testing.T) {
	need.Tier(t, need.Slow)
	promtool(t, "check", "rules", "monitoring/alerts.yaml")
	promtool(t, "test", "rules", "monitoring/alerts_test.yaml", "monitoring/alerts_day_test.yaml")
}

var metric = regexp.MustCompile(`\b(barrage|kube)_[a-z0-9_]+`)

// recorded matches the series that rules record, which no process exports.
var recorded = regexp.MustCompile(`\w+:\w+`)

// Each test of the alerts lists the alerts that fire. Every alert must fire in one of
// them. The first test is a busy day without alerts, and must have data for every
// metric that an alert uses.
func TestAlertsAreTestedBothWays(t *testing.T) {
	text, err := os.ReadFile("monitoring/alerts_test.yaml")
	if err != nil {
		t.Fatal(err)
	}
	day, err := os.ReadFile("monitoring/alerts_day_test.yaml")
	if err != nil {
		t.Fatal(err)
	}
	busy, others, found := strings.Cut(string(text)+string(day), "\n\n  - name: ")
	if !found || strings.Count(busy, "exp_samples: []") < 3 || strings.Contains(busy, "alertname=") {
		t.Fatal("the first test is not the day without alerts")
	}
	var rules struct {
		Groups []struct {
			Rules []struct{ Alert, Expr string }
		}
	}
	if err := yaml.Unmarshal(Alerts, &rules); err != nil {
		t.Fatal(err)
	}
	for _, r := range rules.Groups[0].Rules {
		if r.Alert != "" && !strings.Contains(others, `alertname="`+r.Alert+`"`) {
			t.Errorf("%s fires in no test", r.Alert)
		}
		for _, name := range metric.FindAllString(recorded.ReplaceAllString(r.Expr, ""), -1) {
			if !strings.Contains(busy, "'"+name+"{") {
				t.Errorf("%s uses %s, which has no data in the first test", r.Alert, name)
			}
		}
	}
	if len(rules.Groups[0].Rules) < 10 {
		t.Errorf("%d alerts were read", len(rules.Groups[0].Rules))
	}
}

// Prometheus must accept every query of a dashboard. promtool only checks rules, so
// each query is checked as a rule.
func TestDashboardQueriesAreValid(t *testing.T) {
	need.Tier(t, need.Slow)
	files, err := filepath.Glob("monitoring/dashboards/*.json")
	if err != nil || len(files) != 3 {
		t.Fatal(files, err)
	}
	variables := strings.NewReplacer("$__rate_interval", "5m", "$region", ".*")
	var rules []any
	for _, file := range files {
		b, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		var dashboard struct {
			UID    string
			Panels []struct {
				ID      int
				Title   string
				Targets []struct{ Expr string }
			}
		}
		if err := json.Unmarshal(b, &dashboard); err != nil {
			t.Fatalf("%s: %v", file, err)
		}
		for i, p := range dashboard.Panels {
			if p.ID != i+1 || p.Title == "" || len(p.Targets) == 0 {
				t.Errorf("%s: panel %d is %+v", file, i+1, p)
			}
			for j, target := range p.Targets {
				rules = append(rules, map[string]any{
					"record": strings.ReplaceAll(dashboard.UID, "-", "_") + ":panel", "expr": variables.Replace(target.Expr),
					"labels": map[string]any{"panel": p.Title, "query": string(rune('A' + j))},
				})
			}
		}
	}
	b, err := yaml.Marshal(map[string]any{"groups": []any{map[string]any{"name": "dashboards", "rules": rules}}})
	if err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(t.TempDir(), "rules.yaml")
	if err := os.WriteFile(file, b, 0o600); err != nil {
		t.Fatal(err)
	}
	promtool(t, "check", "rules", file)
}
