package predictor

import (
	"encoding/json"
	"math"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"

	"github.com/barrage-im/barrage/protocol/cluster/problem/watch"
	"github.com/barrage-im/barrage/protocol/format/outlook"
)

func TestReportContinuesHistoryWithForecast(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cfg := testConfig()
		s, stop := begin(t, cfg, &fake{load: daily})
		defer stop()
		synctest.Sleep(3 * cfg.Step)
		w := httptest.NewRecorder()
		s.report.handler(s, func() bool { return true }, watch.New(nil))(w, httptest.NewRequestWithContext(t.Context(), http.MethodGet, outlook.Path, nil))
		var o outlook.Outlook
		if err := json.Unmarshal(w.Body.Bytes(), &o); err != nil || o.Sample || o.Load == nil || len(o.History) != reportSteps || len(o.Forecast) != cfg.horizon() {
			t.Fatalf("%v: %s", err, w.Body)
		}
		now := time.Now().Truncate(cfg.Step)
		if last := o.History[reportSteps-1]; last.TimeMS != now.UnixMilli() || last.Load != tenths(daily(now)) {
			t.Errorf("the history ends with %+v at %v", last, now)
		}
		for i, f := range o.Forecast {
			at := now.Add(time.Duration(i+1) * cfg.Step)
			if f.TimeMS != at.UnixMilli() || f.Low > f.Median || f.Median > f.High || math.Abs(f.Median/daily(at)-1) > 0.1 {
				t.Errorf("step %d is %+v, want about %.0f", i, f, daily(at))
			}
		}
	})
}
