package predictor

import (
	"encoding/json"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/barrage-im/barrage/protocol/cluster/headroom"
)

// Values of Config.Failover.
const (
	failoverDrains  = "drains"
	failoverReserve = "reserve"
	failoverNone    = "none"
)

// demandLife is how long a failoverDemand applies after it was reported. It must be longer than a region's failover:
// meanwhile, disconnected clients appear in no report, and the federation process may be down.
const demandLife = 10 * time.Minute

// failover adds the clients of other regions to the announced load. They are not events, because
// the forecast must not learn from them.
type failover struct {
	mu      sync.Mutex       // guards the fields below
	recent  []failoverDemand // the oldest first
	lost    lostRegions
	missing bool // the last response had no demand for this region
}

// A failoverDemand is one report of how much capacity is needed for other regions.
type failoverDemand struct {
	own   float64 // the clients that are connected to this predictor's edges
	extra float64 // the clients of other regions for which these edges need capacity too; > 0
	at    time.Time
	lost  loss // nil for a drain or a reserve
}

func (d failoverDemand) expired() bool { return time.Since(d.at) > demandLife }

// update takes this region's demand from a response of events_url. It returns the response without
// the demands, which change all the time and are not stored.
func (f *failover) update(text []byte, cfg Config, log *slog.Logger) ([]byte, error) {
	var members map[string]json.RawMessage
	if json.Unmarshal(text, &members) != nil {
		return text, nil //nolint:nilerr // the parser of the events reports it
	}

	var demands map[string]headroom.Demand
	if raw := members["regions"]; raw != nil {
		if err := json.Unmarshal(raw, &demands); err != nil {
			return nil, fmt.Errorf("regions: %w", err)
		}
	}

	f.set(demands, cfg, log)
	delete(members, "regions")
	return json.Marshal(members)
}

func (f *failover) set(demands map[string]headroom.Demand, cfg Config, log *slog.Logger) {
	f.mu.Lock()
	defer f.mu.Unlock()

	d, found := demands[cfg.Region]
	expected := cfg.Failover == failoverReserve || cfg.Failover != failoverNone && len(demands) > 0
	if expected && !found && !f.missing {
		log.Warn("events_url reports no load for this region, so it gets no capacity for the clients of others; check that the region is active and named as on its edges, and upgrade barrage federation", "region", cfg.Region)
	}
	f.missing = expected && !found
	if demands == nil || cfg.Failover == failoverNone {
		return
	}

	extra := d.Incoming
	if cfg.Failover == failoverReserve {
		extra = d.Reserve
	}

	// Forget the demands that no longer apply, and add one if another region has just been lost.
	f.recent = slices.DeleteFunc(f.recent, func(d failoverDemand) bool { return d.expired() || d.lost.undone(demands) })
	if own, share, lost := f.lost.observe(time.Now(), demands, cfg.Region); share > 0 {
		log.Info("another region no longer serves; adding capacity for its clients", "clients", share)
		f.recent = append(f.recent, failoverDemand{own * cfg.EventsShare, share * cfg.EventsShare, time.Now(), lost})
	}

	if extra == 0 {
		return
	}
	if len(f.recent) == 0 {
		log.Info("capacity for the clients of other regions", "clients", extra, "from_drains", d.Incoming)
	}
	f.recent = append(f.recent, failoverDemand{float64(d.Clients) * cfg.EventsShare, float64(extra) * cfg.EventsShare, time.Now(), nil})
}

// addTo returns the load of the announced events plus the clients expected from other regions.
// An announced load already includes the region's own clients, so only the larger of the two counts.
func (f *failover) addTo(announced float64) float64 {
	f.mu.Lock()
	defer f.mu.Unlock()
	load := announced
	for _, d := range f.recent {
		if !d.expired() {
			load = max(load, max(announced, d.own)+d.extra)
		}
	}
	return load
}
