package hpa

import "time"

// Period is the time between two decisions of the controller.
const Period = 15 * time.Second

// defaultTolerance applies unless the cluster or the autoscaler sets another one.
const defaultTolerance = 0.1

// Rules are the bounds and the behavior of an autoscaler.
type Rules struct {
	Min, Max int
	Up, Down Direction
}

// A Direction is behavior.scaleUp or behavior.scaleDown.
type Direction struct {
	Tolerance float64       // share by which a metric may miss its target without effect
	Window    time.Duration // of stabilization
	Percent   int           // largest change within Period; 0: no such policy
	Pods      int           // the same, as a number of pods
	Period    time.Duration
	SelectMin bool // the policy that allows the smaller change applies, instead of the larger
}

// Default returns the documented default behavior of Kubernetes.
func Default(minPods, maxPods int) Rules {
	return Rules{
		Min: minPods, Max: maxPods,
		Up:   Direction{Tolerance: defaultTolerance, Percent: 100, Pods: 4, Period: Period},
		Down: Direction{Tolerance: defaultTolerance, Window: 5 * time.Minute, Percent: 100, Period: Period},
	}
}

// Reactive returns the rules of the edges' autoscaler while no predictor publishes.
func Reactive(minPods, maxPods int) Rules {
	r := Default(minPods, maxPods)
	r.Up.Period = 30 * time.Second
	r.Down.Percent = 10
	r.Down.Pods = 5
	r.Down.Period = time.Minute
	r.Down.SelectMin = true
	return r
}

// Predictive returns the rules of the edges' autoscaler in the predictor's mode publish.
func Predictive(minPods, maxPods int) Rules {
	r := Reactive(minPods, maxPods)
	r.Up.Pods = maxPods
	r.Up.Period = Period
	return r
}
