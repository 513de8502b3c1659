package main

import (
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/barrage-im/barrage/protocol/testkit/need"
)

func TestPackedChartObjectsAndVersion(t *testing.T) {
	need.Tier(t, need.Slow)
	helm := need.Program(t, "helm")
	content, err := packChart("../chart", "1.2.3-rc.1", time.Unix(0, 0))
	if err != nil {
		t.Fatal(err)
	}
	packed := filepath.Join(t.TempDir(), "barrage-1.2.3-rc.1.tgz")
	writeFile(t, packed, string(content))
	run := func(args ...string) string {
		out, err := command(t.Context(), "", helm, append(args, "--kube-version=1.30.0", "--values=../test/chart/testdata/everything.yaml")...)
		if err != nil {
			t.Fatal(err)
		}
		return out
	}
	run("lint", "--strict", packed)
	// An annotation has a hash of the chart's version, so the source needs the same one.
	byHelm := t.TempDir()
	if _, err := command(t.Context(), "", helm, "package", "../chart", "--version=1.2.3-rc.1", "--app-version=1.2.3-rc.1", "--destination="+byHelm); err != nil {
		t.Fatal(err)
	}
	objects := run("template", packed, "--set=image.tag=")
	if !strings.Contains(objects, ":1.2.3-rc.1") {
		t.Error("the image does not have the chart's version")
	}
	if objects != run("template", filepath.Join(byHelm, filepath.Base(packed)), "--set=image.tag=") {
		t.Error("the packed chart gives other objects than its source")
	}
}
