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

// hpaWithForecast replays HPAs that get a plain forecast as a second metric: the highest load that the method
// expects until a new pod is ready. Neither the capacity policy nor the detection of regular shows is used.
func (o *simulateOptions) hpaWithForecast(t *sim.Trace, method string, perPod float64, s sim.Settings) (policyResult, error) {
	step := time.Duration(t.StepSeconds) * time.Second
	lead := int((time.Duration(s.StartupSeconds)*time.Second + step - 1) / step)
	day := int(24 * time.Hour / step)
	emdExpert, err := emdarima.New(lead, day)
	if err != nil {
		return policyResult{}, err
	}
	f, err := forecast.New(forecast.Config{
		Horizon: lead, Quantiles: []float64{forecastQuantile}, Seasons: t.Seasons,
		External: emdExpert, Alone: method == predictor.EMDARIMA,
	})
	if err != nil {
		return policyResult{}, err
	}

	f.Fit(t.History, nil)
	var next forecast.Forecast
	hasForecast := f.Forecast(&next) == nil

	var policies []sim.Policy
	for i, target := range append([]float64{o.Target}, sim.Targets()...) {
		policies = append(policies, sim.Predictive(s.Rules(), target*perPod, func(v sim.View) int {
			// All policies share the forecaster, so only the first one passes each completed step to it.
			if i == 0 && v.StepDone {
				f.Update(v.Step, nil)
				hasForecast = f.Forecast(&next) == nil
			}

			load := max(v.Load, o.Events.floor(t, s, v.Tick))
			if hasForecast {
				load = max(load, next.Maximum[lead-1][0])
			}
			return sim.Pods(load, target*perPod)
		}))
	}
	return replayPolicies("hpa with "+method, t, perPod, s, policies...), nil
}

func checkForecastMethods(methods []string) error {
	for _, m := range methods {
		if m != predictor.Ensemble && m != predictor.EMDARIMA {
			return fmt.Errorf("told %.40q: use %s or %s", m, predictor.Ensemble, predictor.EMDARIMA)
		}
	}
	return nil
}
