package gate

import (
	"time"

	"github.com/barrage-im/barrage/protocol/cluster/problem"
)

// A lastOutage is the latest problem in which something fails that Barrage needs, such as a hook or a disk.
// It may harm the users of any region as a bad change does, because the leaders of their rooms can be anywhere.
type lastOutage struct {
	text     string
	listedAt time.Time
}

// note records the outages of one cluster.
func (o *lastOutage) note(now time.Time, ts *troubles) {
	for _, key := range ts.keys() {
		if found := ts.byKey[key]; found.origin == problem.OriginExternal {
			o.text = found.text
			o.listedAt = now
		}
	}
}

// current describes the outage, if users may still feel it; empty: they do not.
func (o *lastOutage) current(now time.Time) string {
	if now.Sub(o.listedAt) >= aftermath {
		return ""
	}
	return o.text
}

// usualService returns what to compare users' service with. Harm that they had during an outage excuses none without one.
func (r *round) usualService(before *baseline) *baseline {
	if !before.InOutage || r.outage != "" {
		return before
	}

	usual := *before
	usual.Symptoms = nil
	usual.Percent = nil
	return &usual
}

// doubt says why harm to users is no proof against the change; empty: no outage casts doubt on it.
func (r *round) doubt(before *baseline) string {
	switch {
	case r.outage != "":
		return "the cause may be another problem: " + r.outage
	case before.InOutage:
		return "the harm may be older: users also suffered before the wave, during an outage that has ended"
	}
	return ""
}
