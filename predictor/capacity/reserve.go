package capacity

const (
	// calmRate is the share by which the calm load moves towards each tick: by half in about an hour.
	calmRate = 0.002
	// reserveUnit is the share of the calm load in which the distance from it is counted.
	reserveUnit = 0.1
	// keepReserve is like keepErrors. It keeps about a week, because bursts are rare.
	keepReserve = 0.999975
)

// A reserve is the distribution of the load around its calm level, a running median. It forecasts nothing, so unlike
// the errors of a model it is the same after a burst as before it.
type reserve struct {
	calm   float64
	ratios counts
}

func (r *reserve) observe(load float64) {
	switch {
	case r.calm < load*1e-3: // at the start, or after a time without load
		r.calm = load
	case load > r.calm:
		r.calm *= 1 + calmRate
	default:
		r.calm /= 1 + calmRate
	}
	r.ratios.add((load/max(r.calm, 1e-9)-1)/reserveUnit, keepReserve)
}

func (r *reserve) tail(t *tail) {
	t.mean, t.scale = r.calm, reserveUnit*r.calm+1e-9
	t.fill(&r.ratios, &r.ratios)
}
