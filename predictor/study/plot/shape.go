package plot

// A box is the part of a canvas in which a panel shows its values.
type box struct{ left, right, top, bottom float64 }

// draw draws the part of a shape that is inside the box.
func (s *shape) draw(on canvas, in box, x, y *axis) {
	spots := make([]spot, len(s.points))
	for i, p := range s.points {
		spots[i] = spot{in.left + x.share(p.x)*(in.right-in.left), in.bottom - y.share(p.y)*(in.bottom-in.top)}
	}

	switch s.kind {
	case line:
		for _, part := range in.clip(spots) {
			on.line(part, s.color, s.size)
		}
	case dashes:
		for _, part := range in.clip(spots) {
			for _, dash := range dashed(part) {
				on.line(dash, s.color, s.size)
			}
		}
	case area:
		if inside := in.crop(spots); len(inside) > 2 {
			on.area(inside, s.color)
		}
	case dots:
		for _, p := range spots {
			if in.has(p) {
				on.area(disc(p, s.size, 12), s.color)
			}
		}
	}
}

func (b box) has(p spot) bool {
	return p.x >= b.left && p.x <= b.right && p.y >= b.top && p.y <= b.bottom
}

// clip returns the parts of a line that are inside the box.
func (b box) clip(through []spot) (parts [][]spot) {
	var part []spot
	end := func() {
		if len(part) > 1 {
			parts = append(parts, part)
		}
		part = nil
	}

	for i := 1; i < len(through); i++ {
		from, leaves, ok := b.cross(through[i-1], through[i])
		if !ok {
			end()
			continue
		}
		if len(part) == 0 || part[len(part)-1] != from {
			end()
			part = append(part, from)
		}
		part = append(part, leaves)
	}
	end()
	return parts
}

// cross returns the part of a straight line that is inside the box (Liang and Barsky).
func (b box) cross(from, to spot) (begin, end spot, ok bool) {
	dx, dy := to.x-from.x, to.y-from.y
	enters, leaves := 0.0, 1.0
	for _, side := range [4][2]float64{{-dx, from.x - b.left}, {dx, b.right - from.x}, {-dy, from.y - b.top}, {dy, b.bottom - from.y}} {
		outward, room := side[0], side[1]
		switch {
		case outward == 0 && room < 0:
			return spot{}, spot{}, false
		case outward < 0:
			enters = max(enters, room/outward)
		case outward > 0:
			leaves = min(leaves, room/outward)
		}
	}
	if enters > leaves {
		return spot{}, spot{}, false
	}

	begin, end = from, to
	if enters > 0 {
		begin = spot{from.x + enters*dx, from.y + enters*dy}
	}
	if leaves < 1 {
		end = spot{from.x + leaves*dx, from.y + leaves*dy}
	}
	return begin, end, true
}

// crop returns the border of the part of an area that is inside the box (Sutherland and
// Hodgman).
func (b box) crop(border []spot) []spot {
	sides := []func(spot) float64{ // how far a spot is inside
		func(p spot) float64 { return p.x - b.left },
		func(p spot) float64 { return b.right - p.x },
		func(p spot) float64 { return p.y - b.top },
		func(p spot) float64 { return b.bottom - p.y },
	}

	for _, inside := range sides {
		var kept []spot
		for i, p := range border {
			before := border[(i+len(border)-1)%len(border)]
			previousDepth, depth := inside(before), inside(p)
			if crossesSide := (previousDepth < 0) != (depth < 0); crossesSide {
				part := previousDepth / (previousDepth - depth)
				kept = append(kept, spot{before.x + part*(p.x-before.x), before.y + part*(p.y-before.y)})
			}
			if depth >= 0 {
				kept = append(kept, p)
			}
		}
		border = kept
	}
	return border
}

// dashed divides a line into dashes of 4 points with gaps of 3. Each straight part begins
// with a dash.
func dashed(through []spot) (dashes [][]spot) {
	const dash, gap = 4, 3
	for i := 1; i < len(through); i++ {
		from, to := through[i-1], through[i]
		length := distance(from, to)
		on := func(at float64) spot {
			return spot{from.x + at/length*(to.x-from.x), from.y + at/length*(to.y-from.y)}
		}
		for at := 0.0; at < length; at += dash + gap {
			dashes = append(dashes, []spot{on(at), on(min(at+dash, length))})
		}
	}
	return dashes
}
