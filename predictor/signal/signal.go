// Package signal determines the load that an autoscaler gets: the whole forecast
// while it is fresh, then a decreasing share of it, and finally 0. It is pure.
//
// The autoscaler uses the highest of its metrics. With a value of 0 it therefore
// behaves as if there were no forecast. An error would have another effect: a
// HorizontalPodAutoscaler does not scale down if one of its metrics fails, and some
// versions then only use the remaining ones to scale down (kubernetes#99394).
package signal

import (
	"errors"
	"fmt"
	"math"
	"time"
)

// Ageing says how the influence of a forecast decreases with its age.
type Ageing struct {
	Fresh time.Duration `yaml:"fresh" help:"a forecast counts fully until its newest sample is this old"`
	Fade  time.Duration `yaml:"fade" help:"after that, its load decreases to 0 over this time"`
}

// Default makes a fleet without new forecasts shrink no faster than an autoscaler
// that waits five minutes before each step down.
func Default() Ageing { return Ageing{Fresh: 3 * time.Minute, Fade: 15 * time.Minute} }

// Limits of Ageing.
const (
	minFade    = time.Minute // with less, the load would drop too suddenly after the last forecast
	maxAgeing  = 24 * time.Hour
	minFresh   = time.Second
	clockError = time.Minute // samples up to this far in the future are accepted, because clocks differ a little
)

// Validate refuses values that would drop the load at once, or keep it forever.
func (a Ageing) Validate() error {
	switch {
	case a.Fresh < minFresh || a.Fresh > maxAgeing:
		return fmt.Errorf("fresh %v: use %v to %v", a.Fresh, minFresh, maxAgeing)
	case a.Fade < minFade || a.Fade > maxAgeing:
		return fmt.Errorf("fade %v: use %v to %v", a.Fade, minFade, maxAgeing)
	}
	return nil
}

// A Forecast is a load for which capacity is needed, with the time of the newest
// sample that it is based on. The zero value means that there is none.
type Forecast struct {
	Load float64
	At   time.Time
}

// ErrLoad means that a load is invalid.
var ErrLoad = errors.New("a forecast is negative or not a number")

// Check returns an error if an autoscaler must not get the forecast.
func (f Forecast) Check() error {
	if math.IsNaN(f.Load) || math.IsInf(f.Load, 0) || f.Load < 0 {
		return fmt.Errorf("%w: %v", ErrLoad, f.Load)
	}
	return nil
}

// Value returns the load that an autoscaler gets at the time now, and the share of
// the forecast that still counts, from 1 to 0.
func (a Ageing) Value(f Forecast, now time.Time) (load, share float64) {
	if f.At.IsZero() || f.Check() != nil {
		return 0, 0
	}
	switch age := now.Sub(f.At); {
	case age < -clockError:
		return 0, 0
	case age <= a.Fresh:
		share = 1
	case age >= a.Fresh+a.Fade:
		return 0, 0
	default:
		share = 1 - float64(age-a.Fresh)/float64(a.Fade)
	}
	return f.Load * share, share
}
