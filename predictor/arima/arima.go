// Package arima fits ARIMA models by exact Gaussian likelihood, chooses their order,
// forecasts, and adds new samples one at a time. A series
// may have missing samples (NaN) anywhere.
//
// The model of y, observed at equal steps, is
//
//	phi(B) (1-B)^d (y_t - c_t) = theta(B) e_t
//
// with phi(B) = 1 - phi_1 B - ..., theta(B) = 1 + theta_1 B + ..., e_t white noise with
// variance sigma2, and c_t the constant: a mean if d = 0, a drift per step if d = 1.
// B shifts a series back by one step: B y_t = y_{t-1}.
//
// The likelihood is that of the differenced data. If samples are missing, it is that of
// the known samples, with a flat prior for the first d levels: the same as for a
// state-space model with exactly diffuse levels. The constant and sigma2 are concentrated
// out.
//
// There are no seasonal terms: remove the season first.
//
// The package has no clock, no I/O, no goroutines and no randomness.
package arima

import (
	"errors"
	"fmt"
	"math"
	"slices"
)

// Limits. Larger values are refused before any memory is allocated.
const (
	MaxOrder = 40 // of p and q each
	MaxDiff  = 3  // of d
	MaxLen   = 1 << 22
)

// Errors of Fit and Auto. The text of the error has the number that is out of range.
var (
	ErrEmpty    = errors.New("arima: no sample that is a number")
	ErrShort    = errors.New("arima: too few samples for the order")
	ErrInfinite = errors.New("arima: infinite or too large sample")
	ErrOrder    = errors.New("arima: order out of range")
)

// Order is (p,d,q).
type Order struct {
	P, D, Q int // autoregressive, differences, moving average
}

func (o Order) String() string { return fmt.Sprintf("(%d,%d,%d)", o.P, o.D, o.Q) }

func (o Order) params() int { return o.P + o.Q }

// states returns the length of the ARMA part of the state.
func (o Order) states() int { return max(o.P, o.Q+1) }

func (o Order) check() error {
	switch {
	case min(o.P, o.Q) < 0 || max(o.P, o.Q) > MaxOrder:
		return fmt.Errorf("%w: %v: p and q are 0 to %d", ErrOrder, o, MaxOrder)
	case o.D < 0 || o.D > MaxDiff:
		return fmt.Errorf("%w: %v: d is 0 to %d", ErrOrder, o, MaxDiff)
	}
	return nil
}

// Options of Fit and Auto. The zero value is ready to use.
type Options struct {
	// Constant adds a mean (d = 0) or a drift per step (d = 1) in Fit. It is not
	// possible with more differences. Auto ignores Constant and decides itself.
	Constant bool

	// The options below are only for Auto.

	MaxP, MaxQ int  // 0: 5
	NoConstant bool // do not try models with a mean or a drift
}

// A Model is a fitted model and the state of its filter after the last sample of Fit or
// Update. It is not safe for concurrent use.
type Model struct {
	Order  Order
	AR, MA []float64 // phi_1..p, theta_1..q

	HasConstant bool
	Constant    float64 // mean, or drift per step

	Sigma2         float64 // maximum likelihood
	Sigma2Unbiased float64 // sum of squares divided by NObs minus the number of coefficients; used by forecasts
	LogLik         float64 // +Inf if the model explains the samples exactly
	AICc           float64 // counts sigma2 as a parameter
	NObs           int     // known samples minus d

	filter filter
	mean   state
	ahead  state     // scratch of Forecast
	row    []float64 // scratch of Forecast
	now    int       // number of samples since the first one of Fit: the time for the drift
}

// Coef returns all estimates, in the order AR, MA, constant.
func (m *Model) Coef() []float64 {
	c := slices.Concat(m.AR, m.MA)
	if m.HasConstant {
		c = append(c, m.Constant)
	}
	return c
}

// setAICc fills in AICc, Akaike's information criterion corrected for small samples. A lower
// value is better. k is the number of parameters, and n that of the samples.
func (m *Model) setAICc() {
	k := float64(len(m.Coef()) + 1)
	n := float64(m.NObs)
	m.AICc = math.Inf(1)
	switch {
	case math.IsInf(m.LogLik, 1):
		m.AICc = math.Inf(-1)
	case n-k-1 > 0:
		m.AICc = -2*m.LogLik + 2*k + 2*k*(k+1)/(n-k-1)
	}
}
