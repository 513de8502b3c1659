package predictor

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestFailoverRaisesFloor(t *testing.T) {
	for mode, want := range map[string]float64{"": 14000, failoverDrains: 14000, failoverReserve: 29000, failoverNone: 0} {
		synctest.Test(t, func(t *testing.T) {
			cfg := testConfig()
			cfg.Region, cfg.EventsShare = "us", 0.5
			s := serviceOf(t, cfg, &fake{load: flat})
			cfg.Failover = mode
			expect := func(regions string, want float64) {
				t.Helper()
				rest, err := s.feed.failover.update([]byte(`{"events":[]`+regions+`}`), cfg, s.log)
				if err != nil || string(rest) != `{"events":[]}` || s.published() != want {
					t.Errorf("%q with %q: published %v, want %v; %s, %v", mode, regions, s.published(), want, rest, err)
				}
			}
			const draining = `,"regions":{"us":{"clients":8000,"incoming":20000,"reserve":50000}}`
			expect(draining, want)
			expect(`,"regions":{"us":{"clients":8000}}`, want) // the other region is lost, and its clients are offline
			time.Sleep(demandLife + time.Second)
			expect(`,"regions":{"us":{"clients":28000}}`, 0)
			expect(draining, want)
			if got := s.feed.failover.addTo(5000); want > 0 && got != want+1000 {
				t.Errorf("%q: %v during an event", mode, got)
			}
			expect("", want) // from an older federation process
			time.Sleep(demandLife + time.Second)
			expect("", 0)
		})
	}
}

func TestFailoverIsValidated(t *testing.T) {
	for mode, want := range map[string]string{"reserv": "use drains, reserve or none", failoverReserve: "needs events_url"} {
		cfg := testConfig()
		cfg.Failover = mode
		if err := cfg.Validate(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", mode, err)
		}
	}
}

func TestLostRegionRaisesFloor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cfg := testConfig()
		cfg.Region = "us"
		s := serviceOf(t, cfg, &fake{load: flat})
		const after = `"us":{"clients":500},"ap":{}`
		for i, c := range []struct {
			wait    time.Duration
			regions string
			want    float64
		}{
			{0, `"us":{"clients":100},"ap":{},"eu":{"clients":1000}`, 0},
			{time.Minute, `"us":{"clients":400},"ap":{},"eu":{"clients":900}`, 0},
			{90 * time.Second, after, 600},
			{time.Second, after, 600},
			{demandLife, after, 0},
			{time.Second, after + `,"eu":{"clients":1000}`, 0},
			{time.Minute, after, 1000},
			{time.Second, after + `,"eu":{"clients":10}`, 1000},
			{time.Second, after + `,"eu":{"clients":990}`, 0},
		} {
			time.Sleep(c.wait)
			if _, err := s.feed.failover.update([]byte(`{"regions":{`+c.regions+`}}`), cfg, s.log); err != nil || s.published() != c.want {
				t.Errorf("report %d: published %v, want %v; %v", i, s.published(), c.want, err)
			}
		}
	})
}

func TestLossDuringDrainAddsBothRegions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cfg := testConfig()
		cfg.Region = "us"
		s := serviceOf(t, cfg, &fake{load: flat})
		for i, c := range []struct {
			regions string
			want    float64
		}{
			{`"us":{"clients":100},"ap":{"clients":600},"eu":{"clients":1000}`, 0},
			{`"us":{"clients":100,"incoming":500},"ap":{"clients":600,"incoming":500}`, 600},
			{`"us":{"clients":100,"incoming":500},"ap":{"clients":600,"incoming":500}`, 600},
			{`"us":{"clients":100,"incoming":1000}`, 1700},
		} {
			time.Sleep(90 * time.Second)
			if _, err := s.feed.failover.update([]byte(`{"regions":{`+c.regions+`}}`), cfg, s.log); err != nil || s.published() != c.want {
				t.Errorf("report %d: published %v, want %v; %v", i, s.published(), c.want, err)
			}
		}
	})
}
