package predictor

import (
	"slices"
	"time"

	"github.com/barrage-im/barrage/protocol/cluster/headroom"
)

// lossWindow is how long reports are kept. They must reach back to before a region failed, because it vanishes
// gradually: its edges' leases expire one by one, while its first clients are already counted elsewhere.
const lossWindow = 2 * time.Minute

// lostRegions notices regions that vanish from the reports. Their clients would otherwise show up in the load only
// as far as the edges have spare capacity for them.
type lostRegions struct {
	reports []regionReport
}

type regionReport struct {
	at      time.Time
	demands map[string]headroom.Demand
}

// A loss has the clients that the vanished regions had, by region.
type loss map[string]uint64

// undone reports whether the regions are back with most of their clients. Then only their leases had expired, as
// they do while edges cannot reach core.
func (l loss) undone(demands map[string]headroom.Demand) bool {
	for name, clients := range l {
		if demands[name].Clients < clients/2 {
			return false
		}
	}
	return len(l) > 0
}

// observe adds a report, and detects regions that have vanished since the previous one. own is the number
// of clients that the given region had before. share is how many more it must expect: the clients of the lost
// regions and those being drained, divided equally among the remaining regions. Each loss is returned once.
func (l *lostRegions) observe(now time.Time, demands map[string]headroom.Demand, region string) (own, share float64, lost loss) {
	current, active := demands[region]
	if !active {
		return 0, 0, nil
	}

	// Some clients may already have moved here. To get the numbers from before the failure, take the lowest count
	// of our own clients in the earlier reports, and the highest count of those that must move.
	lost = loss{}
	ownClients := current.Clients
	movingClients := uint64(0)
	vanished := false // since the previous report
	for _, r := range l.reports {
		if now.Sub(r.at) > demandLife {
			continue
		}

		var lostClients, draining uint64
		vanished = false // only the newest report decides this
		for name, d := range r.demands {
			draining += d.Incoming
			if _, there := demands[name]; !there {
				lostClients += d.Clients
				lost[name] = max(lost[name], d.Clients)
				vanished = true
			}
		}

		if lostClients > 0 {
			ownClients = min(ownClients, r.demands[region].Clients)
			movingClients = max(movingClients, lostClients+draining)
		}
	}

	// Drop old reports only after using them. If the failure also interrupted the reports, they are all that we have.
	l.reports = slices.DeleteFunc(l.reports, func(r regionReport) bool { return now.Sub(r.at) > lossWindow })
	l.reports = append(l.reports, regionReport{now, demands})
	if !vanished {
		return 0, 0, nil
	}
	return float64(ownClients), float64(movingClients) / float64(len(demands)), lost
}
