package cmd

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/barrage-im/barrage/fleet/gitops/rollout/gittest"
)

func run(t *testing.T, args ...string) (string, error) {
	t.Helper()
	var out bytes.Buffer
	err := Command().Run(t.Context(), args, io.MultiWriter(&out, t.Output()), t.Output())
	return out.String(), err
}

func must(t *testing.T, args ...string) string {
	t.Helper()
	out, err := run(t, args...)
	if err != nil {
		t.Fatalf("%v: %v", args, err)
	}
	return out
}

// A new fleet file is rendered into an empty directory, then changed and rendered
// again.
func TestRepositoryIsWritten(t *testing.T) {
	if testing.Short() {
		t.Skip("SKIPPED with -short: takes seconds")
	}
	dir := t.TempDir()
	desc := filepath.Join(dir, "fleet.yaml")
	save := func(text string) { gittest.Write(t, dir, "fleet.yaml", text) }
	text := must(t, "init", "--name", "party")
	save(text)
	if _, err := run(t, "validate", desc); err == nil || !strings.Contains(err.Error(), "edge.keys[0].pem: want a public key") || strings.Contains(err.Error(), "\n") {
		t.Errorf("with the key that has to be replaced, and nothing else: %v", err)
	}
	text = strings.Replace(text, "replace this by tokens.pub.pem", "MCowBQYDK2VwAyEAGb9ECWmEzf6FQbrBZ9w7lshQhqowtrbLDFw4rXAxZuE=", 1)
	save(text)
	if out := must(t, "validate", desc); !strings.Contains(out, "fleet party is valid: 3 regions, 3 clusters, 3 core nodes (3 vote), up to 60 edges, 3 waves") {
		t.Error(out)
	}
	if out := must(t, "diff", desc, "--out", dir); !strings.Contains(out, "+++ b/clusters/eu/eu-1/barrage.yaml") || strings.Contains(out, "0 files new") {
		t.Error(out)
	}
	if _, err := os.Stat(filepath.Join(dir, "clusters")); err == nil {
		t.Error("diff wrote something")
	}
	if out := must(t, "render", desc, "--out", dir); !strings.Contains(out, "0 changed, 0 removed") {
		t.Error(out)
	}
	if out := must(t, "diff", desc, "--out", dir); out != "0 files new, 0 changed, 0 not rendered any more\n" {
		t.Error(out)
	}
	save(strings.Replace(text, "max: 20", "max: 21", 1))
	if out := must(t, "diff", desc, "--out", dir); !strings.Contains(out, "-  maxReplicas: 20\n+  maxReplicas: 21\n") || !strings.Contains(out, "0 files new, 1 changed") {
		t.Error(out)
	}
	must(t, "render", desc, "--out", dir)

	// Another team's files stay, even with --prune. Nobody is advised to delete a file that was not rendered.
	theirs := gittest.Write(t, dir, "clusters/production/flux-system/gotk-sync.yaml", "a: b\n")
	must(t, "render", desc, "--out", dir)
	mine := gittest.Write(t, dir, "clusters/eu/eu-1/mine.yaml", "a: b\n")
	if _, err := run(t, "render", desc, "--out", dir); err == nil || !strings.Contains(err.Error(), "clusters/eu/eu-1/mine.yaml") || strings.Contains(err.Error(), "--prune") {
		t.Error(err)
	}
	if out := must(t, "render", desc, "--out", dir, "--prune"); !strings.Contains(out, "1 removed") {
		t.Error(out)
	}
	if _, err := os.Stat(mine); err == nil {
		t.Error("--prune did not remove the file")
	}
	wantEqual(t, "the other team's file", contentOf(t, theirs), "a: b\n")

	save(strings.Replace(text, "mode: forecast-only", "mode: off", 1))
	_, err := run(t, "render", desc, "--out", dir)
	wantError(t, err, "predictor/kustomization.yaml", "--prune")

	occupied := t.TempDir()
	gittest.Write(t, occupied, "clusters/eu/eu-1/flux-system/gotk-sync.yaml", "a: b\n")
	_, err = run(t, "render", desc, "--out", occupied)
	wantError(t, err, "did not write", "repository of its own")

	save(strings.Replace(text, "# existing: true", "existing: true", 1))
	var stderr bytes.Buffer
	if err := Command().Run(t.Context(), []string{"diff", desc, "--out", dir}, io.Discard, &stderr); err != nil || !strings.Contains(stderr.String(), "flux.existing has changed for clusters/eu/eu-1") {
		t.Error(err, stderr.String())
	}
}

func TestInvalidArguments(t *testing.T) {
	dir := t.TempDir()
	bad := gittest.Write(t, dir, "bad.yaml", "nam: x\n")
	for _, c := range []struct {
		args     []string
		wantText string
	}{
		{[]string{"rendr"}, "did you mean render?"},
		{[]string{"validate"}, "FILE is missing"},
		{[]string{"validate", filepath.Join(dir, "none.yaml")}, "barrage fleet init"},
		{[]string{"validate", bad}, "bad.yaml:1: nam: unknown key; did you mean name?"},
		{[]string{"render", bad}, "bad.yaml:1"},
		{[]string{"init", "x"}, "unexpected argument"},
	} {
		_, err := run(t, c.args...)
		var coded interface{ ExitCode() int }
		if err == nil || !strings.Contains(err.Error(), c.wantText) || !errors.As(err, &coded) || coded.ExitCode() != 2 {
			t.Errorf("%v: %v", c.args, err)
		}
	}
}

func TestLocalCommandsPrintJSON(t *testing.T) {
	fleetFile, err := os.ReadFile("../gitops/spec/testdata/fleet.yaml")
	t.Chdir(t.TempDir())
	if err := errors.Join(err, os.WriteFile("fleet.yaml", fleetFile, 0o600)); err != nil {
		t.Fatal(err)
	}
	for _, c := range [][2]string{{"init", "description"}, {"validate fleet.yaml", "voters"}, {"diff fleet.yaml", "new"}, {"render fleet.yaml", "new"}} {
		out, err := run(t, append(strings.Fields(c[0]), "-o", "json")...)
		var got map[string]any
		if err := errors.Join(err, json.Unmarshal([]byte(out), &got)); err != nil || got[c[1]] == nil {
			t.Errorf("%s: %v: %s", c[0], err, out)
		}
	}
}
