//go:build linux

package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// These tests check the fleet files of late sections in seconds, without clusters.

var someDigest = "sha256:" + strings.Repeat("ab", 32)

// withKeys returns an operator without clusters, who has a key for tokens in ../keys.
func withKeys(t *testing.T) *fleet {
	t.Helper()
	if os.Getenv("BARRAGE_LAB") == "" {
		t.Skip("needs bin/barrage and BARRAGE_LAB=1")
	}
	root, err := filepath.Abs("../../..")
	if err != nil {
		t.Fatal(err)
	}
	f := withoutLab(t)
	f.root, f.commands, f.env = root, readTutorial(t, fleetGuide), []string{"PATH=" + root + "/bin:" + os.Getenv("PATH")}
	f.sh("mkdir keys live && barrage token new-key --out keys/tokens.pem && cd live")
	return f
}

func TestRenderedPredictorMayReachPrometheus(t *testing.T) {
	f := withKeys(t)
	f.sh(f.command("barrage fleet init") + " && mkdir fleet && mv fleet.yaml fleet")

	// Bootstrap would add the key.
	tokenKey := fmt.Sprintf("edge: {keys: [{algorithm: EdDSA, pem: %q}]}", f.text(filepath.Join(f.where(), "../keys/tokens.pub.pem")))
	f.changes = []string{f.printed("2. Describe it"), version("1.0.0", someDigest), small, tokenKey, f.printed("Predictive scaling"), secondFleetFile}
	f.edit(filepath.Join(f.where(), "fleet/fleet.yaml"))
	config, policy := f.renderPredictor()
	_, port, _ := strings.Cut(prometheusAddress, ":")
	if !strings.Contains(config, prometheusAddress) || !strings.Contains(policy, "port: "+port+"\n") {
		t.Errorf("want %s in the configuration, and its port in the policy:\n%s\n%s", prometheusAddress, config, policy)
	}
}

func TestRenderedReleaseServesExternalMetrics(t *testing.T) {
	f := withKeys(t)
	f.released = buildRelease(t, filepath.Join(f.root, "bin"), lastRelease)
	f.describeRelease("https://git.example.com/released.git", someDigest)
	for _, program := range []string{f.released, "barrage"} {
		dir := t.TempDir()
		f.sh(program + " fleet render fleet/fleet.yaml --out " + dir)
		f.sh("grep -r 'kind: APIService' " + dir + "/clusters/eu/eu-1/predictor")
	}
}
