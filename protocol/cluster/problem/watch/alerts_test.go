package watch

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/barrage-im/barrage/protocol/cluster/experience"
	"github.com/barrage-im/barrage/protocol/cluster/problem"
	"github.com/barrage-im/barrage/protocol/testkit/need"
)

// alertMinutes is longer than any alert of these cases waits.
const alertMinutes = 40

type object = map[string]any

// Prometheus gets the readings of the rules' own cases, so an alert cannot drift away from its rule.
func TestAlertsAgreeWithRules(t *testing.T) {
	need.Tier(t, need.Slow)
	need.Program(t, "promtool")

	var tests []object
	for _, tc := range append(symptomCases(), ruleCases...) {
		tests = append(tests, alertTest(t, tc.firing, tc.kind))
		for _, readings := range tc.quiet {
			tests = append(tests, alertTest(t, readings))
		}
	}

	alerts, err := filepath.Abs("../../../../fleet/manifests/monitoring/alerts.yaml")
	if err != nil {
		t.Fatal(err)
	}
	text, err := json.Marshal(object{"rule_files": []string{alerts}, "tests": tests})
	if err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(t.TempDir(), "tests.yaml")
	if err := os.WriteFile(file, text, 0o600); err != nil {
		t.Fatal(err)
	}

	if output, err := exec.CommandContext(t.Context(), "promtool", "test", "rules", file).CombinedOutput(); err != nil {
		t.Errorf("%v\n%s", err, output)
	}
}

func symptomCases() (cases []ruleCase) {
	for _, symptom := range experience.Symptoms() {
		gauge := "edge_symptom symptom=" + string(symptom)
		kind := problem.OfSymptom(symptom, experience.Figures{}).GetKind()
		cases = append(cases, ruleCase{kind: problem.Kind(kind), firing: gauge + " is 1", quiet: []string{gauge + " is 0"}})
	}
	return cases
}

// alertTest returns a test for promtool in which exactly the alerts of some kinds fire.
func alertTest(t *testing.T, readings string, want ...problem.Kind) object {
	t.Helper()
	var input []object
	for text := range strings.SplitSeq(readings, ",") {
		input = append(input, parseReading(t, text).series())
	}

	samples := []object{}
	for _, kind := range want {
		samples = append(samples, object{"labels": fmt.Sprintf("{alertname=%q}", alertName(kind)), "value": 1})
	}

	// A failure prints the query, so its comment names the case.
	query := `group by (alertname) (ALERTS{alertstate="firing"}) # ` + readings
	check := object{"expr": query, "eval_time": fmt.Sprint(alertMinutes, "m"), "exp_samples": samples}
	return object{"interval": "1m", "input_series": input, "promql_expr_test": []object{check}}
}

// series returns the reading as promtool's input, with one value a minute.
func (r reading) series() object {
	perMinute := r.number * float64(time.Minute/problem.ReportEvery)
	name := r.name
	var first, step float64
	switch r.verb {
	case "adds":
		step = perMinute
	case "observes":
		name += "_sum"
		step = observations * perMinute
	default:
		first = r.number
	}

	for label, value := range r.labels { // there is at most one
		name += fmt.Sprintf("{%s=%q}", label, value)
	}
	return object{"series": name, "values": fmt.Sprintf("%f+%fx%d", first, step, alertMinutes)}
}

// alertName turns disk-slow into BarrageDiskSlow.
func alertName(kind problem.Kind) string {
	words := strings.Split("barrage-"+string(kind), "-")
	for i, word := range words {
		words[i] = strings.ToUpper(word[:1]) + word[1:]
	}
	return strings.Join(words, "")
}
