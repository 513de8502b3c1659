package predictor

import (
	"encoding/json"
	"math"
	"net/http"
	"slices"
	"sync/atomic"
	"time"

	"github.com/barrage-im/barrage/protocol/cluster/problem/watch"
	"github.com/barrage-im/barrage/protocol/format/outlook"
)

// reportSteps is how much of the history a report has.
const reportSteps = 60

// A report serves the recent load and the forecast to federation processes, for the console.
type report struct {
	sample bool                            // the seed is made up; set before the service runs
	curves atomic.Pointer[outlook.Outlook] // nil until the history is learnt
}

// update copies the recent history and the forecast for the handler, because only the service's goroutine may read h and e.
func (r *report) update(h *history, e *engine) {
	o := &outlook.Outlook{Sample: r.sample}
	for i := max(len(h.load)-reportSteps, 0); i < len(h.load); i++ {
		if !math.IsNaN(h.load[i]) {
			o.History = append(o.History, outlook.LoadSample{TimeMS: h.begin().Add(time.Duration(i) * h.step).UnixMilli(), Load: tenths(h.load[i])})
		}
	}

	if e.hasForecast {
		low, high := slices.Index(e.levels, outlook.LowQuantile), slices.Index(e.levels, outlook.HighQuantile)
		for i, q := range e.forecast.Quantiles {
			o.Forecast = append(o.Forecast, outlook.ForecastStep{
				TimeMS: h.next.Add(time.Duration(i) * h.step).UnixMilli(), Median: tenths(e.forecast.Point[i]), Low: tenths(q[low]), High: tenths(q[high]),
			})
		}
	}
	r.curves.Store(o)
}

func (r *report) handler(s *service, leads func() bool, monitor *watch.Monitor) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		curves := r.curves.Load()
		if curves == nil {
			http.Error(w, "the predictor is still learning its history", http.StatusServiceUnavailable)
			return
		}

		o := *curves
		for _, p := range monitor.Problems() {
			o.Conditions = append(o.Conditions, outlook.Condition{Kind: p.GetKind(), Cause: p.GetCause()})
		}
		o.Region = s.cfg.Region
		o.Mode = s.cfg.Mode
		o.Leader = leads()
		o.StepMS = s.cfg.Step.Milliseconds()
		o.WantedLoad = tenths(s.wantedLoad().load)
		if perPod := s.cfg.Plan.PerPod; perPod > 0 {
			o.WantedEdges = int(math.Ceil(o.WantedLoad / perPod))
		}
		if load, known := s.current(); known {
			o.Load = &load
		}

		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(o) // the client may have disconnected
	}
}

func tenths(x float64) float64 { return math.Round(10*x) / 10 }
