package e2e

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/barrage-im/barrage/fleet/render"
	"github.com/barrage-im/barrage/fleet/spec"
)

// Operators upgrade the command before the image, so the last release must accept what is rendered
// from its descriptions.
func TestUpgradeOfTheFleetCommandAlone(t *testing.T) {
	old := releases[len(releases)-1].program(t)
	text, err := os.ReadFile("../../spec/testdata/fleet.yaml")
	if err != nil {
		t.Fatal(err)
	}
	for _, keys := range []string{"edge:", "federation: {webhooks: public}\npredictor: {autoscaler: keda, prometheus: 'http://prometheus:9090'}\nedge:\n  tls: false"} {
		f, err := spec.Parse("fleet.yaml", []byte(strings.Replace(string(text), "edge:", keys, 1)))
		if err != nil {
			t.Fatal(err)
		}
		for _, s := range render.AllSettings(f) {
			file := filepath.Join(t.TempDir(), "config.yaml")
			if err := os.WriteFile(file, s.File, 0o600); err != nil {
				t.Fatal(err)
			}
			check := exec.CommandContext(t.Context(), old, "config", "check", "--for", strings.Replace(s.Part, "edge", "edge-node", 1), "-f", file)
			check.Env = []string{"BARRAGE_NODE=core-0"}
			if out, err := check.CombinedOutput(); err != nil {
				t.Errorf("%s: %v: %s", s.Part, err, out)
			}
		}
	}
}
