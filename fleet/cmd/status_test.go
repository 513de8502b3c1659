package cmd

import (
	"context"
	"encoding/json"
	"errors"
	"strings"
	"testing"

	"github.com/barrage-im/barrage/fleet/gitops/rollout/gittest"
	"github.com/barrage-im/barrage/protocol/testkit/need"
)

// Clusters that cannot be reached are unknown, not healthy, and the command fails.
func TestUnreachableIsUnknown(t *testing.T) {
	// eu-1 refuses connections; us-1 and ap-1 have no context.
	kubeconfig := `{"apiVersion":"v1","kind":"Config","clusters":[{"name":"eu-1","cluster":{"server":"http://127.0.0.1:1"}}],"contexts":[{"name":"eu-1","context":{"cluster":"eu-1"}}]}`
	config := gittest.Write(t, t.TempDir(), "kubeconfig", kubeconfig)
	out, err := run(t, "status", example, "--kubeconfig", config)
	if err == nil || err.Error() != "3 of 3 clusters are unknown" {
		t.Error(err)
	}
	for _, want := range []string{"eu-1", "the API server does not answer", `context us-1 of the kubeconfig`} {
		if !strings.Contains(out, want) {
			t.Errorf("without %s:\n%s", want, out)
		}
	}
	if _, err := run(t, "status", example, "--kubeconfig", config, "--wait", "10ms"); err == nil || err.Error() != "3 of 3 clusters are unknown" {
		t.Errorf("after a wait: %v", err)
	}
	out, _ = run(t, "status", example, "--kubeconfig", config, "-o", "json")
	var rows []struct {
		Cluster string
		Known   bool
		Why     string
	}
	if err := json.Unmarshal([]byte(out), &rows); err != nil || len(rows) != 3 || rows[0].Known || rows[0].Why == "" {
		t.Errorf("%v %+v", err, rows)
	}
}

// Through a copied entry, three contexts lead to one cluster. It is the right one for
// one of them.
func TestAnotherClusterIsUnknown(t *testing.T) {
	need.Tier(t, need.Slow)
	w := newWorld(t)
	wrong := strings.NewReplacer("/us-1", "/eu-1", "/ap-1", "/eu-1").Replace(contentOf(t, w.kubeconfig))
	w.kubeconfig = gittest.Write(t, t.TempDir(), "wrong", wrong)
	out, err := run(t, "status", w.desc, "--kubeconfig", w.kubeconfig)
	if err == nil || err.Error() != "2 of 3 clusters are unknown" || !strings.Contains(out, "this is another cluster: Flux applies clusters/eu/eu-1 there, not clusters/us/us-1") {
		t.Errorf("%v\n%s", err, out)
	}
	w.edit(next, "1.5.0")
	if err := w.rollUntil("us-1 is unknown: this is another cluster"); !errors.Is(err, context.Canceled) || w.runs("us-1") != good {
		t.Errorf("a rollout moved a cluster that is unknown: %v", err)
	}
}
