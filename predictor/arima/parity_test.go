package arima_test

import (
	"encoding/json"
	"fmt"
	"math"
	"strings"
	"testing"

	"gonum.org/v1/gonum/floats"

	"github.com/barrage-im/barrage/predictor/arima"
	"github.com/barrage-im/barrage/predictor/study/public"
	"github.com/barrage-im/barrage/protocol/testkit/need"
)

var nan = math.NaN()

type forecastRef struct {
	Mean, Lo80, Hi80, Lo95, Hi95 []float64
}

type fixedRef struct {
	Series   string
	Log      bool
	Order    [3]int
	Seasonal [4]float64
	Mean     bool
	Coef, SE map[string]float64
	Sigma2   float64 `json:"sigma2_ml"`
	Unbiased float64 `json:"sigma2_unbiased"`
	LogLik   float64
	AICc     float64
	Forecast forecastRef
}

type modelsRef struct {
	Series   string
	Log      bool
	Order    [3]int
	Seasonal [4]float64
	LogLik   float64            `json:"llf_simple_differencing"`
	Coef     map[string]float64 `json:"params_simple_differencing"`
}

func (r fixedRef) key() string { return fmt.Sprint(r.Series, r.Log, r.Order, r.Seasonal) }

func (r modelsRef) key() string { return fmt.Sprint(r.Series, r.Log, r.Order, r.Seasonal) }

func orderOf(o [3]int) arima.Order { return arima.Order{P: o[0], D: o[1], Q: o[2]} }

// named returns the coefficients with R's names.
func named(m *arima.Model) map[string]float64 {
	out := map[string]float64{}
	for _, g := range []struct {
		name string
		c    []float64
	}{{"ar", m.AR}, {"ma", m.MA}} {
		for i, v := range g.c {
			out[fmt.Sprint(g.name, i+1)] = v
		}
	}
	if m.HasConstant {
		name := "intercept"
		if m.Order.D > 0 {
			name = "drift"
		}
		out[name] = m.Constant
	}
	return out
}

func classic(t testing.TB, name string, logged bool) []float64 {
	y := public.Values(t, "classic/"+name)
	if name == "treering" {
		y = y[len(y)-4000:]
	}
	if logged {
		for i := range y {
			y[i] = math.Log(y[i])
		}
	}
	return y
}

func TestFixedOrdersAgainstRAndStatsmodelsOnPublicSeries(t *testing.T) {
	need.Tier(t, need.Series)
	var r struct{ Fixed []json.RawMessage }
	public.ReadJSON(t, public.Path(t, "reference_R.json"), &r)
	var sm struct{ Fits []modelsRef }
	public.ReadJSON(t, public.Path(t, "reference_statsmodels.json"), &sm)
	other := map[string]modelsRef{}
	for _, f := range sm.Fits {
		other[f.key()] = f
	}
	for _, raw := range r.Fixed {
		// R writes an empty list if there are no coefficients
		raw = []byte(strings.ReplaceAll(string(raw), "[]", "{}"))
		var ref fixedRef
		if err := json.Unmarshal(raw, &ref); err != nil {
			t.Fatal(err)
		}
		if ref.Seasonal[0]+ref.Seasonal[1]+ref.Seasonal[2] > 0 {
			continue
		}
		y := classic(t, ref.Series, ref.Log)
		compareFixed(t, y, ref, other[ref.key()])
	}
}

// compareFixed compares a fit with R and statsmodels.
//
// For differenced series, R does not compute the likelihood of the differenced data: its
// diffuse levels have a variance of 1e6 sigma2 instead of an infinite one. This changes
// the log-likelihood by up to 3e-3 in either direction. So the test compares twice. By
// R's criterion, our coefficients must be at least as good as R's optimum. By the exact
// likelihood, R's coefficients must not be better than ours.
func compareFixed(t *testing.T, y []float64, ref fixedRef, other modelsRef) {
	t.Helper()
	const tol = 1e-4
	order := orderOf(ref.Order)
	m, err := arima.Fit(y, order, arima.Options{Constant: ref.Mean})
	if err != nil {
		t.Errorf("%s %v: %v", ref.Series, order, err)
		return
	}
	asR := m.LogLik
	if order.D > 0 {
		asR = criterionOfR(m, y)
		theirs := *m
		setNamed(&theirs, ref.Coef)
		if again := criterionOfR(&theirs, y); math.Abs(again-ref.LogLik) > 2e-5*max(1, math.Abs(ref.LogLik)/100) {
			t.Errorf("%s %v: R's criterion at R's coefficients is %f here, %f in R", ref.Series, order, again, ref.LogLik)
		}
	}
	if asR < ref.LogLik-tol {
		t.Errorf("%s %v: log-likelihood as R counts %f, R's %f", ref.Series, order, asR, ref.LogLik)
	}
	sm := "-"
	if other.LogLik != 0 {
		sm = fmt.Sprintf("%+.1e", m.LogLik-other.LogLik)
		if m.LogLik < other.LogLik-tol {
			t.Errorf("%s %v: log-likelihood %f, statsmodels' %f", ref.Series, order, m.LogLik, other.LogLik)
		}
	}
	coef, mean, sd := 0.0, 0.0, 0.0
	for name, v := range named(m) {
		coef = max(coef, math.Abs(v-ref.Coef[name])/ref.SE[name])
	}
	means, sds := m.Forecast(len(ref.Forecast.Mean))
	for h := range means {
		refSD := (ref.Forecast.Hi95[h] - ref.Forecast.Lo95[h]) / 2 / 1.959963985
		mean = max(mean, math.Abs(means[h]-ref.Forecast.Mean[h])/refSD)
		sd = max(sd, math.Abs(sds[h]/refSD-1))
	}
	t.Logf("%-14s %-16v ours %14.6f  R %14.6f  as R counts %+.1e  statsmodels %s  coef/se %.0e  mean/sd %.0e  sd %.0e",
		ref.Series, order, m.LogLik, ref.LogLik, asR-ref.LogLik, sm, coef, mean, sd)
	if asR > ref.LogLik+tol {
		return // we found a better optimum than R
	}
	// R's sigma2 includes the cost of the levels' prior
	if coef > 0.005 || mean > 0.001 || sd > 0.02 {
		t.Errorf("%s %v: coefficients differ by %g standard errors, forecasts by %g, their deviations by %g", ref.Series, order, coef, mean, sd)
	}
}

// setNamed sets the coefficients from R's names.
func setNamed(m *arima.Model, c map[string]float64) {
	group := func(name string, n int) []float64 {
		out := make([]float64, n)
		for i := range out {
			out[i] = c[fmt.Sprint(name, i+1)]
		}
		return out
	}
	m.AR, m.MA = group("ar", len(m.AR)), group("ma", len(m.MA))
}

// criterionOfR returns the log-likelihood as R's arima computes it for differenced
// series: with a dense Kalman filter over the ARMA state and the levels, whose prior
// variance is 1e6 sigma2. Innovations with a variance above 1e4 sigma2 are ignored.
func criterionOfR(m *arima.Model, y []float64) float64 {
	phi, theta, diff := polynomials(m)
	r := max(len(phi)-1, len(theta))
	n := r + len(diff) - 1
	at := func(c []float64, i int) float64 {
		if i < len(c) {
			return c[i]
		}
		return 0
	}
	z := make([]float64, n) // y = z a
	z[0] = 1
	for j := r; j < n; j++ {
		z[j] = -diff[j-r+1]
	}
	// one row of T times a vector
	step := func(dst, a []float64) {
		for i := range r {
			dst[i] = -at(phi, i+1) * a[0]
			if i+1 < r {
				dst[i] += a[i+1]
			}
		}
		if n > r {
			dst[r] = floats.Dot(z, a)
			copy(dst[r+1:], a[r:n-1])
		}
	}
	noise := func(i, j int) float64 {
		if i >= r || j >= r {
			return 0
		}
		return at(theta, i) * at(theta, j)
	}
	matrix := func() [][]float64 {
		out := make([][]float64, n)
		for i := range out {
			out[i] = make([]float64, n)
		}
		return out
	}
	advance := func(p [][]float64) [][]float64 { // T P T' + R R'
		half, out := matrix(), matrix()
		for i := range p {
			step(half[i], p[i]) // rows of P T'
		}
		col, next := make([]float64, n), make([]float64, n)
		for j := range n {
			for i := range n {
				col[i] = half[i][j]
			}
			step(next, col)
			for i := range n {
				out[i][j] = next[i] + noise(i, j)
			}
		}
		return out
	}
	// the stationary part: covariance of the state, computed from the responses to noise
	p := matrix()
	state, next := make([]float64, n), make([]float64, n)
	for i := range r {
		state[i] = at(theta, i)
	}
	for range 6000 {
		for i := range r {
			for j := range r {
				p[i][j] += state[i] * state[j]
			}
		}
		step(next, state)
		state, next = next, state
		clear(state[r:])
	}
	for i := r; i < n; i++ {
		p[i][i] = 1e6
	}
	a := make([]float64, n)
	ssq, logs, used := 0.0, 0.0, 0
	gain := make([]float64, n)
	for _, v := range y {
		v -= floats.Dot(z, a)
		for i := range gain {
			gain[i] = floats.Dot(p[i], z)
		}
		f := floats.Dot(z, gain)
		if f < 1e4 {
			used++
			ssq += v * v / f
			logs += math.Log(f)
		}
		for i := range a {
			a[i] += gain[i] * v / f
			for j := range a {
				p[i][j] -= gain[i] * gain[j] / f
			}
		}
		step(next, a)
		a, next = next, a
		p = advance(p)
	}
	k := float64(used)
	return -0.5 * (k*(math.Log(2*math.Pi*ssq/k)+1) + logs)
}

type autoRef struct {
	Series, Variant string
	Order           [3]int
	Seasonal        [4]float64
	LogLik, AICc    float64
}

func TestAutoAgainstROnPublicSeries(t *testing.T) {
	need.Tier(t, need.Series)
	var r struct{ Auto []autoRef }
	public.ReadJSON(t, public.Path(t, "reference_R.json"), &r)
	type key struct {
		series string
		log    bool
	}
	found := map[key]*arima.Model{}
	for _, ref := range r.Auto {
		if ref.Seasonal[3] > 1 {
			continue // R has also tried seasonal terms
		}
		// R's AICc of differenced models includes the same prior as its likelihood
		tol := 2e-4
		if ref.Order[1] > 0 {
			tol = 1e-2
		}
		k := key{ref.Series, ref.Variant == "log"}
		m := found[k]
		if m == nil {
			var err error
			if m, err = arima.Auto(classic(t, k.series, k.log), arima.Options{}); err != nil {
				t.Errorf("%s: %v", ref.Series, err)
				continue
			}
			found[k] = m
		}
		if order := orderOf(ref.Order); m.Order != order && m.AICc > ref.AICc+tol {
			t.Errorf("%s: AICc %f, R %f", ref.Series, m.AICc, ref.AICc)
		}
		t.Logf("%-14s %-28s R %-16v %12.4f  ours %-16v const %-5v %12.4f  %+.4f", ref.Series, ref.Variant, orderOf(ref.Order), ref.AICc, m.Order, m.HasConstant, m.AICc, m.AICc-ref.AICc)
	}
}

// The same comparison for a few short series that are part of the repository, so it runs
// everywhere.
func TestFixedOrdersAgainstCommittedReference(t *testing.T) {
	var r struct {
		Fixed []struct {
			fixedRef
			StatsmodelsLogLik float64 `json:"llf_simple_differencing"`
			Y                 []*float64
		}
	}
	public.ReadJSON(t, "testdata/reference.json", &r)
	if len(r.Fixed) < 6 {
		t.Fatalf("%d cases", len(r.Fixed))
	}
	for _, ref := range r.Fixed {
		var y []float64
		for _, v := range ref.Y {
			if v == nil {
				y = append(y, nan)
			} else {
				y = append(y, *v)
			}
		}
		if ref.Log {
			for i, v := range y {
				y[i] = math.Log(v)
			}
		}
		compareFixed(t, y, ref.fixedRef, modelsRef{LogLik: ref.StatsmodelsLogLik})
	}
}

// For a week of minutes, R stops at 16646.28 from its default start, but reaches 16649.66
// from another one.
func TestWeeklyFitConvergesOnPublicSeries(t *testing.T) {
	need.Tier(t, need.Series)
	y := public.Values(t, "wc98_group_1min")[7999:18079]
	for i, v := range y {
		y[i] = math.Log(v)
	}
	m, err := arima.Fit(y, arima.Order{P: 2, D: 1, Q: 2}, arima.Options{})
	if err != nil {
		t.Fatal(err)
	}
	t.Logf("%d samples, log-likelihood %.4f", len(y), m.LogLik)
	if m.LogLik < 16649.655 {
		t.Errorf("log-likelihood %.4f", m.LogLik)
	}
	// a dense filter gives the same value, so it is not an error of the fast one
	if dense := criterionOfR(m, y); math.Abs(dense-m.LogLik) > 0.01 {
		t.Errorf("log-likelihood %.4f, by a dense filter %.4f", m.LogLik, dense)
	}
}
