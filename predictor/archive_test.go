package predictor

import (
	"context"
	"log/slog"
	"maps"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"
)

type configMap struct {
	data      map[string][]byte
	downUntil time.Time
}

func (m *configMap) EditConfigMap(ctx context.Context, _ string, edit func(map[string][]byte) bool) error {
	if ctx.Err() != nil || time.Now().Before(m.downUntil) {
		return errDown
	}
	if data := maps.Clone(m.data); edit(data) {
		m.data = data
	}
	return nil
}

func TestHistoryOutlivesPods(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := &configMap{data: map[string][]byte{}}
		pod := func(region string, leads bool, load float64) *service {
			cfg := cpuConfig()
			cfg.Region = region
			s := serviceOf(t, cfg, edgesUsing(0, load))
			s.archive = newArchive(s, m, func() bool { return leads })
			defer inBackground(t, s.Run)()
			synctest.Sleep(3*time.Minute + time.Second) // less than state_every, so only the shutdown saves
			return s
		}
		expect := func(s *service, failed bool, want ...float64) {
			t.Helper()
			got := slices.Compact(slices.DeleteFunc(s.history.load, func(y float64) bool { return !(y > 0) }))
			if n := testutil.ToFloat64(s.archive.errors); !slices.Equal(got, want) || (n > 0) != failed {
				t.Errorf("history %v after %v errors, want %v", got, n, want)
			}
		}
		pod("eu", true, 1)
		expect(pod("eu", false, 2), false, 1, 2)
		expect(pod("typo", true, 3), false, 3)
		m.downUntil = time.Now().Add(5 * time.Minute)
		expect(pod("eu", true, 4), true, 4)
		expect(pod("eu", true, 5), true, 1, 5)
		expect(pod("eu", true, 6), false, 1, 5, 6)
		for key := range m.data {
			m.data[key] = []byte("damaged")
		}
		expect(pod("eu", true, 7), true, 7)
		expect(pod("eu", true, 8), false, 7, 8)
	})
}

func TestFailedSaveIsRetriedSoon(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := &configMap{data: map[string][]byte{}}
		cfg := cpuConfig()
		s := serviceOf(t, cfg, edgesUsing(0, 1))
		s.archive = newArchive(s, m, func() bool { return true })
		defer inBackground(t, s.Run)()

		synctest.Sleep(cfg.StateEvery - time.Minute + time.Second)
		m.downUntil = time.Now().Add(2 * time.Minute)
		synctest.Sleep(3 * time.Minute)

		if len(m.data) == 0 {
			t.Error("the history is not saved a minute after the API server has returned")
		}
	})
}

func TestArchiveFitsConfigMap(t *testing.T) {
	a := newArchive(serviceOf(t, testConfig(), &fake{}), nil, nil)
	random := rand.New(rand.NewPCG(1, 2))
	for steps, fits := range map[int]bool{Default().length(): true, 2 * Default().length(): false} {
		h := &history{step: time.Minute, limit: steps}
		for range steps {
			h.add(random.Float64(), []float64{random.Float64()}) // these hardly compress
		}
		data := map[string][]byte{"other": make([]byte, maxArchive/2)}
		if err := a.put(data, h); (err == nil) != fits || fits && data["other"] != nil {
			t.Errorf("%d steps: %d entries, %v", steps, len(data), err)
		}
	}
}

func TestSeedIsLearntWithoutStoredHistory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cfg, dir := testConfig(), t.TempDir()
		cfg.Seed, cfg.State = filepath.Join(dir, "seed.csv"), filepath.Join(dir, "state")
		for _, value := range []string{"70", "99"} {
			writeFile(t, cfg.Seed, "time,value\n1999-12-31T23:50:00Z,10\n1999-12-31T23:55:00Z,"+value+"\n")
			s, stop := begin(t, cfg, edgesUsing(0, 5))
			stop()
			if load, _ := s.current(); s.history.samples() != 10 || !slices.Contains(s.history.load, 70) || load != 5 {
				t.Errorf("seed %s: %d samples, and a current load of %v", value, s.history.samples(), load)
			}
		}
		writeFile(t, cfg.Seed, "no table")
		if _, err := readSeed(cfg.Seed, slog.New(slog.DiscardHandler)); err == nil {
			t.Error("an invalid seed was accepted")
		}
	})
}
