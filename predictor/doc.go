// Package predictor is the process that lets a region scale ahead of demand. It reads the current
// load, forecasts it far enough ahead for new pods to start, and tells autoscalers which load to
// prepare for. This package reads the configuration and connects the packages below it.
//
// # From a sample to an autoscaler
//
//	demand     reads the load from Prometheus or from the edges; a partial reading is a lower bound
//	series     stores equally spaced samples, and repairs missing ones
//	forecast   an ensemble of models, weighted by their past accuracy, with calibrated quantiles
//	capacity   chooses the number of pods with the lowest expected cost
//	signal     fades the result to 0 when samples stop arriving
//	keda       serves it as an external scaler of KEDA
//	adapter    serves it as the external metrics API of Kubernetes
//	scale      adds the edges that the autoscaler's tolerance would leave out
//
// The packages arima, emd and emdarima contain statistical models. Models and decisions are pure: they
// have no clock and no I/O, and the same samples give the same result. So the backtests and
// simulations in study run the same code as production.
//
// # It only adds
//
// The predictor never removes a pod. An autoscaler uses the highest of its metrics, so the
// forecast can add pods early, but cannot remove pods that the current load needs. Without data the
// predictor reports 0 instead of an error, because an error would stop the autoscaler from scaling down.
//
// Several predictors may run in a region. All of them forecast and respond. Package lease elects one,
// whose metrics dashboards use, and which adds edges, stores the history and writes deletion costs.
//
// The command "barrage predictor" is in cmd.
package predictor
