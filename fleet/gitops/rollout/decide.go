// Package rollout moves a version through the waves of a fleet, and rolls it back if
// a region becomes unhealthy.
//
// The decision is a pure function. From the plan, the waves that the repository has
// moved and the state of the clusters it returns the next action. Only times are kept
// between calls: since when a wave has been healthy, a part has been failing, and nothing
// in a cluster has been suspended. So another process can continue after a restart and
// decides the same. At worst it repeats a wait.
package rollout

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"
)

// A Plan is what one rollout does.
type Plan struct {
	Waves   []Wave
	Timeout time.Duration // how long a moved wave may take to be applied and ready
	Hurry   bool          // the rollout is a return, and what it leaves may be broken
}

// A Wave is the clusters that soak together.
type Wave struct {
	Clusters []string      // empty: the wave is skipped
	Soak     time.Duration // how long the wave must stay healthy
}

// clusters returns the clusters that a commit has moved.
func (p Plan) clusters(m Moved) []string {
	return slices.DeleteFunc(slices.Clone(p.Waves[m.Wave].Clusters), func(c string) bool { return !m.Has(m.Wave, c) })
}

// unmoved returns the clusters of a wave that no commit has moved.
func (p Plan) unmoved(wave int, moved []Moved) []string {
	return slices.DeleteFunc(slices.Clone(p.Waves[wave].Clusters), func(c string) bool {
		return slices.ContainsFunc(moved, func(m Moved) bool { return m.Has(wave, c) })
	})
}

// mayRepair reports whether the next wave may repair a failing part. That is so for a first wave, for a return, and for
// a change that has repaired a cluster already. The moved waves must be healthy.
func (p Plan) mayRepair(moved []Moved) bool {
	return len(moved) == 0 || p.Hurry || anyFailedBefore(moved)
}

// anyFailedBefore reports whether a part was failing in one of the moved clusters before its wave.
func anyFailedBefore(moved []Moved) bool {
	return slices.ContainsFunc(moved, func(m Moved) bool { return len(m.FailingBefore) > 0 })
}

// Moved is a commit that has moved a wave, or a part of it.
type Moved struct {
	Wave     int
	Clusters []string // empty: all of the wave
	Commit   string
	At       time.Time
	// Revisions are the revisions at which the folder of each cluster has the content
	// of this wave: the commit itself, and later ones that at most raised the
	// folders' capacity.
	Revisions []string
	Before    string // Gate.Before of the moment before the commit; empty: it was not recorded
	Hurry     bool   // Plan.Hurry

	FailingBefore []string // the clusters in which a part was failing before the commit
	ChangesFlux   []string // the clusters in which it changes Flux or its source
}

// Has reports whether the commit has moved a cluster of a wave.
func (m Moved) Has(wave int, cluster string) bool {
	return m.Wave == wave && (len(m.Clusters) == 0 || slices.Contains(m.Clusters, cluster))
}

// Observation is the state of a cluster. The zero Observation is a cluster that
// cannot be reached.
type Observation struct {
	Known bool
	Why   string // why the state is not known
	Held  bool   // it is not known because a person has suspended something, or has edited its rendered files
	Parts []Part
	Gate  Gate

	Fetched string // the newest revision that Flux has
	CutOff  string // why Flux cannot fetch or apply a further one; empty: it can

	// Since when each of these has been true without a break; zero if it is not.
	CutOffSince     time.Time
	UnreadySince    time.Time // a part is not ready
	UnmeasuredSince time.Time // the cluster has moved, and cannot be read or measured
	// UnsuspendedSince is since when the cluster has been known and nothing in it
	// suspended or waiting for a Secret. Earlier time does not count towards a timeout.
	UnsuspendedSince time.Time
}

// Part is one of Flux's Kustomizations.
type Part struct {
	Name       string `json:"name"`
	Applied    string `json:"applied"`    // last revision that was applied
	Attempted  string `json:"attempted"`  // last revision that Flux tried to apply
	Generation int64  `json:"generation"` // of the specification
	Observed   int64  `json:"observed"`   // generation that the status describes
	Ready      bool   `json:"ready"`
	Failed     bool   `json:"failed"` // not ready, and not because Flux is still working on it
	Suspended  bool   `json:"suspended"`
	Message    string `json:"message"`

	Namespace string `json:"-"`
	MayPass   bool   `json:"-"` // it has failed in a way that Flux's next retry may fix
	NoAddress bool   `json:"-"` // one of its load balancers has no address, so it is not ready
	Queued    bool   `json:"-"` // it only waits for another part
	NoSecret  bool   `json:"-"` // one of its pods cannot start, because a Secret does not exist
	// FailingSince is since when it has failed or had no address, without a success in between.
	FailingSince time.Time `json:"-"`
}

// awaitsSecret reports whether a rollout waits for the part's Secret. Old pods serve meanwhile. That is not so for
// core, whose voter must not stay down.
func (p Part) awaitsSecret() bool { return p.NoSecret && p.Name != corePart }

// SuspendedText says that the part is suspended, and how to resume it.
func (p Part) SuspendedText() string { return SuspendedText("kustomization", p.Namespace, p.Name) }

// SuspendedText says that an object of Flux is suspended, and how to resume it.
func SuspendedText(kind, namespace, name string) string {
	text := name + " is suspended by hand; flux resume " + kind + " " + name
	if namespace != "" && namespace != "flux-system" {
		text += " -n " + namespace
	}
	return text
}

// Gate is the result of comparing the service's metrics with the bounds of a wave.
type Gate struct {
	Known     bool     // there are enough measurements since the cluster has settled
	Broken    []string // exceeded bounds, with the figures
	Figures   string   // what was measured or is missing, as a text for people
	BlockedBy string   // why the rollout must not go on just now; a soak continues meanwhile
	Before    string   // of a cluster that has not moved: the service as it is now, for its wave's commit

	Unproven bool // Broken may have another cause than the change
	InOutage bool // that cause is an outage which harms users, so a second attempt would take their harm as its baseline
	Missing  bool // it is not Known, although nothing seems wrong: Figures says what cannot be measured
}

// Kind of an action.
type Kind int

// Kinds of actions.
const (
	Wait   Kind = iota // check again later
	Move               // commit the next wave
	Revert             // undo all moved waves
	Done               // every wave has the version and has been healthy
)

func (k Kind) String() string { return [...]string{"wait", "move", "revert", "done"}[k] }

// An Action is what to do next.
type Action struct {
	Kind     Kind
	Wave     int      // the wave that is moved or waited for
	Clusters []string // that are left to move in it
	Reason   string   // for people
	Evidence []string // reasons for a revert, one in each line
	Blame    Blame    // the strongest that one of them justifies
	// HealthySince is since when the wave that is waited for has been healthy; zero
	// if it is not. Pass it to the next call of Decide.
	HealthySince time.Time
}

// Decide returns the next action. moved are the waves that the repository has moved,
// in order. healthySince is HealthySince of the previous action; zero after a start.
func Decide(p Plan, moved []Moved, seen map[string]Observation, healthySince, now time.Time) Action {
	// No moved wave may fail, not even an earlier one.
	if found := findFailures(p, moved, seen, now); len(found) > 0 {
		action := Action{Kind: Revert, Wave: moved[len(moved)-1].Wave, Reason: found[0].text}
		for _, f := range found {
			action.Evidence = append(action.Evidence, f.text)
			action.Blame = max(action.Blame, f.blame)
		}
		return action
	}

	// Every moved wave must be ready. If Flux is only checking one again, its soak goes on.
	recheck := Action{Kind: Wait, HealthySince: healthySince}
	for _, m := range moved {
		for _, c := range p.clusters(m) {
			why, rechecking := unready(c, m, seen[c])
			isBriefGap := !seen[c].UnmeasuredSince.IsZero() && now.Sub(seen[c].UnmeasuredSince) < recheckWithin // such as one failed request

			switch {
			case why == "":
				// The cluster is ready.
			case !rechecking && !isBriefGap:
				return Action{Kind: Wait, Wave: m.Wave, Reason: why}
			case recheck.Reason == "":
				recheck.Wave = m.Wave
				recheck.Reason = why
			}
		}
	}
	if recheck.Reason != "" {
		return recheck
	}

	// A wave that was moved in part is completed first. A complete one soaks before the next.
	nextWave := 0
	if len(moved) > 0 {
		nextWave = moved[len(moved)-1].Wave
	}
	if len(moved) > 0 && len(p.unmoved(nextWave, moved)) == 0 {
		m := moved[len(moved)-1]
		nextWave = m.Wave + 1

		if healthySince.IsZero() || healthySince.Before(m.At) {
			healthySince = now
		}
		if soakLeft := p.Waves[m.Wave].Soak - now.Sub(healthySince); soakLeft > 0 {
			reason := fmt.Sprintf("wave %d is healthy; soaking for another %s, until %s", m.Wave+1, p.Waves[m.Wave].Soak, now.Add(soakLeft).Format(time.RFC3339))
			return Action{Kind: Wait, Wave: m.Wave, HealthySince: healthySince, Reason: reason}
		}
	}

	for nextWave < len(p.Waves) && len(p.Waves[nextWave].Clusters) == 0 {
		nextWave++
	}
	if nextWave == len(p.Waves) {
		return Action{Kind: Done, Wave: nextWave - 1, HealthySince: healthySince, Reason: "every wave runs it and is healthy"}
	}

	// A cluster in an unknown state may already be unhealthy, so it is not moved.
	unmovedClusters := p.unmoved(nextWave, moved)
	for _, c := range unmovedClusters {
		o := seen[c]
		if !o.Known {
			return Action{Kind: Wait, Wave: nextWave, HealthySince: healthySince, Reason: fmt.Sprintf("%s is unknown: %s", c, o.Why)}
		}
		if o.Gate.BlockedBy != "" {
			return Action{Kind: Wait, Wave: nextWave, HealthySince: healthySince, Reason: c + ": " + o.Gate.BlockedBy}
		}
		for _, part := range o.Parts {
			if part.Suspended {
				return Action{Kind: Wait, Wave: nextWave, HealthySince: healthySince, Reason: c + ": " + part.SuspendedText()}
			}
		}

		// There is time to wait for a part that fails, unless the wave may be its repair.
		hold := p.Timeout
		if p.mayRepair(moved) {
			hold = 0
		}
		if part := o.unreadyPart(); part != nil && (!o.isFailing(now) || now.Sub(o.UnreadySince) < hold) {
			reason := fmt.Sprintf("%s: %s is not ready before its wave, which pauses for up to %s: %s", c, part.Name, max(hold, recheckWithin), part.Message)
			return Action{Kind: Wait, Wave: nextWave, HealthySince: healthySince, Reason: reason}
		}
	}

	return Action{Kind: Move, Wave: nextWave, Clusters: unmovedClusters, HealthySince: healthySince, Reason: "wave " + fmt.Sprint(nextWave+1) + ": " + strings.Join(unmovedClusters, ", ")}
}

// unready explains why a wave is not healthy yet; empty if it is. rechecking is true if
// it has been healthy and Flux is only checking it again, as it does every few minutes
// and after every commit. The rollout waits for that check, but the soak does not
// start again.
func unready(cluster string, m Moved, o Observation) (why string, rechecking bool) {
	if !o.Known {
		return fmt.Sprintf("%s is unknown: %s", cluster, o.Why), false
	}
	if why := m.Unsettled(cluster, o.Parts); why != "" {
		return why, false
	}
	if !o.Gate.Known {
		return strings.TrimSuffix(cluster+": not enough measurements since it became ready: "+o.Gate.Figures, ": "), false
	}

	for _, p := range o.Parts {
		if !p.Ready {
			return fmt.Sprintf("%s: %s is not ready: %s", cluster, p.Name, p.Message), !p.Failed
		}
	}
	if o.CutOff != "" { // that is so for a moment after each commit
		return cluster + ": Flux cannot fetch: " + o.CutOff, true
	}
	if o.Gate.BlockedBy != "" {
		return cluster + ": " + o.Gate.BlockedBy, true
	}
	return "", false
}

// Unsettled explains why a cluster has not yet been ready in the state of this wave;
// empty if it has.
func (m Moved) Unsettled(cluster string, parts []Part) string {
	if len(parts) == 0 {
		return cluster + " has no part yet"
	}

	// Other parts may only wait for this one.
	if i := slices.IndexFunc(parts, Part.awaitsSecret); i >= 0 && !slices.Contains(m.Revisions, parts[i].Applied) {
		return fmt.Sprintf("%s: %s: %s", cluster, parts[i].Name, parts[i].Message)
	}

	for _, p := range parts {
		switch {
		case p.Suspended:
			return cluster + ": " + p.SuspendedText()
		case p.NoAddress:
			return fmt.Sprintf("%s: %s is not ready: %s", cluster, p.Name, p.Message)
		case p.MayPass && !slices.Contains(m.Revisions, p.Applied):
			return fmt.Sprintf("%s: %s has failed, and Flux will retry: %s", cluster, p.Name, p.Message)
		case p.Observed != p.Generation:
			return fmt.Sprintf("%s: the status of %s is of an older generation", cluster, p.Name)
		case !slices.Contains(m.Revisions, p.Applied): // Flux sets Applied only after the part was ready
			return fmt.Sprintf("%s: %s has applied %s, not %s", cluster, p.Name, cmp.Or(p.Applied, "nothing"), m.Commit)
		}
	}
	return ""
}
