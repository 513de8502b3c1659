package gate

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/barrage-im/barrage/protocol/cluster/experience"
)

const (
	// A peak has at least these factors and these margins above the baseline.
	peakUsersFactor     = 1.25
	peakUsersMargin     = 20
	peakPublishesFactor = 2
	peakPublishesMargin = 10 // per second
	// aftermath is how long a peak, an outage or the trouble of other regions still explains harm when it has ended.
	aftermath = time.Minute

	// maxShared is how long a harm is waited out that unchanged regions have too. All regions share core, so the
	// change may be its cause after all.
	maxShared = 5 * time.Minute
	// maxBlocked is how long harm is waited out in total. A peak can last for hours, and so can ordinary growth.
	maxBlocked = 15 * time.Minute
	// drainAftermath is how long the canary gets to reconnect to a region that was drained.
	drainAftermath = time.Minute
	// maxPause is how long a soak continues while a new period has too few measurements.
	maxPause = time.Minute
	// maxOlderPause is how long an older problem pauses a wave. It may hide harm, but it may also last until a later wave repairs it.
	maxOlderPause = 5 * time.Minute
	// maxClockSkew is how much too long an edge's uptime may seem, because its start is known by its own clock.
	maxClockSkew = time.Minute
)

// A trial is the evaluation of one changed cluster.
type trial struct {
	commit    string
	baselines map[string]*baseline // of the clusters that were unchanged before the commit

	began      time.Time
	tookOver   bool      // another process has watched the wave begin
	oldEdgesAt time.Time // when edges that the wave replaces last had clients

	from        time.Time // where the period for the bounds begins
	calmFrom    time.Time // the same for the canary's faults, which get no second look
	disturbed   bool      // in the previous round
	drained     bool      // in the previous round
	secondLook  bool      // a bound was broken, and the period has begun again
	brokenSince time.Time // zero: the bounds are met
	measured    bool      // there have been enough measurements since the soak last had to start again
	peakAt      time.Time // the last time of a peak
	sharedAt    time.Time // when unchanged regions last suffered too
	sharedSince time.Time // zero: no harm is being waited out
	excused     string    // the harm that is being waited out, with its other cause

	usersSeen    bool          // a user has been connected since the wave was ready
	backEndsSeen bool          // the server API has served a request since the wave was ready
	blockedFor   time.Duration // for how long harm has been waited out in total
	returnedFor  time.Duration // see noteReturns
	disconnected persistence
}

func newTrial(h *history, now time.Time) *trial {
	return &trial{commit: h.Commit, baselines: parseBaselines(h.Before), began: now, tookOver: h.began.Equal(now), from: now, calmFrom: now}
}

// baselineOf returns an empty baseline if there is none. Every problem then counts as new.
func (t *trial) baselineOf(cluster string) *baseline {
	return cmp.Or(t.baselines[cluster], &baseline{})
}

func (t *trial) verdict(r *round, h *history) Verdict {
	// The delays that an update causes must not count afterwards either.
	if t.disturbed && !r.disturbed {
		t.from = r.now
		t.calmFrom = later(t.calmFrom, r.now)
		t.secondLook = false
	}
	t.disturbed = r.disturbed

	// Nor must the messages that the canary has lost to a drain.
	if t.drained && !h.drained {
		t.from = r.now.Add(drainAftermath)
		t.calmFrom = t.from
	}
	t.drained = h.drained

	if h.OldEdges {
		t.oldEdgesAt = r.now
	}

	t.usersSeen = t.usersSeen || h.users > 0
	t.notePeak(r, h)
	t.noteReturns(h)
	if t.excused != "" {
		t.blockedFor += min(h.elapsed, aftermath) // a longer gap is a pause of the rollout
	}

	p := h.since(t.from)
	var canary CanaryResult
	if h.Rules.Canary {
		if all := r.canary(h.Region, t.calmFrom); len(all.Faults) > 0 {
			return Verdict{Known: true, Broken: slices.Concat(all.Faults, all.Delays), Figures: all.Figures}
		}
		canary = r.canary(h.Region, p.from)
	}

	harms, older := t.findHarms(r, h, p, canary)
	figures := t.figures(h, p, canary, older)

	// A bound must stay broken for a while, in which status can list the cause.
	breaksBound := slices.ContainsFunc(harms, func(found harm) bool { return found.counted })
	switch {
	case breaksBound:
		t.brokenSince = cmp.Or(t.brokenSince, r.now)
	case p.length >= experience.Window:
		t.brokenSince = time.Time{}
	}

	looksLongEnough := t.secondLook && p.length >= experience.Window && r.now.Sub(t.brokenSince) >= experience.Window
	confirmed := slices.DeleteFunc(slices.Clone(harms), func(found harm) bool { return !found.lasting && (!found.counted || !looksLongEnough) })
	switch {
	case len(confirmed) > 0:
		return t.blame(r, confirmed, figures)
	case !t.secondLook && breaksBound:
		// One election can break a bound. Let it pass, and count again.
		t.secondLook = true
		t.from = r.now.Add(experience.Window)
		fallthrough
	case len(harms) > 0:
		return t.wait("checking whether this lasts: " + harms[0].text)
	}

	if missing := t.missing(r, h, p, canary); missing != "" {
		isPause := r.now.Sub(t.from) < maxPause || t.disconnected.present && t.disconnected.lasted < experience.Window
		t.measured = t.measured && isPause
		verdict := t.wait(missing)
		verdict.Missing = !verdict.Known
		return verdict
	}

	t.measured = true
	t.sharedSince = time.Time{}
	t.excused = ""
	return Verdict{Known: true, Figures: figures, BlockedBy: t.pause(r, h, older)}
}

// pause says why a wave without harm does not pass yet; empty: it may.
func (t *trial) pause(r *round, h *history, older []string) string {
	restart := h.troubles.lastRestart
	switch {
	case r.now.Sub(t.began) >= maxOlderPause:
		return ""
	case len(older) > 0 && !h.Hurry:
		return fmt.Sprintf("a problem from before the wave pauses it for up to %.0f minutes: %s", maxOlderPause.Minutes(), older[0])
	case r.now.Sub(restart.Last) < nextRestartWithin:
		return fmt.Sprintf("checking whether this lasts: a container of %s has restarted (%s)", restart.Part, restart.Reason)
	}
	return ""
}

// wait returns a verdict that keeps the rollout from going on. A soak that has begun continues.
func (t *trial) wait(why string) Verdict {
	if t.excused != "" && why != t.excused {
		why += "; before that, " + t.excused
	}
	return Verdict{Known: t.measured, Figures: why, BlockedBy: why}
}

// findHarms collects the harms from the edges' metrics, the cluster's problems and the canary.
func (t *trial) findHarms(r *round, h *history, p period, canary CanaryResult) (harms []harm, older []string) {
	before := t.baselineOf(h.Cluster)
	if len(h.Edges) > 0 {
		harms, older = r.findHarms(h, p, before)
	}

	newProblems, olderProblems := t.findProblems(r, h)
	harms = append(harms, newProblems...)
	older = append(older, olderProblems...)

	delays := canary.Delays
	if refusals := findCanaryRefusals(h, p, before, canary); refusals != "" {
		delays = slices.Concat(delays, []string{refusals})
	}

	// The canary suffers from an older problem as users do, unless that is a refusal.
	hadTrouble := slices.ContainsFunc(before.Symptoms, func(symptom experience.Symptom) bool { return !isRefusal(symptom) })
	for _, delay := range delays {
		if hadTrouble {
			older = append(older, delay)
		} else {
			harms = append(harms, harm{text: delay, counted: true})
		}
	}
	return harms, older
}

// notePeak records whether the cluster has much more to do than before. It counts only successes, because a broken
// version makes clients try more often.
func (t *trial) notePeak(r *round, h *history) {
	before := t.baselines[h.Cluster]
	if before == nil {
		return
	}

	publishes := h.scale() * h.last(experience.Window).rates().all.accepted
	moreUsers := h.allUsers() >= max(peakUsersFactor*before.Users, before.Users+peakUsersMargin)
	morePublishes := publishes >= max(peakPublishesFactor*before.Publishes, before.Publishes+peakPublishesMargin)
	if moreUsers || morePublishes {
		t.peakAt = r.now
	}
}

// blame fails the change, unless all harms may have another cause. Then the change can be neither trusted nor
// blamed, and its soak starts again when they have ended. If they do not end, only the old version can show whether
// it does better under the same conditions.
func (t *trial) blame(r *round, harms []harm, figures string) Verdict {
	// An outage may be why users suffer. That is no reason to wait, because a wrong setting looks the same.
	mayBeEffect := func(found harm) bool { return r.outage != "" && !found.isProblem }

	var broken []string
	var excused string
	unproven := true
	for _, found := range harms {
		if excuse := t.excuse(r, found); excuse != "" {
			excused = found.text + "; " + excuse
		} else {
			broken = append(broken, found.text)
			unproven = unproven && (found.unproven || mayBeEffect(found))
		}
	}

	switch {
	case len(broken) == 0:
	case unproven && slices.ContainsFunc(harms, mayBeEffect):
		broken = append(broken, "the cause may be another problem: "+r.outage)
		return Verdict{Known: true, Broken: broken, Unproven: true, InOutage: true, Figures: figures}
	default:
		return Verdict{Known: true, Broken: broken, Unproven: unproven, Figures: figures}
	}

	// While nobody gets in anywhere, a restart of the edges would only lock out the users who are still connected.
	hasLockout := slices.ContainsFunc(harms, func(found harm) bool { return found.lockout })
	if t.blockedFor >= maxBlocked && !hasLockout {
		why := fmt.Sprintf("%s. After %.0f minutes the cause is still unclear", excused, maxBlocked.Minutes())
		return Verdict{Known: true, Broken: []string{why}, Unproven: true, Figures: figures}
	}

	t.from = r.now
	t.secondLook = false
	t.measured = false
	t.excused = excused + ", so the rollout waits"
	return t.wait(t.excused)
}

// excuse returns another possible cause of a harm; empty: there is none.
func (t *trial) excuse(r *round, found harm) string {
	if !found.lockout && r.now.Sub(t.peakAt) < aftermath {
		return "the load is much higher than before"
	}

	if found.isSilence {
		return "a machine may have failed"
	}
	if found.isProblem {
		return ""
	}

	if t.isShared(r, found) {
		t.sharedAt = r.now
	}
	if r.now.Sub(t.sharedAt) >= aftermath {
		return ""
	}

	t.sharedSince = cmp.Or(t.sharedSince, r.now)
	if !found.lockout && r.now.Sub(t.sharedSince) >= maxShared {
		return ""
	}
	return "unchanged regions suffer too"
}

// isShared reports whether most unchanged regions with users have a new harm of the same sort.
func (t *trial) isShared(r *round, found harm) bool {
	isSameSort := func(other harm) bool { return other.lockout == found.lockout }

	var inUse, harmed int
	for _, clusters := range r.controls {
		var hasUsers, isHarmed bool
		for _, h := range clusters {
			before := t.baselineOf(h.Cluster)
			harms, _ := r.findHarms(h, h.since(t.from), before)

			hasUsers = hasUsers || h.users > 0 || before.Users > 0
			isHarmed = isHarmed || slices.ContainsFunc(harms, isSameSort)
		}

		if hasUsers {
			inUse++
		}
		if hasUsers && isHarmed {
			harmed++
		}
	}
	return 2*harmed > inUse
}

// missing says which measurements the change still needs to pass; empty: none.
func (t *trial) missing(r *round, h *history, p period, canary CanaryResult) string {
	disconnected := 0
	for _, sample := range h.Edges {
		if sample.Disconnected {
			disconnected++
		}
	}
	t.disconnected.update(disconnected > 0, h.elapsed, experience.Window)

	rules := h.Rules
	messages, _ := p.messages(canary.Sent)
	publishes := messages.accepted + messages.failed
	tooFew := (rules.Errors > 0 || rules.Latency > 0) && publishes < minMessages
	hasUsers := h.users > 0 || t.baselineOf(h.Cluster).Users > 0

	// Until its wave has passed, a cluster must show that those who used it before still can.
	needsCallers := !h.Passed && !rules.AllowLockout

	// No edge can count a back end that does not reach it, and a canary cannot stand where the back ends are.
	t.backEndsSeen = t.backEndsSeen || h.since(t.began).requests > 0
	needsBackEnds := needsCallers && h.ChangesAPI && t.baselineOf(h.Cluster).BackEnds

	switch {
	case h.Err != nil && rules.hasBounds(): // without bounds, the right to read edges is optional
		return h.Err.Error()
	case len(h.Edges) == 0 && rules.hasBounds():
		return "it has no edge"
	case r.now.Sub(t.oldEdgesAt) < experience.Window: // Kubernetes calls the new ones ready before they have any client
		return "the old edges are moving their clients"
	case disconnected > 0: // their clients have left, so they count no errors
		return fmt.Sprintf("%d of %d edges are disconnected from core", disconnected, len(h.Edges))
	case needsBackEnds && !t.backEndsSeen:
		return "the wave changes the route to the server API, and no back end has used it since"
	case needsCallers && t.mayBeLockedOut(r, h):
		return "no user has got in since the wave, and the new edges have refused tokens or origins"
	case rules.Canary && !canary.Known && len(canary.Delays) == 0:
		return canary.Figures
	case tooFew && !rules.Canary:
		return fmt.Sprintf("%.0f publishes of %d edges; %d are needed to judge, or gate.canary", publishes, len(h.Edges), minMessages)
	case p.length < experience.Window && (hasUsers || tooFew || h.Problems != nil) && h.Err == nil, p.length == 0 && rules.hasBounds():
		return "measuring the service"
	}
	return ""
}

// mayBeLockedOut reports whether the cluster has lost all its users, and edges that began with the wave have refused clients.
// A few users raise no symptom, and the canary has its own issuer. This is no proof, because the users may have left, and a
// bot may have been refused.
func (t *trial) mayBeLockedOut(r *round, h *history) bool {
	before := t.baselineOf(h.Cluster)
	if t.usersSeen || before.Users == 0 {
		return false
	}

	sinceBaseline := r.now.Sub(time.UnixMilli(before.AtMs))
	for _, sample := range h.Edges {
		if sample.Uptime <= sinceBaseline+maxClockSkew && sample.Refused > 0 {
			return true
		}
	}
	return false
}

// figures describes the measurements for the rollout's record.
func (t *trial) figures(h *history, p period, canary CanaryResult, older []string) string {
	var parts []string
	before := t.baselines[h.Cluster]
	switch {
	case h.Err != nil:
		parts = append(parts, "the edges were not checked: "+h.Err.Error())
	case before == nil:
		parts = append(parts, fmt.Sprintf("%.0f users, and no reading from before the wave", h.allUsers()))
	default:
		parts = append(parts, fmt.Sprintf("%.0f users, %.0f before the wave", h.allUsers(), before.Users))
	}

	if h.Err == nil && h.users == 0 && h.Rules.Canary {
		parts = append(parts, "without users, it is judged by its canary")
	}
	for _, m := range measure(h, p, canary.Sent) {
		if !slices.Contains(older, m.text) {
			parts = append(parts, m.text)
		}
	}
	if h.Rules.Canary {
		parts = append(parts, canary.Figures)
	}

	for _, problem := range older {
		parts = append(parts, "as before the wave, "+problem)
	}
	if h.Err == nil && h.Problems == nil && len(h.Edges) > 0 {
		parts = append(parts, "this release does not serve its problems")
	}
	switch {
	case h.drained:
		parts = append(parts, "the region is drained, so no message was checked")
	case h.Rules.AllowLockout:
		parts = append(parts, "lockouts are allowed")
	}
	return strings.Join(parts, "; ")
}
