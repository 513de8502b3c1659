package hpa_test

import (
	"math"
	"testing"
	"time"

	"github.com/barrage-im/barrage/predictor/hpa"
)

func TestController(t *testing.T) {
	type step struct {
		second, replicas int
		a, b             float64 // two metrics, in pods
		want             int
	}
	failed, reactive := math.NaN(), hpa.Reactive(2, 100)
	for name, c := range map[string]struct {
		rules hpa.Rules
		steps []step
	}{
		"tolerance":                     {reactive, []step{{0, 50, 55, 0, 50}, {600, 50, 45, 0, 50}, {615, 50, 55.1, 0, 56}}},
		"a tolerated metric keeps pods": {reactive, []step{{0, 50, 10, 46, 50}, {600, 50, 10, 46, 50}}},
		"the higher metric counts":      {reactive, []step{{0, 10, 12, 15, 15}}},
		"doubling, or four pods":        {reactive, []step{{0, 2, 90, 0, 6}, {15, 6, 90, 0, 6}, {30, 6, 90, 0, 12}}},
		"any size at once":              {hpa.Predictive(2, 100), []step{{0, 2, 90, 0, 90}, {15, 90, 1e30, 0, 100}}},
		"highest of the window":         {hpa.Default(2, 100), []step{{0, 50, 5, 0, 50}, {285, 50, 30, 0, 50}, {300, 50, 5, 0, 30}, {585, 30, 0, 0, 5}}},
		"five pods a minute":            {reactive, []step{{0, 90, 5, 0, 90}, {300, 90, 5, 0, 85}, {345, 85, 5, 0, 85}, {360, 85, 5, 0, 80}}},
		"a tenth, rounded up":           {reactive, []step{{0, 11, 1, 0, 11}, {300, 11, 1, 0, 9}, {360, 9, 1, 0, 8}}},
		"a failed metric":               {reactive, []step{{0, 10, 1, failed, 10}, {600, 10, 1, failed, 10}, {615, 10, 15, failed, 15}}},
		"a raise needs its metric":      {reactive, []step{{0, 10, 10, 10, 10}, {15, 20, 10, 10, 18}, {90, 20, 10, 20, 20}}},
		"the window adds no pods":       {reactive, []step{{0, 20, 20, 0, 20}, {15, 10, 10, 0, 10}}},
		"out of bounds":                 {reactive, []step{{0, 1, 50, 0, 2}, {15, 200, 1, 0, 100}, {30, 0, 50, 0, 0}}},
	} {
		controller := hpa.New(c.rules)
		for _, s := range c.steps {
			got := controller.Step(time.Duration(s.second)*time.Second, s.replicas, hpa.Metric{Value: 100 * s.a, Target: 100}, hpa.Metric{Value: 100 * s.b, Target: 100})
			if got != s.want {
				t.Errorf("%s: %+v: got %d", name, s, got)
			}
		}
	}
}
