package activity

import (
	"fmt"
	"testing"
	"time"

	"github.com/barrage-im/barrage/protocol/rpc"
)

func TestForecastsAreBoundedAndExpire(t *testing.T) {
	var f Forecasts
	now := time.Unix(1000, 0)
	if f.Record(&rpc.Forecast{Region: "eu", Report: make([]byte, maxForecastBytes)}, now) == nil {
		t.Error("an oversized forecast was kept")
	}
	for i := range maxForecasts + 1 {
		if err := f.Record(&rpc.Forecast{Region: "eu", Cluster: fmt.Sprint(i)}, now); (err != nil) != (i == maxForecasts) {
			t.Errorf("cluster %d: %v", i, err)
		}
	}
	if err := f.Record(&rpc.Forecast{Region: "eu", Cluster: "7"}, now.Add(forecastTTL)); err != nil {
		t.Errorf("replacing a forecast at the limit: %v", err)
	}
	if all := f.All(now.Add(forecastTTL + time.Second)); len(all) != 1 || all[0].Cluster != "7" || all[0].AgeMs != 1000 {
		t.Errorf("got %v", all)
	}
}
