package gate

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/barrage-im/barrage/protocol/cluster/problem"
)

const (
	// problemPatience outlasts what a replacement of pods causes. Status lists errors for a minute after the last one.
	problemPatience = 90 * time.Second
	// promptWithin is how close to a wave's readiness a trouble shows that the change brings at once.
	promptWithin = 3 * time.Minute

	// minRestarts is how often containers must restart to count as crashing. So must a share minAffected of them.
	minRestarts = 3
	// restartsQuietAfter is longer than Kubernetes waits before it restarts a container that keeps crashing.
	restartsQuietAfter = 10 * time.Minute
	// nextRestartWithin is how long a wave waits after a restart, to see whether more follow.
	nextRestartWithin = time.Minute
)

// Restarts describes the containers of one pod.
type Restarts struct {
	Part   string // such as edge
	Count  int    // since the pod was created
	Last   time.Time
	Reason string        // of the last one, such as OOMKilled
	RanFor time.Duration // before the last one
}

// A trouble is a kind of problem that the cluster lists, one case of such a kind, or a part whose containers keep restarting.
//
// A kind lasts even if its cases take turns. Its cases matter only if the kind is older than the change, which must not excuse a new one.
type trouble struct {
	persistence

	caseOf   string // the key of its kind; empty: it is no case
	text     string
	origin   problem.Origin
	patience time.Duration
	since    time.Time

	causedAtMs int64 // the earliest problem.Item.SinceMs; 0: unknown

	isListed     bool
	isEverywhere bool // it belongs to no region
	isSilence    bool // a process only does not respond, as when its machine fails
}

func (t *trouble) isOlder() bool { return t.present && t.lasted >= min(olderAfter, t.patience) }

// troubles follows the troubles of one cluster.
type troubles struct {
	byKey map[string]*trouble // the keys are stored in baselines

	quietCounts map[string]int // by pod: its restarts before the recent ones
	lastRestart Restarts
}

// add records a reading.
func (ts *troubles) add(now time.Time, elapsed time.Duration, reading Reading) {
	found := ts.findRestarts(now, reading.Restarts)
	maps.Copy(found, findListed(reading))

	if ts.byKey == nil {
		ts.byKey = map[string]*trouble{}
	}
	for key, next := range found {
		next.since = now
		if known := ts.byKey[key]; known != nil {
			next.persistence = known.persistence
			next.since = known.since
			next.causedAtMs = earliestMs(known.causedAtMs, next.causedAtMs) // the process that knew the date may have gone
		}
		ts.byKey[key] = next
	}

	for key, t := range ts.byKey {
		if t.isListed && reading.Problems == nil {
			continue // it may still be there
		}

		t.update(found[key] != nil, elapsed, t.patience)
		if !t.present && t.lasted == 0 {
			delete(ts.byKey, key)
		}
	}
}

// findListed returns the problems of a cluster's region and of the whole service, each as its kind and as a case.
// It leaves out the symptoms, which the edges' samples have in more detail.
func findListed(reading Reading) map[string]*trouble {
	found := map[string]*trouble{}
	causedAtMs := map[string]int64{}
	add := func(key, caseOf string, item problem.Item) {
		if known := found[key]; known == nil || known.isSilence {
			found[key] = &trouble{
				caseOf: caseOf, text: fmt.Sprintf("%s%s: %s", listedPrefix, item.Kind, item), patience: problemPatience,
				origin: item.Kind.Origin(), isListed: true, isEverywhere: item.Region == "", isSilence: item.Unreachable(),
			}
		}

		causedAtMs[key] = earliestMs(causedAtMs[key], item.SinceMs)
		found[key].causedAtMs = causedAtMs[key]
	}

	for _, item := range reading.Problems {
		if item.Symptom || item.Drill || item.Ended || item.Region != "" && item.Region != reading.Region {
			continue
		}

		kind := string(item.Kind)
		if item.Region == "" {
			kind += " everywhere"
		}
		add(kind, "", item)

		// A problem that moves between the processes of one role stays the same case.
		role, _, _ := strings.Cut(item.Source, " ")
		add(kind+keySeparator+role+keySeparator+item.Subject, kind, item)
	}
	return found
}

// listedPrefix begins the text of a listed problem. The evidence in Git has it too.
const listedPrefix = "status lists "

// keySeparator joins the key of a case, as in "filter-refused|edge|word list en".
const keySeparator = "|"

// mayBeSame reports whether two keys can mean the same trouble. Older releases name no subject, so a case without one stands for any.
func mayBeSame(a, b string) bool {
	covers := func(key, other string) bool {
		return strings.HasSuffix(key, keySeparator) && strings.HasPrefix(other, key)
	}
	return a == b || covers(a, b) || covers(b, a)
}

// earliestMs returns the earlier of two times, of which 0 is unknown.
func earliestMs(a, b int64) int64 { return min(cmp.Or(a, b), cmp.Or(b, a)) }

// findRestarts returns the parts whose containers keep restarting.
func (ts *troubles) findRestarts(now time.Time, pods map[string]Restarts) map[string]*trouble {
	podsOf := map[string]int{}
	restartingOf := map[string]int{}
	recent := map[string]Restarts{} // by part
	quietCounts := map[string]int{}
	ts.lastRestart = Restarts{}

	for id, pod := range pods {
		podsOf[pod.Part]++
		quietCounts[id] = ts.quietCounts[id]
		if now.Sub(pod.Last) >= restartsQuietAfter {
			quietCounts[id] = pod.Count
			continue
		}

		// Kubernetes counts over a pod's whole life. After a long run, only the last restart is recent.
		if pod.RanFor >= restartsQuietAfter && ts.quietCounts == nil {
			quietCounts[id] = pod.Count - 1
		}

		restartingOf[pod.Part]++
		count := recent[pod.Part].Count + pod.Count - quietCounts[id]
		recent[pod.Part] = Restarts{Count: count, Reason: pod.Reason}
		if pod.Last.After(ts.lastRestart.Last) {
			ts.lastRestart = pod
		}
	}
	if pods != nil {
		ts.quietCounts = quietCounts
	}

	found := map[string]*trouble{}
	for part, restarts := range recent {
		manyPods := minAffected * float64(podsOf[part])
		if float64(restarts.Count) < max(minRestarts, manyPods) {
			continue
		}

		// If only a few pods restart, the cause may be their machine.
		origin := problem.OriginUncertain
		if float64(restartingOf[part]) >= manyPods {
			origin = problem.OriginInternal
		}
		text := fmt.Sprintf("the containers of %s have restarted %d times (%s)", part, restarts.Count, restarts.Reason)
		found["restarts of "+part] = &trouble{text: text, origin: origin}
	}
	return found
}

// renewPatience lets the patience with listed problems begin again.
func (ts *troubles) renewPatience() {
	for _, t := range ts.byKey {
		if t.isListed {
			t.lasted = 0
		}
	}
}

// keys returns those of the troubles that are present, sorted.
func (ts *troubles) keys() (keys []string) {
	for key, t := range ts.byKey {
		if t.present {
			keys = append(keys, key)
		}
	}
	slices.Sort(keys)
	return keys
}

// findProblems compares a changed cluster's troubles with its baseline. older are those that its region already had.
//
// A problem of the whole cluster, such as a backup that is overdue, says little about one wave. So a new one is no proof
// against the change, and an older one does not pause every wave.
func (t *trial) findProblems(r *round, h *history) (harms []harm, older []string) {
	before := t.baselineOf(h.Cluster)
	for _, key := range h.troubles.keys() {
		found := h.troubles.byKey[key]
		wasThere := before.had(key, found)
		mayHaveBeenThere := found.isListed && !before.Listed
		isCase := found.caseOf != ""

		switch {
		case slices.Contains(before.Ended, key) && !slices.Contains(before.Ended, found.caseOf):
			// It has ended without the change, so it must end with it too. If its whole kind had ended, that speaks for it.
			harms = append(harms, harm{text: found.text, lasting: t.returnedFor >= watchLength, isProblem: true, isSilence: found.isSilence, unproven: true})
		case isCase && (wasThere || mayHaveBeenThere || !before.had(found.caseOf, h.troubles.byKey[found.caseOf])):
			// Its kind speaks for it.
		case isCase:
			// The older problem may only have spread, so this is no proof against the change.
			harms = append(harms, harm{text: found.text, lasting: found.lasted >= found.patience, isProblem: true, isSilence: found.isSilence, unproven: true})
		case found.isEverywhere && (wasThere || mayHaveBeenThere):
		case wasThere:
			older = append(older, found.text)
		case mayHaveBeenThere:
			older = append(older, found.text+" (or so it may have been: the list could not be read then)")
		default:
			cameWithChange := !t.tookOver && t.began.Sub(found.since) <= promptWithin && found.since.Sub(later(t.began, t.oldEdgesAt)) <= promptWithin
			harms = append(harms, harm{
				text: found.text, lasting: found.lasted >= found.patience, isProblem: true, isSilence: found.isSilence,
				unproven: found.origin != problem.OriginInternal || !cameWithChange || found.isEverywhere || t.isNewInControl(r, key),
			})
		}
	}
	return harms, older
}

// noteReturns counts how long problems that had ended have been back without a gap.
func (t *trial) noteReturns(h *history) {
	ended := t.baselineOf(h.Cluster).Ended
	if slices.ContainsFunc(h.troubles.keys(), func(key string) bool { return slices.Contains(ended, key) }) {
		t.returnedFor += min(h.elapsed, aftermath) // a longer gap is a pause of the rollout
	} else {
		t.returnedFor = 0
	}
}

// isNewInControl reports whether an unchanged region has got a trouble too.
func (t *trial) isNewInControl(r *round, key string) bool {
	for _, clusters := range r.controls {
		for _, h := range clusters {
			if found := h.troubles.byKey[key]; found != nil && found.present && !t.baselineOf(h.Cluster).had(key, found) {
				return true
			}
		}
	}
	return false
}
