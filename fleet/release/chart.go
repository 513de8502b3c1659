package main

import (
	"bytes"
	"fmt"
	"io/fs"
	"os"
	"time"

	"github.com/barrage-im/barrage/fleet/release/pack"
)

// chartFiles are the files of the Helm chart.
var chartFiles = []string{
	"Chart.yaml", "values.yaml", "values.schema.json", "templates/*",
	"monitoring/alerts.yaml", "monitoring/podmonitor.yaml", "monitoring/dashboards/*",
}

// packChart returns the Helm chart in dir with the given version, which is also its image's default tag.
func packChart(dir, version string, modified time.Time) ([]byte, error) {
	var files []pack.File
	chart := os.DirFS(dir)
	for _, pattern := range chartFiles {
		names, err := fs.Glob(chart, pattern)
		if err != nil || len(names) == 0 {
			return nil, fmt.Errorf("the chart has no %s", pattern)
		}

		for _, name := range names {
			content, err := fs.ReadFile(chart, name)
			if err != nil {
				return nil, fmt.Errorf("pack the chart: %w", err)
			}
			if name == "Chart.yaml" {
				content = bytes.ReplaceAll(content, []byte(": 0.0.0\n"), []byte(": "+version+"\n"))
			}
			files = append(files, pack.File{Name: "barrage/" + name, Mode: 0o644, Content: content})
		}
	}

	return pack.TarGz(modified, files...)
}
