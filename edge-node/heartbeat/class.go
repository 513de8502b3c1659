package heartbeat

import (
	"slices"
	"time"

	"github.com/barrage-im/barrage/protocol/cluster/idle"
)

// class is what an edge knows about the connections from one network, which are its members. A few of them, the
// probers, search for the network's idle timeout. The others use the interval that is estimated from the results.
type class struct {
	fromCore idle.Counts   // the observations that core had at the last exchange
	sent     idle.Counts   // observations that were sent to core since then
	unsent   idle.Counts   // observations that have not been sent yet
	sum      idle.Counts   // all observations together
	interval time.Duration // calculated from sum
	version  uint32
	hour     uint32 // the hour for which sum and interval were calculated

	members int
	used    uint32 // when the class was last used, in Unix seconds
	elected uint32 // when a prober was last chosen, in Unix seconds

	recent window      // how many members kept and lost their connections
	losses recentUsers // whose lost connections have been counted
	voted  recentUsers // whose search results have been counted

	pause    time.Duration // the longest Observation.Pause; it stands in until a prober has a result
	ceiling  ceiling       // the idle timeout of a proxy in front of the class, if one is known
	outdated bool          // sum gives an interval above the ceiling
}

// How probers are chosen.
const (
	proberShare = 0.05             // share of new members that become probers
	electEvery  = 10 * time.Minute // a search takes up to eight probes, so a class has less than one probe a minute
	// sureEnough is the number of observations from which a class trusts its estimate. With fewer, any member may become a
	// prober. Observations are weighted by age, so their number is not an integer.
	sureEnough = 2.5
	// A prober behind a second NAT may find a shorter timeout than the rest of its class has. So an estimate is disputed
	// if a prober has survived disputeAbove times as long. Any member may then become a prober, until the number of
	// observations reaches outvoting.
	outvoting    = 4.5
	disputeAbove = 1.25
)

// elect decides whether the calling member becomes a prober. A class with enough
// observations chooses only members that were drawn at random.
func (k *class) elect(now time.Time, drawn bool) bool {
	if k.alarmed(now) || now.Unix()-int64(k.elected) < int64(electEvery/time.Second) {
		return false
	}
	if !drawn && k.sure() && !k.outdated && !k.disputed() {
		return false
	}
	k.elected = unix(now)
	return true
}

func (k *class) sure() bool {
	alive, _ := k.sum.Total()
	return alive >= sureEnough
}

// disputed reports whether the estimate may come from one prober whose network is an exception.
func (k *class) disputed() bool {
	alive, _ := k.sum.Total()
	return alive < outvoting && slices.ContainsFunc(k.sum.Bins, func(b idle.Bin) bool {
		return b.Alive > 0 && float64(idle.Silence(b.At)) > disputeAbove*float64(k.interval)
	})
}

// vote adds the bracket that a prober has closed.
func (k *class) vote(o Observation, now time.Time) {
	k.unsent.Observe(o.Survived, false, idle.Unit, now)
	if o.Dead > 0 {
		k.unsent.Observe(o.Dead, true, idle.Unit, now)
	}
	k.update(now)
}

// MaxPause is the longest interval that a class takes from the pauses between messages. It is short,
// because it rests on one member.
const MaxPause = maxVisibleInterval

// unsureShare is the part of an estimate that is used while there are few observations,
// because the networks of a class differ a little.
const unsureShare = 0.95

// estimate returns what members are told. The caller sets Probe.
func (k *class) estimate(now time.Time) Estimate {
	if unix(now)/3600 != k.hour {
		k.update(now)
	}
	return Estimate{Interval: k.interval, Version: k.version, Since: k.sum.Epoch, Alarm: k.alarmed(now)}
}

// update calculates the sum of the observations and the interval.
func (k *class) update(now time.Time) {
	k.hour = unix(now) / 3600
	previousEpoch := k.sum.Epoch
	k.sum = k.fromCore.Clone()
	k.sum.Add(k.sent, now)
	k.sum.Add(k.unsent, now)
	if k.sum.Epoch != previousEpoch {
		k.pause = 0
	}

	interval := k.sum.Known()
	if !k.sure() {
		interval = time.Duration(float64(interval) * unsureShare)
	}
	if interval > 0 {
		k.pause = 0
	}
	interval = max(interval, k.pause)

	k.outdated = k.ceiling.exceeded(interval)
	if k.outdated {
		interval = k.ceiling.interval()
	}

	if interval != k.interval || k.sum.Epoch != previousEpoch {
		k.interval = interval
		k.version++
	}
}

// freeze is how long a class learns nothing after an alarm, because clients still report
// connections that were lost before the alarm.
const freeze = 5 * time.Minute

// alarmed reports whether the class has had an alarm recently: it lost so many connections that it discarded its
// observations. sum.Epoch is the time of the last alarm, in Unix seconds.
func (k *class) alarmed(now time.Time) bool {
	return k.sum.Epoch > 0 && now.Unix()-int64(k.sum.Epoch) < int64(freeze/time.Second)
}

// restart discards all observations, because the network has changed.
func (k *class) restart(now time.Time) {
	k.unsent = idle.Counts{Epoch: unix(now)}
	k.elected = 0
	k.recent = window{}
	k.update(now)
}

// dying reports whether many members have recently lost their connections.
func (k *class) dying() bool { return k.interval > 0 && k.recent.dying(k.members) }

// window counts recent outcomes of members. Each windowSpan that passes halves the old
// counts.
type window struct {
	span       int64
	kept, lost uint32
}

// Thresholds at which a class counts as dying.
const (
	windowSpan  = 5 * time.Minute
	minLosses   = 3  // lost connections of different users
	lossShare   = 20 // at least one in this many members
	acksPerLoss = 2  // and at least one loss for this many acknowledged heartbeats
)

func (w *window) count(lost bool, now time.Time) {
	if span := now.Unix() / int64(windowSpan/time.Second); span != w.span {
		past := min(max(span-w.span, 0), 31)
		w.span = span
		w.kept >>= past
		w.lost >>= past
	}
	if lost {
		w.lost++
	} else {
		w.kept++
	}
}

func (w window) dying(members int) bool {
	return w.lost >= max(minLosses, uint32(members/lossShare)) && w.lost*acksPerLoss >= w.kept
}

// without returns the counts without those of o.
func (w window) without(o window) window {
	return window{w.span, w.kept - min(o.kept, w.kept), w.lost - min(o.lost, w.lost)}
}

// How often one user counts.
const (
	voteEvery = time.Hour
	lossEvery = 10 * time.Minute
)

// recentUsers remembers which users have counted recently, so that one user cannot outvote the
// others.
type recentUsers [16]struct{ source, at uint32 }

// admit reports whether an observation counts. source is a hash of its user, who counts at most once in each period.
func (v *recentUsers) admit(source uint64, now time.Time, period time.Duration) bool {
	who := uint32(source ^ source>>32)
	at := unix(now)

	oldest := 0
	for i := range v {
		if v[i].source == who && v[i].at != 0 && at-v[i].at < uint32(period/time.Second) {
			return false
		}
		if v[i].at < v[oldest].at {
			oldest = i
		}
	}
	v[oldest].source, v[oldest].at = who, at
	return true
}
