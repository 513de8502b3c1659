package plot

import (
	"fmt"
	"math"
	"time"

	"github.com/barrage-im/barrage/predictor/emd"
)

// A Fan is a forecast with its quantiles.
type Fan struct {
	Start     int         // index of the sample that the first step forecasts
	Point     []float64   // by step
	Quantiles [][]float64 // step × level
}

// ForecastData has a series and its forecasts.
type ForecastData struct {
	Title  string
	Start  time.Time
	Step   time.Duration
	Values []float64
	From   int       // the first sample shown
	Levels []float64 // of the fans' quantiles, ascending
	Fans   []Fan
	Window int // samples before the last fan that are decomposed
}

// Forecasts draws the series with the fans, and below it the modes of the window before
// the last fan. They are modes of the samples themselves; EMD-ARIMA decomposes means of
// several samples.
func Forecasts(file string, d ForecastData) error {
	main := newPanel(d.Title, panelHeight*1.3)
	main.x.ticks = timeTicks(d.Start, d.Step)
	main.y.include(0)

	for i, f := range d.Fans {
		// Only the first fan gets entries in the legend.
		legend := func(s string) string {
			if i > 0 {
				return ""
			}
			return s
		}

		n := len(d.Levels)
		for k := range n / 2 {
			lo, hi := column(f.Quantiles, k), column(f.Quantiles, n-1-k)
			share := 0.15 + 0.5*float64(k)/float64(n/2) // inner bands are drawn over outer ones
			main.band(legend(fmt.Sprintf("%.3g %%", 100*(d.Levels[n-1-k]-d.Levels[k]))), f.Start, lo, hi, pale(orange, share))
		}
		main.series(legend("forecast"), f.Start, f.Point, orange, 1.3)
	}

	last := d.Fans[len(d.Fans)-1]
	end := min(len(d.Values), last.Start+len(last.Point))
	main.series("load", d.From, d.Values[d.From:end], black, 0.8)
	main.x.min, main.x.max = float64(d.From), float64(end)
	main.y.max *= 1.25 // space for the legend

	panels := []*panel{main}
	modes, err := decompose(d, last.Start)
	if err != nil {
		return err
	}
	return write(file, append(panels, modes...))
}

// decompose returns one panel for each oscillating mode of the samples before origin, and one for the residue.
// A missing sample is replaced by the one before it.
func decompose(d ForecastData, origin int) (panels []*panel, err error) {
	from := max(0, origin-d.Window)
	window := make([]float64, 0, d.Window)
	for _, v := range d.Values[from:origin] {
		if math.IsNaN(v) && len(window) > 0 {
			v = window[len(window)-1]
		}
		if !math.IsNaN(v) {
			window = append(window, v)
		}
	}

	modes, residue, err := emd.Decompose(window, emd.Options{})
	if err != nil {
		return nil, fmt.Errorf("decompose: %w", err)
	}

	add := func(title string, y []float64) {
		p := newPanel("", stripHeight)
		p.y.label = title
		p.x.ticks = noTicks
		p.y.ticks = endTicks
		p.series("", origin-len(y), y, blue, 0.7)
		p.x.min, p.x.max = float64(origin-len(window)), float64(origin)
		panels = append(panels, p)
	}
	for i, m := range modes {
		add(fmt.Sprintf("mode %d", i+1), m)
	}
	add("residue", residue)

	panels[0].title = fmt.Sprintf("modes of the %d samples before the last origin", len(window))
	panels[0].height += 0.25 * inch
	bottom := panels[len(panels)-1]
	bottom.x.ticks = timeTicks(d.Start, d.Step)
	bottom.height += 0.2 * inch
	return panels, nil
}

func column(rows [][]float64, k int) []float64 {
	out := make([]float64, len(rows))
	for i, r := range rows {
		out[i] = r[k]
	}
	return out
}
