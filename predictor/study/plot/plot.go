// Package plot draws the results of the predictor's tools, as SVG or PNG.
package plot

import (
	"fmt"
	"os"
	"path/filepath"
)

// CheckName refuses names that do not end in .svg or .png. An empty name means no plot.
func CheckName(file string) error {
	if ext := filepath.Ext(file); file == "" || ext == ".svg" || ext == ".png" {
		return nil
	}
	return fmt.Errorf("plot %.80q: name a file that ends in .svg or .png", file)
}

// write draws panels one below the other. Their vertical axes are aligned.
func write(file string, panels []*panel) error {
	if err := CheckName(file); err != nil {
		return err
	}

	total, left := 0.0, 0.0
	for _, p := range panels {
		p.x.ensureRange()
		p.y.ensureRange()
		total += p.height
		left = max(left, p.leftMargin())
	}

	on, err := newCanvas(file, total)
	if err != nil {
		return err
	}
	top := 0.0
	for _, p := range panels {
		p.draw(on, top, left)
		top += p.height
	}

	content, err := on.encode()
	if err != nil {
		return fmt.Errorf("draw %s: %w", file, err)
	}
	return os.WriteFile(file, content, 0o644) //nolint:gosec // the picture is not secret
}

func newCanvas(file string, height float64) (canvas, error) {
	if filepath.Ext(file) == ".svg" {
		return newSVG(width, height), nil
	}
	return newRaster(width, height)
}
