package plot

import (
	"bytes"
	"encoding/xml"
	"errors"
	"image"
	"image/png"
	"io"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
)

// replicas is a small plot with every kind of shape except dashed lines. The title is an
// arbitrary file name.
func replicas(t *testing.T, ext string) []byte {
	t.Helper()
	file := filepath.Join(t.TempDir(), "plot"+ext)
	err := Replicas(file, ReplicaData{
		Title: `<script>"a" & 'b'`, Start: time.Date(2026, 3, 1, 0, 0, 0, 0, time.UTC), Step: time.Minute,
		Need:  []float64{1, 2, math.NaN(), 3, 2, 1},
		Names: []string{"hpa"}, Ready: [][]float64{{2, 2, 3, 4, 4, 2}},
		Frontiers: [][]Point{{{2, 0.1}, {1.5, 1}, {1.1, 20}}},
	})
	if err != nil {
		t.Fatal(err)
	}
	content, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	return content
}

func TestSVG(t *testing.T) {
	content := replicas(t, ".svg")
	var texts []string
	for d := xml.NewDecoder(bytes.NewReader(content)); ; {
		token, err := d.Token()
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			t.Fatalf("not well-formed: %v\n%s", err, content)
		}
		if text, ok := token.(xml.CharData); ok && len(bytes.TrimSpace(text)) > 0 {
			texts = append(texts, string(text))
		}
	}
	for _, want := range []string{`<script>"a" & 'b'`, "pods", "hpa: ready", "load", "00:05", "what it costs"} {
		if !slices.Contains(texts, want) {
			t.Errorf("%q is missing from %q", want, texts)
		}
	}
	if n := strings.Count(string(content), hex(black)+`" stroke-width="0.6"`); n != 3 { // two parts and the legend
		t.Errorf("the load has %d lines, want one for each part between missing samples", n)
	}
}

func TestPNG(t *testing.T) {
	picture, err := png.Decode(bytes.NewReader(replicas(t, ".png")))
	if err != nil {
		t.Fatal(err)
	}
	if size := picture.Bounds().Size(); size != image.Pt(1100, 658) {
		t.Errorf("%v pixels", size)
	}
	found := 0
	for y := range picture.Bounds().Dy() {
		for x := range picture.Bounds().Dx() {
			if r, g, b, _ := picture.At(x, y).RGBA(); uint8(r) == orange.R && uint8(g) == orange.G && uint8(b) == orange.B {
				found++
			}
		}
	}
	if found < 500 {
		t.Errorf("%d pixels have the colour of the first policy", found)
	}
}

func TestTicks(t *testing.T) {
	labels := func(ticks []tick) string {
		var s []string
		for _, tick := range ticks {
			if tick.label != "" {
				s = append(s, tick.label)
			}
		}
		return strings.Join(s, " ")
	}
	start := time.Date(2026, 3, 1, 10, 7, 0, 0, time.UTC)
	for _, c := range []struct {
		name  string
		ticks func(lo, hi float64) []tick
		from  float64
		to    float64
		want  string
	}{
		{"round", roundTicks, 0, 1, "0.0 0.2 0.4 0.6 0.8 1.0"},
		{"large", roundTicks, 0, 1234567, "0 200000 400000 600000 800000 1000000 1200000"},
		{"negative", roundTicks, -3, 3, "-3 -2 -1 0 1 2 3"},
		{"narrow", roundTicks, 99.999, 100.001, "99.9990 99.9995 100.0000 100.0005 100.0010"},
		{"powers", powerTicks, 0.05, 120, "0.1 1 10 100"},
		{"ends", endTicks, -0.01234, 12345.6, "-0.0123 12346"},
		{"hours", timeTicks(start, time.Minute), 0, 240, "10:30 11:00 11:30 12:00 12:30 13:00 13:30 14:00"},
		{"days", timeTicks(start, time.Hour), 0, 96, "1 Mar 12:00 2 Mar 00:00 2 Mar 12:00 3 Mar 00:00 3 Mar 12:00 4 Mar 00:00 4 Mar 12:00 5 Mar 00:00"},
	} {
		if got := labels(c.ticks(c.from, c.to)); got != c.want {
			t.Errorf("%s: %s, want %s", c.name, got, c.want)
		}
	}
}

func TestPlotClipsToBox(t *testing.T) {
	b := box{left: 0, right: 10, top: 0, bottom: 10}
	parts := b.clip([]spot{{-5, 5}, {5, 5}, {5, 15}, {8, 15}, {8, 5}})
	if want := [][]spot{{{0, 5}, {5, 5}, {5, 10}}, {{8, 10}, {8, 5}}}; !slices.EqualFunc(parts, want, slices.Equal[[]spot]) {
		t.Errorf("the line became %v, want %v", parts, want)
	}
	size := 0.0 // of the area, by the shoelace formula
	border := b.crop([]spot{{5, -10}, {20, 5}, {5, 20}, {-10, 5}})
	for i, p := range border {
		next := border[(i+1)%len(border)]
		size += (p.x*next.y - next.x*p.y) / 2
	}
	if size != 100 {
		t.Errorf("%v of the box are covered by an area around it", size)
	}
	if left := b.crop([]spot{{20, 0}, {30, 0}, {30, 9}}); len(left) > 0 {
		t.Errorf("%v is left of an area outside", left)
	}
}

func TestConstantValueCanBeDrawn(t *testing.T) {
	for _, ext := range []string{".svg", ".png"} {
		file := filepath.Join(t.TempDir(), "plot"+ext)
		err := Heartbeats(file, HeartbeatData{Timeout: 60, Names: []string{"fixed"}, Hours: [][]float64{{0, 0}}, Seconds: [][]float64{{60, 60}}, Beats: [][]float64{{60}}, Dark: [][]float64{{0}}})
		if err != nil {
			t.Error(err)
		}
		if content, err := os.ReadFile(file); err != nil || bytes.Contains(content, []byte("NaN")) {
			t.Errorf("%s: a coordinate is not a number, or %v", ext, err)
		}
	}
}
