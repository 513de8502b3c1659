package cmd

import (
	"fmt"
	"time"

	"github.com/barrage-im/barrage/predictor"
	"github.com/barrage-im/barrage/predictor/emdarima"
	"github.com/barrage-im/barrage/predictor/forecast"
	"github.com/barrage-im/barrage/predictor/study/sim"
)

// forecastQuantile is the quantile of the forecast maximum that the HPA gets as a metric.
// The service uses the same one without plan.per_pod.
const forecastQuantile = 0.95

// hpaWithForecast replays HPAs with two metrics: the current load, and the maximum that a
// method forecasts for the time until a new pod is ready.
func (o *simulateOptions) hpaWithForecast(t *sim.Trace, method string, perPod float64, s sim.Settings) (policyResult, error) {
	r := policyResult{Name: "hpa with " + method}
	step := time.Duration(t.StepSeconds) * time.Second
	lead := int((time.Duration(s.StartupSeconds)*time.Second + step - 1) / step)
	day := int(24 * time.Hour / step)
	modes, err := emdarima.New(lead, day)
	if err != nil {
		return r, err
	}
	f, err := forecast.New(forecast.Config{
		Horizon: lead, Quantiles: []float64{forecastQuantile}, Seasons: t.Seasons,
		Guest: modes, Alone: method == predictor.EMDARIMA,
	})
	if err != nil {
		return r, err
	}
	f.Fit(t.History, nil)
	var next forecast.Forecast
	known := f.Forecast(&next) == nil
	var policies []sim.Policy
	for i, target := range append([]float64{o.Target}, hpaTargets()...) {
		policies = append(policies, sim.Predictive(sim.NewHPA(target*perPod, s.Min), func(v sim.View) (float64, bool) {
			if i == 0 && v.StepDone { // once per tick, for the first policy
				f.Update(v.Step, nil)
				known = f.Forecast(&next) == nil
			}
			return max(next.Maximum[lead-1][0], o.Events.floor(t, s, v.Tick)), known
		}))
	}
	replays := sim.ReplayAll(t, perPod, s, policies...)
	r.Plotted, r.ready = replays[0].Score(t, perPod), replays[0].Ready
	r.Frontier = sim.NewFrontier(t, perPod, s, replays[1:])
	return r, nil
}

func checkForecastMethods(methods []string) error {
	for _, m := range methods {
		if m != predictor.Ensemble && m != predictor.EMDARIMA {
			return fmt.Errorf("told %.40q: use %s or %s", m, predictor.Ensemble, predictor.EMDARIMA)
		}
	}
	return nil
}
