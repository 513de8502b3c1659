package predictor

import (
	"slices"
	"time"

	"github.com/barrage-im/barrage/protocol/peer/headroom"
)

// lossWindow reaches back to before a region failed. Its edges stay in the reports until their leases expire, one by
// one, while the first clients are already counted elsewhere.
const lossWindow = 2 * time.Minute

// lostRegions notices regions that vanish from the reports. Their clients would otherwise show up in the load only
// as far as the edges have room for them.
type lostRegions struct {
	reports []regionReport
}

type regionReport struct {
	at      time.Time
	demands map[string]headroom.Demand
}

// observe returns the clients that a region had before others were lost, and its share of theirs. It
// returns each loss once.
func (l *lostRegions) observe(now time.Time, demands map[string]headroom.Demand, region string) (own, share float64) {
	current, active := demands[region]
	if !active {
		return 0, 0
	}
	before, lost := current.Clients, uint64(0)
	vanished := false // since the previous report
	for _, r := range l.reports {
		if now.Sub(r.at) > demandLife {
			continue
		}
		var sum uint64
		vanished = false
		for name, d := range r.demands {
			if _, there := demands[name]; !there {
				sum += d.Clients
				vanished = true
			}
		}
		if sum > 0 {
			before, lost = min(before, r.demands[region].Clients), max(lost, sum)
		}
	}
	// Old reports are dropped last, because the failure may also have interrupted the reports.
	l.reports = slices.DeleteFunc(l.reports, func(r regionReport) bool { return now.Sub(r.at) > lossWindow })
	l.reports = append(l.reports, regionReport{now, demands})
	if !vanished {
		return 0, 0
	}
	return float64(before), float64(lost) / float64(len(demands))
}
