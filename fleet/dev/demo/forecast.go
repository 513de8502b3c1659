package demo

import (
	"context"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"time"

	"github.com/barrage-im/barrage/predictor"
)

// The size of a region's audience follows a sine wave with noise. It is small enough to be played by
// real clients, and changes fast enough for a visitor to see.
const (
	meanViewers = 24
	swing       = 12  // amplitude of the wave, in viewers
	noise       = 1.0 // standard deviation, in viewers
	period      = 40 * time.Minute

	// sampleLength is the length of the generated history. Training on several days would keep a small
	// machine busy for many seconds.
	sampleLength = 6 * time.Hour
)

// sampleViewers returns the size of a region's audience. It is the same throughout a minute.
func sampleViewers(region int, at time.Time) int {
	minute := at.Unix() / 60
	// Each region is a third of a period ahead of the previous one.
	wave := math.Sin(2 * math.Pi * (float64(minute)/period.Minutes() + float64(region)/3))
	random := rand.New(rand.NewPCG(uint64(region), uint64(minute)))
	return max(int(math.Round(meanViewers+swing*wave+noise*random.NormFloat64())), 1)
}

func sampleHistory(region int, now time.Time) []byte {
	csv := []byte("time,connections\n")
	for at := now.Add(-sampleLength).Truncate(time.Minute); !at.After(now); at = at.Add(time.Minute) {
		// A reading at the start of a minute still finds the audience of the previous one.
		csv = fmt.Appendf(csv, "%s,%d\n", at.UTC().Format(time.RFC3339), sampleViewers(region, at.Add(-time.Second)))
	}
	return csv
}

// runPredictor runs a region's predictor on a newly generated history. The predictor stores no state,
// so a restart leaves no gap in that history.
func runPredictor(ctx context.Context, demo Config, region int) error {
	r := demo.Regions[region]
	cfg := predictor.Default()
	cfg.Region = r.Name
	cfg.EventsURL = demo.EventsURL
	cfg.Demand.Edges = []string{r.Metrics}
	cfg.History = sampleLength
	cfg.Plan.PerPod = float64(r.Capacity)

	cfg.Seed = filepath.Join(demo.Dir, "sample-"+r.Name+".csv")
	if err := os.WriteFile(cfg.Seed, sampleHistory(region, time.Now()), 0o600); err != nil {
		return err
	}
	return predictor.RunSample(ctx, cfg, demo.Log.With("predictor", r.Name), r.Predictor)
}
