package plot

import (
	"image/color"
	"math"
	"unicode/utf8"
)

// Sizes, in points.
const (
	inch        = 72
	width       = 10 * inch
	panelHeight = 2.6 * inch
	stripHeight = 0.9 * inch

	titleSize, labelSize, tickSize = 10, 9, 8

	margin      = 5
	rightMargin = 20 // half a label of the horizontal axis
	longTick    = 4
	// letterWidth is the width of an average character, as a part of the size of its font.
	letterWidth = 0.55
)

// A panel is one of several plots, one below the other.
type panel struct {
	title       string
	height      float64
	x, y        axis
	legendRight bool // otherwise the legend is at the left

	shapes []shape
	legend []shape // without points
}

// A shape is something in a panel, in the units of its axes.
type shape struct {
	kind   shapeKind
	points []point
	color  color.RGBA
	size   float64 // width of a line, radius of dots
	name   string  // in the legend
}

type shapeKind uint8

const (
	line shapeKind = iota
	dashes
	area
	dots
)

type point struct{ x, y float64 }

func newPanel(title string, height float64) *panel {
	return &panel{title: title, height: height, x: newAxis(), y: newAxis()}
}

// add draws a shape over the earlier ones. With a name, it also gets an entry in the legend.
func (p *panel) add(s shape) {
	for _, at := range s.points {
		p.x.include(at.x)
		p.y.include(at.y)
	}
	p.shapes = append(p.shapes, s)
	if s.name != "" {
		s.points = nil
		p.legend = append(p.legend, s)
	}
}

// series draws y from sample first on, with gaps for missing samples.
func (p *panel) series(name string, first int, y []float64, c color.RGBA, thick float64) {
	var points []point
	flush := func() {
		if len(points) > 1 {
			p.add(shape{kind: line, points: points, color: c, size: thick, name: name})
			name = ""
		}
		points = nil
	}
	for i, v := range y {
		if math.IsNaN(v) {
			flush()
			continue
		}
		points = append(points, point{float64(first + i), v})
	}
	flush()
}

// band fills the area between two lines.
func (p *panel) band(name string, first int, lo, hi []float64, c color.RGBA) {
	points := make([]point, 0, 2*len(lo))
	for i, v := range lo {
		points = append(points, point{float64(first + i), v})
	}
	for i := len(hi) - 1; i >= 0; i-- {
		points = append(points, point{float64(first + i), hi[i]})
	}
	p.add(shape{kind: area, points: points, color: c, name: name})
}

// leftMargin returns the space that the labels of the vertical axis need.
func (p *panel) leftMargin() float64 {
	widest := 0
	for _, t := range p.y.ticks(p.y.min, p.y.max) {
		widest = max(widest, utf8.RuneCountInString(t.label))
	}
	space := 2*margin + longTick + letterWidth*tickSize*float64(widest)
	if p.y.label != "" {
		space += labelSize + margin
	}
	return space
}

// draw draws the panel with its upper edge at y = top and its vertical axis at x = left.
func (p *panel) draw(on canvas, top, left float64) {
	frame := box{left: left, right: width - rightMargin, top: top + margin, bottom: top + p.height - margin}
	if p.title != "" {
		frame.top += titleSize
		on.text(p.title, spot{(frame.left + frame.right) / 2, frame.top}, titleSize, 0.5, false)
		frame.top += margin
	}
	if p.x.label != "" {
		on.text(p.x.label, spot{(frame.left + frame.right) / 2, frame.bottom}, labelSize, 0.5, false)
		frame.bottom -= labelSize + 2
	}
	if len(p.x.ticks(p.x.min, p.x.max)) > 0 {
		frame.bottom -= tickSize + longTick + 2
	}

	for _, s := range p.shapes {
		s.draw(on, frame, &p.x, &p.y)
	}
	p.drawAxes(on, frame)
	p.drawLegend(on, frame)
}

// drawAxes draws the axes with their ticks.
func (p *panel) drawAxes(on canvas, frame box) {
	const thick = 0.5
	tickLength := func(t tick) float64 {
		if t.label == "" {
			return longTick / 2
		}
		return longTick
	}

	on.line([]spot{{frame.left, frame.top}, {frame.left, frame.bottom}, {frame.right, frame.bottom}}, black, thick)
	for _, t := range p.x.ticks(p.x.min, p.x.max) {
		x := frame.left + p.x.share(t.value)*(frame.right-frame.left)
		on.line([]spot{{x, frame.bottom}, {x, frame.bottom + tickLength(t)}}, black, thick)
		on.text(t.label, spot{x, frame.bottom + longTick + tickSize}, tickSize, 0.5, false)
	}

	for _, t := range p.y.ticks(p.y.min, p.y.max) {
		y := frame.bottom - p.y.share(t.value)*(frame.bottom-frame.top)
		on.line([]spot{{frame.left - tickLength(t), y}, {frame.left, y}}, black, thick)
		on.text(t.label, spot{frame.left - longTick - 2, y + 0.35*tickSize}, tickSize, 1, false)
	}
	if p.y.label != "" {
		on.text(p.y.label, spot{margin + labelSize, (frame.top + frame.bottom) / 2}, labelSize, 0.5, true)
	}
}

// drawLegend draws the legend.
func (p *panel) drawLegend(on canvas, frame box) {
	const swatchWidth, rowHeight = 20, 1.25 * tickSize
	x := frame.left + margin
	anchor := 0.0
	textX := frame.left + margin + swatchWidth + 4
	if p.legendRight {
		x = frame.right - swatchWidth
		anchor = 1
		textX = frame.right - swatchWidth - 4
	}

	for i, s := range p.legend {
		middle := frame.top + rowHeight*(float64(i)+0.5)
		switch s.kind {
		case area:
			on.area([]spot{{x, middle - 3}, {x + swatchWidth, middle - 3}, {x + swatchWidth, middle + 3}, {x, middle + 3}}, s.color)
		case dots:
			on.area(disc(spot{x + swatchWidth/2, middle}, s.size, 12), s.color)
		case line, dashes:
			on.line([]spot{{x, middle}, {x + swatchWidth, middle}}, s.color, s.size)
		}
		on.text(s.name, spot{textX, middle + 0.35*tickSize}, tickSize, anchor, false)
	}
}
