package plot

import (
	"bytes"
	"fmt"
	"image"
	"image/color"
	"image/draw"
	"image/png"
	"math"

	"golang.org/x/image/font"
	"golang.org/x/image/font/gofont/goregular"
	"golang.org/x/image/font/opentype"
	"golang.org/x/image/font/sfnt"
	"golang.org/x/image/math/fixed"
	"golang.org/x/image/vector"
)

// pixelsPerPoint is the number of pixels per point.
const pixelsPerPoint = 110.0 / 72

// A raster is a canvas of pixels.
type raster struct {
	image *image.RGBA
	pen   *vector.Rasterizer
	font  *sfnt.Font
	err   error // the first one
}

func newRaster(width, height float64) (*raster, error) {
	f, err := opentype.Parse(goregular.TTF)
	if err != nil {
		return nil, fmt.Errorf("read the font: %w", err)
	}
	w, h := int(math.Round(width*pixelsPerPoint)), int(math.Round(height*pixelsPerPoint))
	r := &raster{image: image.NewRGBA(image.Rect(0, 0, w, h)), pen: vector.NewRasterizer(w, h), font: f}
	draw.Draw(r.image, r.image.Bounds(), image.White, image.Point{}, draw.Src)
	return r, nil
}

// line fills a rectangle for each part of the line, and a disc where two parts meet. All
// have the same orientation, so that they do not cancel each other out where they overlap.
func (r *raster) line(through []spot, c color.RGBA, width float64) {
	const corners = 8
	half := width / 2
	for i := 1; i < len(through); i++ {
		from, to := through[i-1], through[i]
		length := distance(from, to)
		if length == 0 {
			continue
		}
		dx, dy := half*(to.y-from.y)/length, half*(from.x-to.x)/length
		r.path([]spot{{from.x + dx, from.y + dy}, {to.x + dx, to.y + dy}, {to.x - dx, to.y - dy}, {from.x - dx, from.y - dy}})
		if i+1 < len(through) {
			r.path(disc(to, half, corners))
		}
	}
	r.fill(c)
}

func (r *raster) area(border []spot, c color.RGBA) {
	r.path(border)
	r.fill(c)
}

func (r *raster) path(border []spot) {
	for i, p := range border {
		x, y := float32(p.x*pixelsPerPoint), float32(p.y*pixelsPerPoint)
		if i == 0 {
			r.pen.MoveTo(x, y)
		} else {
			r.pen.LineTo(x, y)
		}
	}
	r.pen.ClosePath()
}

func (r *raster) fill(c color.RGBA) {
	r.pen.Draw(r.image, r.image.Bounds(), image.NewUniform(c), image.Point{})
	r.pen.Reset(r.image.Bounds().Dx(), r.image.Bounds().Dy())
}

// text draws s. anchor is the share of its width that lies before the spot: 0.5 centres it.
// If upright is true, the text runs from bottom to top.
func (r *raster) text(s string, at spot, size, anchor float64, upright bool) {
	face, err := opentype.NewFace(r.font, &opentype.FaceOptions{Size: size * pixelsPerPoint, DPI: 72, Hinting: font.HintingNone})
	if err != nil {
		r.err = err
		return
	}

	x, y := at.x*pixelsPerPoint, at.y*pixelsPerPoint
	d := font.Drawer{Dst: r.image, Src: image.NewUniform(black), Face: face}
	// Package font measures in 1/64 of a pixel.
	before := anchor * float64(d.MeasureString(s)) / 64
	if !upright {
		d.Dot = fixed.Point26_6{X: fixed.Int26_6(64 * (x - before)), Y: fixed.Int26_6(64 * y)}
		d.DrawString(s)
		return
	}

	// Fonts are drawn from left to right only, so the text is drawn elsewhere and turned.
	ascent, descent := face.Metrics().Ascent.Ceil(), face.Metrics().Descent.Ceil()
	flat := image.NewAlpha(image.Rect(0, -ascent, d.MeasureString(s).Ceil(), descent))
	d.Dst, d.Src = flat, image.Opaque
	d.DrawString(s)
	for v := flat.Rect.Min.Y; v < flat.Rect.Max.Y; v++ {
		for u := range flat.Rect.Max.X {
			spot := image.Pt(int(x)+v, int(y+before)-u)
			draw.DrawMask(r.image, image.Rectangle{spot, spot.Add(image.Pt(1, 1))}, image.NewUniform(black), image.Point{}, flat, image.Pt(u, v), draw.Over)
		}
	}
}

func (r *raster) encode() ([]byte, error) {
	if r.err != nil {
		return nil, r.err
	}
	var out bytes.Buffer
	if err := png.Encode(&out, r.image); err != nil {
		return nil, err
	}
	return out.Bytes(), nil
}

// disc returns the corners of a polygon that looks like a disc.
func disc(centre spot, radius float64, corners int) []spot {
	p := make([]spot, corners)
	for i := range p {
		sin, cos := math.Sincos(2 * math.Pi * float64(i) / float64(corners))
		p[i] = spot{centre.x + radius*cos, centre.y + radius*sin}
	}
	return p
}
