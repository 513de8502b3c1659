package predictor

import (
	"bytes"
	"crypto/tls"
	"fmt"
	"log/slog"
	"math"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"
)

// announce gives cfg a file with one event. A bubble's time begins at midnight.
func announce(t *testing.T, cfg *Config, event string) {
	t.Helper()
	cfg.Events, cfg.History = filepath.Join(t.TempDir(), "events.yaml"), time.Hour
	writeFile(t, cfg.Events, "events: [{"+event+"}]\n")
}

const nightly = "start: 01:10, end: 01:40, repeat: daily, timezone: Europe/Berlin, size: 72000"

func flat(time.Time) float64 { return 8000 }

func TestAnnouncedEventIsFloor(t *testing.T) {
	for name, change := range map[string]func(*Config, *fake){
		"quantile":      func(*Config, *fake) {},
		"per_pod":       func(c *Config, _ *fake) { c.Plan.PerPod = 2000 },
		"emd-arima":     func(c *Config, _ *fake) { c.Forecast.Method = EMDARIMA },
		"no history":    func(_ *Config, f *fake) { f.past = errDown },
		"no load":       func(c *Config, f *fake) { c.Plan.PerPod, f.past, f.err = 2000, errDown, errDown },
		"fading":        func(_ *Config, f *fake) { f.err = errDown },
		"forecast-only": func(c *Config, _ *fake) { c.Mode = ForecastOnly },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				cfg, source := testConfig(), &fake{load: flat}
				announce(t, &cfg, nightly)
				change(&cfg, source)
				s, stop := begin(t, cfg, source)
				defer stop()
				for since := time.Second; since < time.Hour; since += 29 * time.Second {
					got, on := s.wantedLoad().load, since >= 8*time.Minute && since < 40*time.Minute
					if on && (got < 72000 || got > 80000) || (since < 8*time.Minute || since > 55*time.Minute) && got > 20000 {
						t.Fatalf("%v at %v", got, since)
					}
					if cfg.Mode == ForecastOnly {
						got = 0
					}
					if s.published() != got {
						t.Fatalf("published %v at %v; want %v", s.published(), since, got)
					}
					synctest.Sleep(29 * time.Second)
				}
			})
		})
	}
}

func TestFloorFollowsSourceClockAndPodLoad(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cfg := testConfig()
		announce(t, &cfg, nightly)
		cfg.Plan.PerPod, cfg.Plan.Overloaded, cfg.Demand.Prometheus, cfg.EventsShare = 2000, "overloaded", "http://127.0.0.1:1", 0.5
		s := serviceOf(t, cfg, &fake{load: flat, ahead: 9 * time.Minute})
		var err error
		if s.fleet, err = openFleet(cfg); err != nil {
			t.Fatal(err)
		}
		s.fleet.Close()
		s.fleet.ready, s.fleet.overloaded = &fake{load: func(time.Time) float64 { return 8 }}, &fake{load: func(time.Time) float64 { return 1 }}
		defer inBackground(t, s.Run)()
		synctest.Sleep(time.Minute + time.Second)
		learnt := testutil.ToFloat64(s.m.perPod)
		if pods := math.Ceil(s.published() / 2000); learnt > 1500 || pods < 36000/learnt || pods > 1.2*36000/learnt {
			t.Errorf("%v pods, each of which carries %v, for half of 72000", pods, learnt)
		}
	})
}

func TestPlanMaxBoundsWhatIsPublished(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cfg, source := testConfig(), &fake{load: flat}
		announce(t, &cfg, nightly)
		cfg.Plan.Max = 50000
		s := serviceOf(t, cfg, source)
		var log bytes.Buffer
		s.log = slog.New(slog.NewTextHandler(&log, nil))
		stop := inBackground(t, s.Run)
		defer stop()
		synctest.Sleep(15*time.Minute + time.Second)
		if s.published() != 50000 || s.wantedLoad().capped < 22000 {
			t.Errorf("during the event: %+v", s.wantedLoad())
		}
		synctest.Sleep(45 * time.Minute)
		source.set(func() { source.load = func(time.Time) float64 { return 1e12 } })
		synctest.Sleep(2 * time.Minute)
		if s.published() != 50000 {
			t.Errorf("with an absurd load: %+v", s.wantedLoad())
		}
		source.set(func() { source.err = errDown })
		synctest.Sleep(10 * time.Minute)
		if s.published() > 30000 {
			t.Errorf("the bounded load does not fade: %+v", s.wantedLoad())
		}
		stop()
		if strings.Count(log.String(), "above plan.max") != 2 {
			t.Errorf("the log has:\n%s", &log)
		}
	})
}

// The events of a server reach KEDA, the adapter and the metric, although no load is known. They
// stay in force when the server fails, also after a restart. Unreadable events do not affect the others.
func TestEventsOfAServerOutliveIt(t *testing.T) {
	var response atomic.Value
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/events" {
			http.NotFound(w, r)
			return
		}
		fmt.Fprint(w, response.Load())
	}))
	defer server.Close()
	now := time.Now()
	times := fmt.Sprintf(`"start": %q, "end": %q`, now.Add(time.Minute).Format(time.RFC3339), now.Add(time.Hour).Format(time.RFC3339))
	response.Store(`{"events": [{"size": "many"}, {` + times + `, "size": 9, "repeat": "yearly"}, {` + times + `, "size": 70000, "region": "local"}, {` + times + `, "size": 5, "region": "us"}]}`)
	cfg := testConfig()
	announce(t, &cfg, times+", size: 2000")
	cfg.Tick, cfg.Demand.Prometheus, cfg.EventsURL, cfg.State = time.Second, server.URL, server.URL+"/events", filepath.Join(t.TempDir(), "state")
	const age = `barrage_predictor_events_age_seconds{region="local"}`
	published := func(r *running) {
		t.Helper()
		_, body, err := get(t, trustingClient(t), r.adapter+"/apis/external.metrics.k8s.io/v1beta1/namespaces/live/barrage_predicted_load")
		if metric := r.metric(`barrage_predictor_published_load{region="local"}`); err != nil || !strings.Contains(body, `"72k"`) || metric != 72000 || r.published() != 72000 {
			t.Fatalf("KEDA %v, metric %v, adapter %s, %v", r.published(), metric, body, err)
		}
	}
	r := run(t, cfg)
	until(t, "the events are read", func() bool { return !math.IsInf(r.metric(age), 1) && r.published() > 2000 })
	published(r)
	if n := r.metric(errorsOf(errorEvents)); n != 1 {
		t.Errorf("%v errors are counted for an answer with unreadable events", n)
	}
	response.Store("{}")
	until(t, "an error is counted", func() bool { return r.metric(errorsOf(errorEvents)) > 1 })
	published(r)
	r.stop()

	r = run(t, cfg)
	until(t, "an error is counted after the restart", func() bool { return r.metric(errorsOf(errorEvents)) > 1 })
	published(r)
	if !math.IsInf(r.metric(age), 1) {
		t.Errorf("the stored events have the age %v", r.metric(age))
	}
	response.Store(`{"events": []}`)
	until(t, "the event is cancelled", func() bool { return r.published() < 72000 })
}

func TestFileOfEventsIsChecked(t *testing.T) {
	cfg := testConfig()
	if warnings, err := cfg.checkEvents(); warnings != nil || err != nil {
		t.Error(warnings, err)
	}
	for event, want := range map[string]int{nightly: 0, nightly + "}, {" + nightly: 1, "start: 2020-01-01 20:00Z, end: 21:00, size: 5": 1} {
		announce(t, &cfg, event)
		if warnings, err := cfg.checkEvents(); len(warnings) != want || err != nil {
			t.Error(event, warnings, err)
		}
	}
	announce(t, &cfg, "start: tomorrow")
	if _, err := cfg.checkEvents(); err == nil || cfg.Validate() != nil {
		t.Errorf("a bad file must be reported, but must not stop a predictor: %v, %v", err, cfg.Validate())
	}
}

func TestLogAndAgeShowProblemsOfEvents(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cfg := testConfig()
		announce(t, &cfg, "start: tomorrow")
		s := serviceOf(t, cfg, &fake{load: flat})
		var log bytes.Buffer
		s.log = slog.New(slog.NewTextHandler(&log, nil))
		s.feed.log = s.log
		change := func(text, wantText string, age float64) {
			t.Helper()
			log.Reset()
			writeFile(t, cfg.Events, text)
			s.readEvents()
			synctest.Sleep(time.Minute)
			if !strings.Contains(log.String(), wantText) || s.eventsAge() != age {
				t.Errorf("%s: the age is %v, and the log has %s", text, s.eventsAge(), &log)
			}
		}
		change("events: 1", "none of its events", math.Inf(1))
		if err := s.feed.use([]byte(`{"events": [{"start": "00:10Z", "end": "00:40", "repeat": "daily", "size": 72000}]}`), "test"); err != nil {
			t.Fatal(err)
		}
		change("events: [{"+nightly+"}]", "same times and size", 0)
		change("events: 1", "the previous one stays", 60)
	})
}

// trustingClient accepts the certificate that an adapter has made for itself.
func trustingClient(t *testing.T) *http.Client {
	c := &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}}
	t.Cleanup(c.CloseIdleConnections)
	return c
}
