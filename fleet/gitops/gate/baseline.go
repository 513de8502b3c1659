package gate

import (
	"encoding/json"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/barrage-im/barrage/protocol/cluster/experience"
	"github.com/barrage-im/barrage/protocol/cluster/problem/watch"
)

const (
	// baselineLength is how far a baseline looks back.
	baselineLength = 2 * time.Minute
	// minBaseline is how long a cluster with users is watched before its wave. An idle controller reads no edges.
	minBaseline = 5 * time.Second
	// olderAfter is how long a symptom must have lasted before a wave to be an older problem, and not an election.
	olderAfter = 2 * experience.Window
	// minCauseAge is the same for the cause of a problem that was not listed yet. A single burst seems to last that long.
	minCauseAge = watch.WindowLength
	// watchLength is how long the old version is watched before an attempt is repeated. So it also bounds how long a problem
	// has lasted that came and went.
	watchLength = 10 * time.Minute
)

// A baseline is a cluster's service before its wave. It is stored in Git, where later releases must be able to read it.
type baseline struct {
	AtMs     int64                `json:"at_ms,omitempty"` // when it was taken
	Users    float64              `json:"users,omitempty"`
	Symptoms []experience.Symptom `json:"symptoms,omitempty"`
	Problems []string             `json:"problems,omitempty"`  // keys of troubles
	Ended    []string             `json:"ended,omitempty"`     // those of Problems that had come and gone, even if they were back
	Lasted   []string             `json:"lasted,omitempty"`    // those of Problems that had lasted long enough to stop a change
	Listed   bool                 `json:"listed,omitempty"`    // the cluster's list of problems was read
	BackEnds bool                 `json:"back_ends,omitempty"` // its edges had served the server API

	Publishes float64 `json:"publishes,omitempty"` // per second: the most that is known to be usual

	Percent map[string]float64 `json:"percent,omitempty"` // by the name of a bound
}

// parseBaselines reads a Verdict.Before, such as
//
//	{"eu-1":{"at_ms":1790000000000,"users":1200,"publishes":85.2,"percent":{"errors":0.02}},"us-1":{}}
//
// The result is empty if there is none, as in the rollouts of older releases. The verdicts then say so.
func parseBaselines(text string) (byCluster map[string]*baseline) {
	if json.Unmarshal([]byte(text), &byCluster) != nil {
		return nil
	}
	return byCluster
}

// had reports whether a trouble is older than the change. Status lists some problems only minutes after their cause began.
func (b *baseline) had(key string, found *trouble) bool {
	hasOlderCause := found.causedAtMs != 0 && b.AtMs-found.causedAtMs >= minCauseAge.Milliseconds()
	wasListed := slices.ContainsFunc(b.Problems, func(older string) bool { return mayBeSame(older, key) })
	return wasListed || hasOlderCause
}

// noteOlderCases remembers the cases that a cluster has without the change. One that flaps may be absent when the wave begins.
// Nothing is learned while any cluster runs the change, because it can harm other regions through core.
func (h *history) noteOlderCases(now time.Time, isChangeRunning bool) {
	if h.runsChange() || h.elapsed > baselineLength {
		h.forgetOlderCases()
	}
	if isChangeRunning {
		h.unchangedSince = time.Time{}
		return
	}
	if h.Problems == nil {
		return
	}
	if h.unchangedSince.IsZero() {
		h.unchangedSince = now
	}

	for key, found := range h.troubles.byKey {
		// What began before the rollback ended may be the withdrawn attempt's doing.
		beganAtMs := earliestMs(found.since.UnixMilli(), found.causedAtMs)
		mayBeAftermath := h.Withdrawn != "" && beganAtMs <= h.unchangedSince.UnixMilli()

		// Only what would have stopped the change can excuse it. What the first reading has may be of any age.
		hasLasted := found.lasted >= found.patience || found.since.Equal(h.unchangedSince)
		if found.caseOf != "" && hasLasted && !mayBeAftermath {
			h.olderCases[key] = true
			h.olderCases[found.caseOf] = true
		}

		// A problem that the old version began without is not a standing one, even if it is listed when the wave begins.
		beganInWatch := h.RepeatsAfter != "" && beganAtMs > h.unchangedSince.Add(minCauseAge).UnixMilli()
		if found.isListed && found.caseOf == "" && beganInWatch {
			h.passingKinds[key] = true
		}
	}
}

func (h *history) forgetOlderCases() {
	h.unchangedSince = time.Time{}
	h.olderCases = map[string]bool{}
	h.passingKinds = map[string]bool{}
}

// noteWatch counts how long the old version has been watched without a gap.
func (h *history) noteWatch() {
	h.watchedFor += h.elapsed
	if h.RepeatsAfter == "" || h.elapsed > baselineLength {
		h.watchedFor = 0
	}
}

// recallCases remembers the cases in the baseline of an earlier wave. A restart or a pause has made the history forget them.
func (h *history) recallCases(earlier *baseline) {
	if earlier == nil {
		return
	}

	for _, key := range earlier.Lasted {
		h.olderCases[key] = true
	}
	for _, key := range earlier.Ended {
		if !strings.Contains(key, keySeparator) {
			h.passingKinds[key] = true
		}
	}
}

// olderTroubles returns the keys of the present troubles and of the remembered cases, sorted.
func (h *history) olderTroubles() []string {
	keys := slices.AppendSeq(h.troubles.keys(), maps.Keys(h.olderCases))
	slices.Sort(keys)
	return slices.Compact(keys)
}

// baselineMissing says why the cluster's wave must wait for a baseline; empty: it need not.
func (h *history) baselineMissing(outage string) string {
	if parseBaselines(h.Before)[h.Cluster] != nil {
		return ""
	}

	// The wait is short, because the change may be the repair of an edge that crashes.
	if h.Rules.hasBounds() && h.unreadable.present && h.unreadable.lasted < olderAfter {
		return "reading the edges again: " + h.Err.Error()
	}

	for _, symptom := range experience.Symptoms() {
		switch {
		case h.symptoms[symptom].present && !h.isOlder(symptom):
			return "checking whether the symptom " + string(symptom) + " is older than the change"
		case h.isOlder(symptom) && h.RepeatsAfter != "" && outage != "": // it would hide the harm of a version that is already suspect
			return "users suffer during an outage, so the next attempt waits: " + outage
		}
	}
	withdrawn := parseBaselines(h.Withdrawn)[h.Cluster]
	for _, key := range h.troubles.keys() {
		switch found := h.troubles.byKey[key]; {
		case found.caseOf == "" && !found.isOlder(): // cases that take turns would never let the wave begin
			return "checking whether this is older than the change: " + found.text
		case withdrawn != nil && !withdrawn.had(key, found):
			return "checking whether this ends without the change: " + found.text
		}
	}
	if strings.Contains(h.RepeatsAfter, listedPrefix) && h.watchedFor < watchLength {
		return "checking which problems come and go without the change"
	}
	if h.users > 0 && h.newest().at.Sub(h.began) < minBaseline {
		return "measuring the service before the change"
	}
	return ""
}

func (h *history) isOlder(symptom experience.Symptom) bool {
	return h.symptoms[symptom].lasted >= min(olderAfter, patienceWith(symptom))
}

// baseline describes a cluster as it is now. Where the recent counts are too few, it takes those of the edges' lifetimes.
func (r *round) baseline(h *history) *baseline {
	recent := h.since(later(r.now.Add(-baselineLength), r.calmSince))
	canarySent := r.canary(h.Region, recent.from).Sent

	b := &baseline{
		AtMs:      r.now.UnixMilli(),
		Users:     h.allUsers(),
		Problems:  h.olderTroubles(),
		Lasted:    slices.Sorted(maps.Keys(h.olderCases)),
		Listed:    h.Problems != nil,
		BackEnds:  h.lifetime().requests > 0,
		Publishes: rounded(h.scale() * max(recent.rates().all.accepted, h.lifetimeRates().all.accepted)),
		Percent:   map[string]float64{},
	}

	for _, key := range b.Problems {
		if found := h.troubles.byKey[key]; found == nil || !found.present || h.passingKinds[key] {
			b.Ended = append(b.Ended, key)
		}
	}

	// What began during a withdrawn attempt may be that attempt's doing, even if it is listed only in the next one.
	if withdrawn := parseBaselines(h.Withdrawn)[h.Cluster]; withdrawn != nil {
		b.AtMs = withdrawn.AtMs
	}

	for _, symptom := range experience.Symptoms() {
		if h.isOlder(symptom) {
			b.Symptoms = append(b.Symptoms, symptom)
		}
	}

	lifetime := measure(h, h.lifetime(), 0)
	for i, m := range measure(h, recent, canarySent) {
		if m.cases < minMessages && m.bad < experience.MinCases {
			m = lifetime[i]
		}
		if percent := rounded(m.percent); percent > 0 {
			b.Percent[m.name] = percent
		}
	}
	return b
}

func rounded(value float64) float64 { return math.Round(value*1000) / 1000 }
