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
