package cmd

import (
	"os"
	"strings"
	"testing"
)

func TestRestoreRefusesBadFlags(t *testing.T) {
	const file = "../gitops/spec/testdata/fleet.yaml "
	for line, want := range map[string]string{
		"":                                    "name either",
		file + "--release b":                  "name either",
		file + "--namespace b":                "are for --release",
		file + "--without mars-1":             "no such cluster",
		file + "--list --yes":                 "restores nothing",
		file + "--dry-run --survivor c1":      "when core is stopped",
		file + "--from https://b.invalid/a?s": "/a is not a file",
		file + "--identity nothing.txt":       "--identity",
		file + "--identity AGE-SECRET-KEY-1":  "not the key itself",
		file:                                  "--without eu-1",
	} {
		if _, err := run(t, strings.Fields("restore --kubeconfig "+os.DevNull+" "+line)...); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v; want %q", line, err, want)
		}
	}
}
