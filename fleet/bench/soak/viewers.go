package soak

import (
	"slices"
	"time"

	"github.com/barrage-im/barrage/protocol/history"
)

// longestSilences returns for each client the longest time between from and to in which it
// received no message. A client that has no events at all is missing.
func longestSilences(events []history.Event, from, to time.Duration) map[string]time.Duration {
	deliveries := map[string][]time.Duration{}
	for _, e := range events {
		if deliveries[e.Client] == nil {
			deliveries[e.Client] = []time.Duration{from, to}
		}
		if at := time.Duration(e.At); e.Kind == history.Deliver && at > from && at < to {
			deliveries[e.Client] = append(deliveries[e.Client], at)
		}
	}

	longest := map[string]time.Duration{}
	for name, times := range deliveries {
		slices.Sort(times)
		for i, at := range times[1:] {
			longest[name] = max(longest[name], at-times[i])
		}
	}
	return longest
}

// reportViewers adds the silences of the read-only clients while the others were publishing.
func (r *run) reportViewers(rep *Report, began time.Time, elapsed time.Duration) {
	if r.opt.Viewers == 0 {
		return
	}

	from := began.Sub(r.group.Begin)
	silences := longestSilences(r.group.History.Events(), from, from+elapsed)
	rep.Viewers = r.opt.Viewers
	for i := r.opt.Clients; i < len(r.group.Members); i++ {
		silence := float64(silences[r.group.Members[i].Name].Milliseconds())
		region := &rep.Regions[r.regionOf(i)]
		region.ViewerSilence = max(region.ViewerSilence, silence)
		rep.ViewerSilence = max(rep.ViewerSilence, silence)
	}
}
