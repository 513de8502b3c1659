package arima

import (
	"math"
	"slices"

	"gonum.org/v1/gonum/diff/fd"
	"gonum.org/v1/gonum/floats"
	"gonum.org/v1/gonum/mat"
	"gonum.org/v1/gonum/optimize"
)

// A search minimises a smooth function of a few parameters by BFGS, with forward-difference gradients. It works in
// coordinates in which the function is expected to have the curvature 1, so that its first step is already a good one.
type search struct {
	f         func(u []float64) float64
	tol       float64 // stop if a Newton step would gain less
	steps     int     // maximum number of iterations
	curvature float64 // typical second derivative

	nextBasis mat.Matrix // basis of the next run; if nil, it is derived from curvature
}

func newSearch(f func([]float64) float64) *search { return &search{f: f, steps: 100, curvature: 1} }

const (
	// diffStep is the step for the differences. It is this large because the values have noise of about 1e-10.
	diffStep = 1e-6
	// maxStep is the largest change of a parameter in one step: an eighth of a circle.
	maxStep = math.Pi / 4
	// maxTrials limits the evaluations along one direction.
	maxTrials = 25
)

// gradient writes the gradient of s.f at u to dst. value must be s.f(u). It returns false if the gradient is not finite.
func (s *search) gradient(dst, u []float64, value float64) bool {
	for i, v := range u {
		h := diffStep
		// The partial autocorrelation is sin(v). Its magnitude grows with v exactly if sin(2v) > 0.
		if math.Sin(2*v) > 0 {
			h = -h // away from the unit circle
		}
		u[i] = v + h
		dst[i] = (s.f(u) - value) / h
		u[i] = v
	}
	return !math.IsInf(floats.Norm(dst, 1), 0) && !floats.HasNaN(dst)
}

// learnCurvature makes the next run start with the curvature of g at u, if that is positive definite.
func (s *search) learnCurvature(g func(u []float64) float64, u []float64) {
	var hessian mat.SymDense
	fd.Hessian(&hessian, g, u, &fd.Settings{Step: 1e-3})
	for i := range u {
		hessian.SetSym(i, i, hessian.At(i, i)+1e-3*s.curvature) // limits the step in flat directions
	}

	var factors mat.Cholesky
	var basis mat.TriDense
	if factors.Factorize(&hessian) && basis.InverseTri(factors.RawU()) == nil {
		s.nextBasis = &basis
	}
}

// run minimises from u. It writes the result to u and returns its value.
func (s *search) run(u []float64) float64 {
	f := s.f(u)
	basis := s.nextBasis
	s.nextBasis = nil
	if math.IsInf(f, 1) || len(u) == 0 {
		return f
	}

	// If BFGS stalls before it converges, restart it with the default basis.
	for stepsLeft := s.steps; stepsLeft > 0; basis = nil {
		d := descent{search: s, basis: basis, from: slices.Clone(u)}
		if basis == nil {
			d.basis = mat.NewDiagDense(len(u), slices.Repeat([]float64{1 / math.Sqrt(s.curvature)}, len(u)))
		}
		var steps int
		f, steps = d.run(u, f, stepsLeft)
		if d.converged || steps == 0 && basis == nil {
			break
		}
		stepsLeft -= steps
	}
	return f
}

// A descent is one run of BFGS over z, where the parameters are from + basis × z.
type descent struct {
	*search
	bfgs      optimize.BFGS
	basis     mat.Matrix
	from      []float64
	converged bool
}

func (d *descent) InitDirection(at *optimize.Location, direction []float64) float64 {
	d.bfgs.InitDirection(at, direction)
	return d.stepAlong(at, direction)
}

func (d *descent) NextDirection(at *optimize.Location, direction []float64) float64 {
	d.bfgs.NextDirection(at, direction)
	return d.stepAlong(at, direction)
}

// stepAlong returns the first step to try. It sets converged if the expected gain is within the tolerance.
func (d *descent) stepAlong(at *optimize.Location, direction []float64) float64 {
	gain := -floats.Dot(direction, at.Gradient)
	d.converged = gain >= 0 && gain <= d.tol

	change := make([]float64, len(direction))
	multiply(change, d.basis, direction)
	if step := maxStep / floats.Norm(change, math.Inf(1)); step > 0 && step < 1 {
		return step
	}
	return 1
}

// run takes at most limit steps from u, whose value is f. It updates u, and returns its value.
func (d *descent) run(u []float64, f float64, limit int) (value float64, steps int) {
	n := len(u)
	at := &optimize.Location{X: make([]float64, n), F: f, Gradient: make([]float64, n)}
	trial := slices.Clone(u)
	slope := make([]float64, n)
	if !d.gradient(slope, trial, f) {
		return f, 0
	}
	multiply(at.Gradient, d.basis.T(), slope)

	method := optimize.LinesearchMethod{NextDirectioner: d, Linesearcher: &optimize.Backtracking{}}
	op, err := method.Init(at)
	for trials := 0; err == nil && !d.converged && trials < maxTrials; op, err = method.Iterate(at) {
		switch { // Backtracking requests values until one is low enough, and then the gradient there
		case op&optimize.FuncEvaluation != 0:
			multiply(trial, d.basis, at.X)
			floats.Add(trial, d.from)
			at.F = d.f(trial)
			trials++
		case op&optimize.GradEvaluation != 0:
			if !(at.F < f) {
				return f, steps
			}
			copy(u, trial)
			f = at.F
			trials = 0
			steps++
			if steps == limit || !d.gradient(slope, trial, f) {
				return f, steps
			}
			multiply(at.Gradient, d.basis.T(), slope)
		}
	}
	return f, steps
}

func multiply(dst []float64, m mat.Matrix, x []float64) {
	mat.NewVecDense(len(dst), dst).MulVec(m, mat.NewVecDense(len(x), x))
}
