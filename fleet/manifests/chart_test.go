package manifests

import (
	"bytes"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"testing"
)

func TestChartHasFreshCopiesAndNoLinks(t *testing.T) {
	err := filepath.WalkDir("../chart", func(name string, d fs.DirEntry, err error) error {
		if err == nil && d.Type()&fs.ModeSymlink != 0 {
			t.Errorf("%s is a symbolic link, which Flux drops", name)
		}
		return err
	})
	dashboards, globErr := filepath.Glob("monitoring/dashboards/*")
	if err := errors.Join(err, globErr); err != nil {
		t.Fatal(err)
	}
	for _, name := range append(dashboards, "monitoring/alerts.yaml", "monitoring/podmonitor.yaml") {
		want, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		if got, err := os.ReadFile("../chart/" + name); err != nil || !bytes.Equal(got, want) {
			t.Errorf("the chart's %s is stale; run: go generate ./fleet/manifests", name)
		}
	}
}
