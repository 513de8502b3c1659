package plot

import (
	"bytes"
	"encoding/xml"
	"fmt"
	"image/color"
	"math"
	"strconv"
)

// An svg is a canvas that writes a vector image.
type svg struct{ out bytes.Buffer }

func newSVG(width, height float64) *svg {
	s := &svg{}
	fmt.Fprintf(&s.out, `<svg xmlns="http://www.w3.org/2000/svg" width="%[1]gpt" height="%[2]gpt" viewBox="0 0 %[1]g %[2]g" font-family="Liberation Sans, Arial, Helvetica, sans-serif">`, width, height)
	fmt.Fprintf(&s.out, "\n<rect width=\"%g\" height=\"%g\" fill=\"#fff\"/>\n", width, height)
	return s
}

func (s *svg) line(through []spot, c color.RGBA, width float64) {
	fmt.Fprintf(&s.out, `<polyline fill="none" stroke="%s" stroke-width="%g" stroke-linejoin="round" points="`, hex(c), width)
	s.spots(through)
}

func (s *svg) area(border []spot, c color.RGBA) {
	fmt.Fprintf(&s.out, `<polygon fill="%s" points="`, hex(c))
	s.spots(border)
}

// spots writes coordinates with two digits after the point, and ends the element.
func (s *svg) spots(all []spot) {
	var b []byte
	number := func(v float64) { b = strconv.AppendFloat(b, math.Round(100*v)/100, 'f', -1, 64) }
	for i, p := range all {
		if i > 0 {
			b = append(b, ' ')
		}
		number(p.x)
		b = append(b, ',')
		number(p.y)
	}
	s.out.Write(append(b, "\"/>\n"...))
}

func (s *svg) text(t string, at spot, size, anchor float64, upright bool) {
	name := "start"
	switch {
	case anchor >= 1:
		name = "end"
	case anchor > 0:
		name = "middle"
	}
	turn := ""
	if upright {
		turn = fmt.Sprintf(` transform="rotate(-90 %.2f %.2f)"`, at.x, at.y)
	}
	fmt.Fprintf(&s.out, `<text x="%.2f" y="%.2f" font-size="%g" text-anchor="%s" fill="%s"%s>`, at.x, at.y, size, name, hex(black), turn)
	_ = xml.EscapeText(&s.out, []byte(t)) // writing to a buffer cannot fail
	s.out.WriteString("</text>\n")
}

func (s *svg) encode() ([]byte, error) {
	s.out.WriteString("</svg>\n")
	return s.out.Bytes(), nil
}

func hex(c color.RGBA) string { return fmt.Sprintf("#%02x%02x%02x", c.R, c.G, c.B) }
