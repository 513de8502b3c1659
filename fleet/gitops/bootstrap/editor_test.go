package bootstrap

import (
	"os"
	"strings"
	"testing"

	"sigs.k8s.io/yaml"
)

func TestCompleteUnderstandsEveryLayout(t *testing.T) {
	example, err := os.ReadFile("../spec/testdata/fleet.yaml")
	if err != nil {
		t.Fatal(err)
	}
	block := string(example)
	asJSON, err := yaml.YAMLToJSON(example)
	if err != nil {
		t.Fatal(err)
	}
	const git = "git:\n  url: https://git.example.com/live/fleet.git\n  signers: fleet-signers\n"

	for layout, text := range map[string]string{
		"block":          block,
		"no last break":  strings.TrimSpace(block),
		"Windows":        strings.ReplaceAll(block, "\n", "\r\n"),
		"JSON":           string(asJSON),
		"braces":         strings.Replace(block, git, "git: {url: 'https://git.example.com/f.git'} # ours\ncontroller: {}\n", 1),
		"wide, comments": strings.Replace(block, git, "git: # ours\n    author:\n# who\n        name: a\n        email: a@b\n    url: https://git.example.com/f.git\ncontroller:\n", 1),
	} {
		keys := &keyFolder{files: entries{}}
		file := &fleetFile{name: "fleet.yaml", original: []byte(text)}
		if err := file.complete(keys, usualBranch, true); err != nil {
			t.Errorf("%s: %v", layout, err)
			continue
		}

		if f := file.fleet; f.Git.Branch != "rendered" || f.Controller.Cluster != "eu-1" || !keys.signsFor(canaryKey, f.Controller.CanaryKeys) {
			t.Errorf("%s: got %+v and %+v", layout, f.Git, f.Controller)
		}
		if got, want := strings.Count(string(file.text), "#"), strings.Count(text, "#"); got != want {
			t.Errorf("%s: %d comments are left, want %d", layout, got, want)
		}

		again := &fleetFile{name: "fleet.yaml", original: file.text}
		if err := again.complete(keys, usualBranch, true); err != nil || len(again.addedKeys) > 0 {
			t.Errorf("%s: the second time: got the error %v and the keys %q, want none", layout, err, again.addedKeys)
		}
	}
}
