package emd

import (
	"math"
	"math/rand/v2"
	"testing"

	"gonum.org/v1/gonum/interp"
)

// noisy returns the envelope of a week of minutes of noise, with its knots in place.
func noisy() *envelope {
	r, h := rand.New(rand.NewPCG(1, 1)), make([]float64, 10_080)
	for i := range h {
		h[i] = r.NormFloat64()
	}
	e := new(envelope)
	e.grow(len(h))
	e.find(h)
	e.mirror(h)
	return e
}

// knots returns the knots of one of the two splines: 0 or 1.
func (e *envelope) knots(spline int) (x, y []float64) {
	for j := e.first - pad + spline; j <= e.last+pad; j += 2 {
		x, y = append(x, e.pos[j]), append(y, e.val[j])
	}
	return x, y
}

func TestSplinesMatchGonum(t *testing.T) {
	e := noisy()
	e.solve()
	var splines [2]interp.NaturalCubic
	for i := range splines {
		if err := splines[i].Fit(e.knots(i)); err != nil {
			t.Fatal(err)
		}
	}
	for j := e.first; j < e.last; j++ {
		c, y := e.meanCubic(j), (e.pos[j+1]-e.pos[j])/3
		got, want := c.a+y*(c.b+y*(c.c+y*c.d)), (splines[0].Predict(e.pos[j]+y)+splines[1].Predict(e.pos[j]+y))/2
		if math.Abs(got-want) > 1e-9 {
			t.Fatalf("the mean after knot %d is %v, want %v", j, got, want)
		}
	}
}

// BenchmarkSplines shows why the envelope has a solver of its own.
func BenchmarkSplines(b *testing.B) {
	e := noisy()
	b.Run("envelope", func(b *testing.B) {
		b.ReportAllocs()
		for b.Loop() {
			e.solve()
		}
	})
	b.Run("gonum", func(b *testing.B) {
		x0, y0 := e.knots(0)
		x1, y1 := e.knots(1)
		b.ReportAllocs()
		for b.Loop() {
			var upper, lower interp.NaturalCubic
			if upper.Fit(x0, y0) != nil || lower.Fit(x1, y1) != nil {
				b.Fatal("the knots have no spline")
			}
		}
	})
}
