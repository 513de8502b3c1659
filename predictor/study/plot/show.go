package plot

import (
	"slices"
	"time"
)

// ShowData has the capacity that several autoscalers provided for the same load.
type ShowData struct {
	Start    time.Time
	Step     time.Duration
	Unit     string // of Load and Capacity
	Load     []float64
	Titles   []string    // by autoscaler
	Capacity [][]float64 // autoscaler × step
}

// Show draws a panel for each autoscaler, with the load above its capacity shaded.
func Show(file string, d ShowData) error {
	top := 1.05 * slices.Max(slices.Concat(d.Load, slices.Concat(d.Capacity...)))
	load := stairs(d.Load)
	var panels []*panel
	for i, capacity := range d.Capacity {
		served := make([]float64, len(d.Load))
		for k := range served {
			served[k] = min(d.Load[k], capacity[k])
		}
		// The area of waiting clients is outlined along the load, and then backwards along the served load.
		back := stairs(served)
		slices.Reverse(back)

		p := newPanel(d.Titles[i], 1.6*inch)
		p.x.ticks, p.y.label = timeTicks(d.Start, d.Step), d.Unit
		p.y.include(top)
		p.add(shape{kind: area, points: append(stairs(served), point{float64(len(served)), 0}, point{}), color: pale(blue, 0.18), name: "clients served"})
		p.add(shape{kind: area, points: slices.Concat(load, back), color: pale(orange, 0.85), name: "clients waiting"})
		p.add(shape{kind: line, points: stairs(capacity), color: blue, size: 1.6, name: "capacity of the ready edges"})
		if i > 0 {
			p.legend = nil
		}
		panels = append(panels, p)
	}
	return write(file, panels)
}

// stairs returns a line that keeps each value until the next one.
func stairs(y []float64) (points []point) {
	for i, v := range y {
		if i > 0 && v == y[i-1] {
			points[len(points)-1].x++
			continue
		}
		points = append(points, point{float64(i), v}, point{float64(i + 1), v})
	}
	return points
}
