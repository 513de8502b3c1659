package sim

import (
	"math"
	"time"

	"github.com/barrage-im/barrage/predictor/hpa"
)

// MaxPods is the upper bound of the simulated autoscalers.
const MaxPods = 100_000

// Rules returns the HPA rules that a fleet file or the Helm chart generates if the predictor's mode is "publish".
func (s Settings) Rules() hpa.Rules { return hpa.Predictive(s.Min, MaxPods) }

// Reactive is an HPA alone, with a target for the load per pod.
func Reactive(rules hpa.Rules, target float64) Policy {
	controller := hpa.New(rules)
	return func(v View) int {
		return controller.Step(time.Duration(v.Tick)*hpa.Period, v.Replicas, hpa.Metric{Value: v.Load, Target: target})
	}
}

// Predictive is a predictor next to an HPA, as they are deployed. plan returns the number of pods that the predictor
// wants. It raises the replicas to that number, and the HPA gets it as a second metric. Only the HPA removes pods.
func Predictive(rules hpa.Rules, target float64, plan Policy) Policy {
	controller := hpa.New(rules)
	return func(v View) int {
		planned := plan(v)
		raised := max(v.Replicas, min(planned, rules.Max))
		return controller.Step(time.Duration(v.Tick)*hpa.Period, raised, hpa.Metric{Value: v.Load, Target: target}, hpa.Metric{Value: float64(planned), Target: 1})
	}
}

// Pods returns the number of pods for a load. Subtracting 1e-9 keeps a rounding error from adding a pod
// if the load is an exact multiple of perPod.
func Pods(load, perPod float64) int { return int(min(math.Ceil(load/perPod-1e-9), MaxPods)) }

// Targets returns the utilisations at which an HPA is replayed.
func Targets() []float64 {
	return []float64{.4, .45, .5, .55, .6, .65, .7, .75, .8, .825, .85, .875, .9, .925, .95, 1}
}

// CheapestHPAs returns the frontier of HPAs with the default tolerance. It tries each target with Kubernetes' default
// behavior and with the rendered one, on the newest load and on the mean of a minute.
func CheapestHPAs(t *Trace, capacity float64, s Settings) Frontier {
	var all Frontier
	for _, rules := range []hpa.Rules{hpa.Default(s.Min, MaxPods), s.Rules()} {
		newest := func(target float64) Policy { return Reactive(rules, target*capacity) }
		all = append(all, Sweep(t, capacity, s, Targets(), newest)...)
		all = append(all, Sweep(t, capacity, s, Targets(), func(target float64) Policy { return averaged(newest(target)) })...)
	}
	return all.efficient()
}

// averaged gives a policy the mean load of the last minute in place of the newest.
func averaged(p Policy) Policy {
	return func(v View) int {
		v.Load = v.Metric
		return p(v)
	}
}
