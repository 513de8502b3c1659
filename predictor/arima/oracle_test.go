package arima_test

import (
	"fmt"
	"math"
	"math/rand/v2"
	"testing"

	"gonum.org/v1/gonum/floats"

	"github.com/barrage-im/barrage/predictor/arima"
	"github.com/barrage-im/barrage/protocol/testkit/need"
)

// The oracle follows the definition of the model, with dense matrices and without any
// recursion of the package. y is Gaussian, its covariance is that of integrated ARMA
// noise, and the levels before the first sample have a flat prior. Rows of missing
// samples are left out.

type oracle struct {
	loglik, sigma2 float64
	mean, sd       []float64 // forecast of the h steps after y, with sigma2Unbiased
}

func convolve(a, b []float64) []float64 {
	out := make([]float64, len(a)+len(b)-1)
	for i, u := range a {
		for j, v := range b {
			out[i+j] += u * v
		}
	}
	return out
}

// lagged is 1 + sign*c_1 B + ...
func lagged(c []float64, sign float64) []float64 {
	out := make([]float64, len(c)+1)
	out[0] = 1
	for i, v := range c {
		out[i+1] = sign * v
	}
	return out
}

// polynomials returns the polynomials of a model, lag 0 first.
func polynomials(m *arima.Model) (ar, ma, diff []float64) {
	o := m.Order
	ar = lagged(m.AR, -1)
	ma = lagged(m.MA, 1)
	diff = []float64{1}
	for range o.D {
		diff = convolve(diff, []float64{1, -1})
	}
	return ar, ma, diff
}

// autocovariance sums the products of the responses to noise until they are negligible.
func autocovariance(ar, ma []float64, lags int) []float64 {
	const long = 6000
	psi := make([]float64, long)
	for t := range psi {
		if t < len(ma) {
			psi[t] = ma[t]
		}
		for i := 1; i < len(ar) && i <= t; i++ {
			psi[t] -= ar[i] * psi[t-i]
		}
	}
	out := make([]float64, lags)
	for k := range out {
		for t := range long - k {
			out[k] += psi[t] * psi[t+k]
		}
	}
	return out
}

// cholesky factorises the symmetric matrix a in place; only its lower triangle is used.
func cholesky(a [][]float64) (logdet float64) {
	for j := range a {
		for k := range j {
			a[j][j] -= a[j][k] * a[j][k]
		}
		a[j][j] = math.Sqrt(a[j][j])
		logdet += 2 * math.Log(a[j][j])
		for i := j + 1; i < len(a); i++ {
			for k := range j {
				a[i][j] -= a[i][k] * a[j][k]
			}
			a[i][j] /= a[j][j]
		}
	}
	return logdet
}

// whiten solves L x = b.
func whiten(l [][]float64, b []float64) []float64 {
	x := make([]float64, len(b))
	for i := range b {
		x[i] = b[i]
		for k := range i {
			x[i] -= l[i][k] * x[k]
		}
		x[i] /= l[i][i]
	}
	return x
}

// consult evaluates the coefficients of m on y and on the h steps after it.
func consult(m *arima.Model, y []float64, h int) oracle {
	o := m.Order
	ar, ma, diff := polynomials(m)
	n, ds := len(y), len(diff)-1
	gamma := autocovariance(ar, ma, n+h)

	// row t of level: the weights of the earlier levels, and of the noise up to t, in y_t
	level := make([][]float64, n+h)
	for t := range level {
		level[t] = make([]float64, ds+n+h)
		level[t][ds+t] = 1
		for j := 1; j <= ds; j++ {
			if t-j >= 0 {
				for i, v := range level[t-j] {
					level[t][i] -= diff[j] * v
				}
			} else {
				level[t][j-t-1] -= diff[j]
			}
		}
	}
	rows := make([][]float64, n+h) // level times Gamma
	for t := range rows {
		rows[t] = make([]float64, n+h)
		for j := range n + h {
			for i := range t + 1 {
				rows[t][j] += level[t][ds+i] * gamma[max(i-j, j-i)]
			}
		}
	}
	cov := func(s, t int) float64 { return floats.Dot(rows[s], level[t][ds:]) }

	regress := func(t int) float64 {
		v := 0.0
		if m.HasConstant {
			v = m.Constant
			if o.D > 0 {
				v *= float64(t)
			}
		}
		return v
	}

	var there []int
	for t, v := range y {
		if !math.IsNaN(v) {
			there = append(there, t)
		}
	}
	v := make([][]float64, len(there))
	data := make([]float64, len(there))
	for i, s := range there {
		v[i] = make([]float64, len(there))
		for j := range i + 1 {
			v[i][j] = cov(s, there[j])
		}
		data[i] = y[s] - regress(s)
	}
	logdet := cholesky(v)
	data = whiten(v, data)
	drift := make([][]float64, ds) // columns of the flat prior, whitened
	for k := range drift {
		col := make([]float64, len(there))
		for i, s := range there {
			col[i] = level[s][k]
		}
		drift[k] = whiten(v, col)
	}
	info := make([][]float64, ds)
	for i := range info {
		info[i] = make([]float64, ds)
		for j := range i + 1 {
			info[i][j] = floats.Dot(drift[i], drift[j])
		}
	}
	logdet += cholesky(info)
	b := make([]float64, ds)
	for k := range b {
		b[k] = floats.Dot(drift[k], data)
	}
	b = whiten(info, b)
	nobs := float64(len(there) - ds)
	var out oracle
	out.sigma2 = (floats.Dot(data, data) - floats.Dot(b, b)) / nobs
	out.loglik = -0.5*nobs*(math.Log(2*math.Pi*out.sigma2)+1) - 0.5*logdet

	// kriging with levels that have a flat prior
	for t := n; t < n+h; t++ {
		c := make([]float64, len(there))
		for i, s := range there {
			c[i] = cov(s, t)
		}
		c = whiten(v, c)
		mean, variance := regress(t)+floats.Dot(c, data), cov(t, t)-floats.Dot(c, c)
		left := make([]float64, ds)
		for k := range left {
			left[k] = level[t][k] - floats.Dot(drift[k], c)
		}
		left = whiten(info, left)
		mean += floats.Dot(left, b)
		variance += floats.Dot(left, left)
		out.mean = append(out.mean, mean)
		out.sd = append(out.sd, math.Sqrt(variance*m.Sigma2Unbiased))
	}
	return out
}

type oracleCase struct {
	order    arima.Order
	constant bool
	missing  float64 // share
	n        int
}

func (c oracleCase) String() string {
	return fmt.Sprintf("%v constant=%v missing=%v n=%d", c.order, c.constant, c.missing, c.n)
}

var oracleCases = []oracleCase{
	{arima.Order{}, true, 0, 30},
	{arima.Order{P: 1}, true, 0, 30},
	{arima.Order{Q: 2}, false, 0, 40},
	{arima.Order{P: 2, Q: 1}, true, 0, 60},
	{arima.Order{P: 1, D: 1, Q: 1}, true, 0, 60},
	{arima.Order{P: 3, D: 2, Q: 2}, false, 0, 70},
	// few missing samples: each has its own column
	{arima.Order{P: 2, Q: 1}, true, 0.05, 50},
	{arima.Order{P: 1, D: 1, Q: 1}, true, 0.04, 60},
	// many missing samples: the filter for gaps is used
	{arima.Order{P: 2, Q: 2}, true, 0.4, 60},
	{arima.Order{P: 1, D: 1, Q: 1}, false, 0.3, 80},
	{arima.Order{P: 2, D: 2, Q: 1}, false, 0.3, 80},
}

// sample returns autocorrelated noise with a trend and gaps.
func (c oracleCase) sample(seed uint64) (y []float64) {
	rng := rand.New(rand.NewPCG(seed, 7))
	level, z, e1 := 50.0, 0.0, 0.0
	for t := range c.n {
		e := rng.NormFloat64()
		z = 0.6*z + e + 0.4*e1
		e1 = e
		v := z
		if c.order.D > 0 {
			level += 0.3 + 0.5*rng.NormFloat64()
			v += level
		}
		if rng.Float64() < c.missing && t > 0 {
			v = nan
		}
		y = append(y, v)
	}
	if c.missing > 0 { // also among the first samples, which differencing uses
		y[1] = nan
	}
	return y
}

func close2(a, b, tol float64) bool { return math.Abs(a-b) <= tol*max(1, math.Abs(b)) }

// checkForecast compares the forecast of m with that of the oracle.
func (c oracleCase) checkForecast(t *testing.T, m *arima.Model, want oracle) {
	t.Helper()
	mean, sd := m.Forecast(len(want.mean))
	for k := range mean {
		// the filter assumes that levels before the first known sample are known
		if !close2(mean[k], want.mean[k], 1e-4) || !close2(sd[k], want.sd[k], 1e-3) {
			t.Errorf("%v: step %d: %.7f ± %.7f, by definition %.7f ± %.7f", c, k+1, mean[k], sd[k], want.mean[k], want.sd[k])
			return
		}
	}
}

func TestLikelihoodAndForecastsAreThoseOfTheDefinition(t *testing.T) {
	for i, c := range oracleCases {
		for seed := range uint64(3) {
			y := c.sample(100*uint64(i) + seed)
			m, err := arima.Fit(y, c.order, arima.Options{Constant: c.constant})
			if err != nil {
				t.Errorf("%v: %v", c, err)
				continue
			}
			const h = 9
			want := consult(m, y, h)
			if !close2(m.LogLik, want.loglik, 1e-7) || !close2(m.Sigma2, want.sigma2, 1e-6) {
				t.Errorf("%v: log-likelihood %.9f, sigma2 %.9f; by definition %.9f, %.9f", c, m.LogLik, m.Sigma2, want.loglik, want.sigma2)
			}
			c.checkForecast(t, m, want)
		}
	}
}

// No change of a coefficient increases the likelihood of the definition.
func TestEstimatesAreAMaximum(t *testing.T) {
	need.Tier(t, need.Slow)
	for i, c := range oracleCases {
		y := c.sample(100 * uint64(i))
		m, err := arima.Fit(y, c.order, arima.Options{Constant: c.constant})
		if err != nil {
			t.Errorf("%v: %v", c, err)
			continue
		}
		best := consult(m, y, 0).loglik
		move := func(name string, at *float64, by float64) {
			old := *at
			*at += by
			if moved := consult(m, y, 0).loglik; moved > best+1e-6 {
				t.Errorf("%v: %s %f: log-likelihood %.8f, moved by %g %.8f", c, name, old, best, by, moved)
			}
			*at = old
		}
		for _, by := range []float64{-1e-3, 1e-3} {
			for name, group := range map[string][]float64{"ar": m.AR, "ma": m.MA} {
				for k := range group {
					move(fmt.Sprint(name, k+1), &group[k], by)
				}
			}
			if m.HasConstant {
				move("constant", &m.Constant, by*0.1)
			}
		}
	}
}

// After adding samples one at a time, the model agrees with the definition.
func TestUpdateContinues(t *testing.T) {
	for i, c := range oracleCases {
		y := c.sample(100*uint64(i) + 50)
		c.n += 25
		more := c.sample(100*uint64(i) + 50)
		c.n -= 25
		all := append(y[:c.n:c.n], more[c.n:]...)
		m, err := arima.Fit(y, c.order, arima.Options{Constant: c.constant})
		if err != nil {
			t.Errorf("%v: %v", c, err)
			continue
		}
		for s := c.n; s < len(all); s++ {
			one, sd1 := m.Forecast(1)
			surprise, sd := m.Update(all[s])
			if sd != sd1[0] || !math.IsNaN(all[s]) && !close2(surprise, all[s]-one[0], 1e-9) {
				t.Errorf("%v: surprise %f ± %f at a sample %f that was forecast as %f ± %f", c, surprise, sd, all[s], one[0], sd1[0])
			}
		}
		const h = 6
		c.checkForecast(t, m, consult(m, all, h))
	}
}

func TestUpdateAndForecastDoNotAllocate(t *testing.T) {
	for _, c := range []oracleCase{oracleCases[4], oracleCases[7], oracleCases[10]} {
		y := c.sample(1)
		m, err := arima.Fit(y, c.order, arima.Options{Constant: c.constant})
		if err != nil {
			t.Fatal(err)
		}
		mean, sd := make([]float64, 15), make([]float64, 15)
		i := 0
		n := testing.AllocsPerRun(200, func() {
			v := y[i%len(y)]
			if i%17 == 3 {
				v = nan
			}
			m.Update(v)
			m.ForecastInto(mean, sd)
			i++
		})
		if n != 0 {
			t.Errorf("%v: %v allocations", c, n)
		}
	}
}
