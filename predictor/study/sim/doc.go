// Package sim replays a load trace with an autoscaler, in ticks of 15 s.
//
// It simulates a fleet whose pods need time to start and to drain, scaled by a
// HorizontalPodAutoscaler (HPA), alone or next to a predictor.
//
// The oracle is the cheapest plan for the known
// load. The frontier is the cost of a policy at each percentage of minutes with too few
// pods. Policies see only the past: the metric and the complete steps. All functions are
// pure.
//
// Simplifications: the load is linear between the middles of two steps, new pods get
// their share of the load at once, and the start-up time is constant.
package sim

// TickSeconds is the length of a tick: the interval at which the HPA decides.
const TickSeconds = 15
