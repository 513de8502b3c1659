package predictor

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"

	"github.com/barrage-im/barrage/predictor/demand"
)

func atLeast(load float64) error { return &demand.IncompleteError{Load: load, Err: errDown} }

func TestPartialReadingIsLowerBound(t *testing.T) {
	for _, perPod := range []float64{0, 100} {
		t.Run(fmt.Sprint(perPod), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				cfg := testConfig()
				cfg.History, cfg.Plan.PerPod = 6*time.Hour, perPod
				source := &fake{load: func(time.Time) float64 { return 1000 }}
				s, stop := begin(t, cfg, source)
				defer stop()
				for _, c := range []struct {
					bound float64
					lasts time.Duration
					want  float64
				}{
					{300, 4 * time.Minute, 1000},
					{4000, time.Minute, 4000},
					{500, 4 * time.Minute, 4000},
					{500, 2 * time.Hour, 500},
				} {
					source.set(func() { source.err = atLeast(c.bound) })
					synctest.Sleep(c.lasts)
					load, known := s.current()
					if got := s.published(); !known || load != c.want || got < c.want || got > 2*c.want {
						t.Errorf("%+v: load %v, known %v, published %v", c, load, known, got)
					}
				}
				stop()
				for _, y := range s.history.load {
					if y < 1000 || y > 1000 {
						t.Fatalf("the history has %v, which was never measured", y)
					}
				}
			})
		})
	}
}

func TestPartialFirstReadingCannotScaleDown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, stop := begin(t, testConfig(), &fake{err: atLeast(300), past: errNoPast})
		defer stop()
		synctest.Sleep(time.Minute)
		if _, known := s.current(); known || s.published() < 300 {
			t.Errorf("at first: known %v, published %v", known, s.published())
		}
		synctest.Sleep(partialRetention)
		if load, known := s.current(); !known || load != 300 {
			t.Errorf("later: load %v, known %v", load, known)
		}
	})
}

func TestPolicyCountsServingEdges(t *testing.T) {
	cfg := testConfig()
	cfg.History, cfg.Plan.PerPod = time.Hour, 100
	const dead = 0
	for _, readiness := range []int{http.StatusOK, http.StatusOK, http.StatusServiceUnavailable, dead} {
		edge := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path == "/readyz" {
				w.WriteHeader(readiness)
			}
			_, _ = io.WriteString(w, demand.Metric+" 100\n")
		}))
		t.Cleanup(edge.Close)
		if readiness == dead {
			edge.Close()
		}
		cfg.Demand.Edges = append(cfg.Demand.Edges, edge.URL+"/metrics")
	}
	source, err := demand.Open(cfg.Demand)
	if err != nil {
		t.Fatal(err)
	}
	defer source.Close()
	s := serviceOf(t, cfg, source)
	s.open(t.Context(), s.now())
	s.tick(t.Context(), s.now())
	if ready := s.engine.plan.(*podPlanner).ready; ready != 2 || s.load != 300 {
		t.Errorf("%d edges serve a load of %v, want 2 and 300", ready, s.load)
	}
}

func TestServicePublishesBeforeItIsReady(t *testing.T) {
	for name, c := range map[string]struct {
		source *fake
		want   float64
	}{
		"with a history":     {&fake{load: daily}, 1000},
		"without a history":  {&fake{load: daily, past: errNoPast}, 1000},
		"the source is down": {&fake{err: errDown, past: errDown}, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			cfg := testConfig()
			cfg.History = time.Hour
			s := serviceOf(t, cfg, c.source)
			published := make(chan float64, 1)
			s.onReady = func() { published <- s.published() }
			stop := inBackground(t, s.Run)
			defer stop()
			select {
			case got := <-published:
				if got < c.want {
					t.Errorf("%s: ready while publishing %v, want at least %v", name, got, c.want)
				}
			case <-time.After(time.Second):
				t.Errorf("%s: not ready", name)
			}
		})
	}
}
