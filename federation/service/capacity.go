package service

import (
	"cmp"
	"encoding/json"
	"slices"
	"time"

	"github.com/barrage-im/barrage/federation/region"
	"github.com/barrage-im/barrage/protocol/format/outlook"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// forecastStale is the age from which a report is out of date: several in a row are missing.
const forecastStale = 30 * time.Second

// RegionCapacity compares a region's load with its forecast and with the spare capacity of the other regions.
type RegionCapacity struct {
	Name       string            `json:"name"`
	State      string            `json:"state" enum:"state"`
	Clients    uint64            `json:"clients"`
	Edges      int               `json:"edges" doc:"that are attached to core"`
	Failover   region.Failover   `json:"failover"`
	Obstacles  []region.Obstacle `json:"obstacles"`
	Predictors []PredictorReport `json:"predictors" doc:"one for each of its clusters that has reported in the last hour"`
}

// A PredictorReport is the last known outlook of a predictor.
type PredictorReport struct {
	outlook.Outlook

	Cluster string `json:"cluster,omitempty"`
	AgeMS   uint32 `json:"age_ms" doc:"since it was read from the predictor"`
	Problem string `json:"problem,omitempty" doc:"why the forecast is missing or out of date"`
}

// Capacity describes all regions. Of several copies of a forecast, it uses the newest.
func Capacity(view *region.View, copies []*rpc.Forecast) []RegionCapacity {
	// Sort the newest copy of each cluster first. The loop below keeps only the first one that it sees.
	copies = slices.SortedFunc(slices.Values(copies), func(a, b *rpc.Forecast) int {
		return cmp.Or(cmp.Compare(a.GetCluster(), b.GetCluster()), cmp.Compare(a.GetAgeMs(), b.GetAgeMs()))
	})

	all := []RegionCapacity{}
	for _, r := range view.Regions {
		c := RegionCapacity{r.Name, r.State, r.Sessions, len(r.Edges), r.Failover, r.Obstacles, []PredictorReport{}}
		for _, f := range copies {
			if f.GetRegion() == r.Name && !slices.ContainsFunc(c.Predictors, func(p PredictorReport) bool { return p.Cluster == f.GetCluster() }) {
				c.Predictors = append(c.Predictors, decodeForecast(f))
			}
		}
		all = append(all, c)
	}
	return all
}

// StrayForecasts returns the unknown regions that predictors report for, sorted.
func StrayForecasts(view *region.View, copies []*rpc.Forecast) (names []string) {
	for _, f := range copies {
		if view.Region(f.GetRegion()) == nil && !isStale(f) {
			names = append(names, f.GetRegion())
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

func isStale(f *rpc.Forecast) bool { return int64(f.GetAgeMs()) > forecastStale.Milliseconds() }

func decodeForecast(f *rpc.Forecast) PredictorReport {
	p := PredictorReport{Cluster: f.GetCluster(), AgeMS: f.GetAgeMs()}
	err := json.Unmarshal(f.GetReport(), &p.Outlook)
	switch {
	case err != nil:
		p.Problem = "the report cannot be read; upgrade this federation process"
	case isStale(f):
		p.Problem = "the predictor no longer reports; check it and the federation processes of its cluster"
	case p.Load == nil:
		p.Problem = "the predictor cannot measure the load; see its log"
	case len(p.Forecast) == 0:
		p.Problem = "the predictor has too little history for a forecast"
	}

	// The API returns empty lists, never null.
	p.History = append([]outlook.LoadSample{}, p.History...)
	p.Forecast = append([]outlook.ForecastStep{}, p.Forecast...)
	return p
}
