package restore

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"time"
)

// A position is a moment in the life of one cluster.
type position struct {
	cluster string
	index   uint64 // in control's log; 0: unknown
	time    time.Time
}

func (s *Source) position() position {
	control := s.Shards[0]
	if control.Problem == "" {
		return position{cluster: s.Cluster, index: control.Index, time: control.Time}
	}

	latest := slices.MaxFunc(s.Shards, func(a, b *Part) int { return a.Time.Compare(b.Time) })
	return position{cluster: s.Cluster, time: latest.Time}
}

// compare orders two positions of the same cluster. The log decides if it can, because a clock may have been wrong.
func (p position) compare(other position) int {
	if p.index == 0 || other.index == 0 {
		return cmp.Compare(p.time.Unix(), other.time.Unix()) // version 0.4.0 recorded whole seconds
	}
	return cmp.Or(cmp.Compare(p.index, other.index), p.time.Compare(other.time))
}

func (p position) String() string {
	return fmt.Sprintf("cluster %s at %s (entry %d)", p.cluster, p.time.UTC().Format(time.RFC3339Nano), p.index)
}

// An origin says which data a cluster was restored from. It is stored as the text of the restore's audit record.
type origin struct {
	cluster  string
	settings position
	history  position // zero: the cluster began without messages
}

// origin returns the origin of the cluster that the plan creates.
func (p *Plan) origin(cluster string) origin {
	result := origin{cluster: cluster, settings: p.control().source.position()}

	// The new cluster has all messages only up to the oldest source of history.
	if sources := p.historySources(); len(sources) > 0 {
		result.history = slices.MinFunc(sources, p.clusters.compare).position()
	}
	return result
}

func (o origin) String() string {
	text := fmt.Sprintf("cluster %s from the data of %s", o.cluster, o.settings)
	if o.history.cluster == "" {
		return text + ", without messages"
	}
	return fmt.Sprintf("%s, with the messages of %s", text, o.history)
}

var (
	originPattern   = regexp.MustCompile(`^cluster (\S+) from the data of `)
	positionPattern = regexp.MustCompile(`of cluster (\S+) at (\S+)(?: \(entry (\d+)\))?`)
)

// parseOrigin reads the audit record of a restore. Backups keep these texts, so all forms must stay readable. The last
// one is that of version 0.4.0:
//
//	cluster B from the data of cluster A at 2026-05-01T03:00:00.2Z (entry 90), with the messages of cluster A at 2026-05-01T02:00:00.7Z (entry 70)
//	cluster B from the data of cluster A at 2026-05-01T03:00:00.2Z (entry 90), without messages
//	cluster B from the data of cluster A at 2026-05-01T03:00:00Z
func parseOrigin(text string) (origin, bool) {
	head := originPattern.FindStringSubmatch(text)
	matches := positionPattern.FindAllStringSubmatch(text, 2)
	if head == nil || matches == nil {
		return origin{}, false
	}

	var positions [2]position
	for i, match := range matches {
		at, err := time.Parse(time.RFC3339Nano, match[2])
		if err != nil {
			return origin{}, false
		}
		index, err := strconv.ParseUint(cmp.Or(match[3], "0"), 10, 64)
		if err != nil {
			return origin{}, false
		}
		positions[i] = position{cluster: match[1], index: index, time: at}
	}

	result := origin{cluster: head[1], settings: positions[0], history: positions[1]}
	if matches[0][3] == "" { // the old form has one time for both
		result.history = result.settings
	}
	return result, true
}

// origins contains the known origins by cluster.
type origins map[string]origin

func readOrigins(sources []*Source) origins {
	known := origins{}
	for _, s := range sources {
		for _, text := range s.Shards[0].restores {
			if o, ok := parseOrigin(text); ok {
				known[o.cluster] = o
			}
		}
	}
	return known
}

func settingsOf(o origin) position { return o.settings }
func historyOf(o origin) position  { return o.history }

// inherits reports whether a cluster is known to have started with everything in s, a source from one of its ancestors.
// content selects what is compared: settingsOf or historyOf. The loop follows the chain of restores back to that ancestor.
func (known origins) inherits(cluster string, content func(origin) position, s *Source) bool {
	for range len(known) {
		from := content(known[cluster])
		if from.cluster == s.Cluster {
			return s.position().compare(from) <= 0
		}
		cluster = from.cluster
	}
	return false
}
