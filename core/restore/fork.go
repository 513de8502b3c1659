package restore

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/barrage-im/barrage/core/backup/location"
	"github.com/barrage-im/barrage/protocol/cluster/problem"
	"github.com/barrage-im/barrage/protocol/ops/human"
)

// maxDifferences bounds the erasures, and the deletions, that a ForkError shows for each candidate.
const maxDifferences = 3

// A ForkError says that the sources belong to several timelines, and how to choose one.
type ForkError struct {
	// Flag is the flag that takes the sources. A command that does not call it --from changes it.
	Flag string

	candidates []candidate
}

func newForkError(sources []*Source) error {
	return &ForkError{Flag: "--from", candidates: candidates(sources)}
}

func (e *ForkError) Error() string {
	var newest []*Source
	for _, c := range e.candidates {
		newest = append(newest, c.sources[0])
	}

	var text strings.Builder
	text.WriteString(e.cause())
	if slices.ContainsFunc(newest, func(s *Source) bool { return s.archived }) {
		text.WriteString(" Unpack the archive, because these names are those of its files.")
	}
	text.WriteString(" Run the command again with one of these timelines:\n")
	for _, c := range e.candidates {
		lines := c.describe()
		for _, removal := range removalsIn(c.sources).missingFromAny(newest).Describe(maxDifferences) {
			lines = append(lines, "unlike another timeline, it has "+removal)
		}
		fmt.Fprintf(&text, "\n  %s\n    %s %s\n", strings.Join(lines, "\n    "), e.Flag, c.argument())
	}
	text.WriteString("\nOnly the erasures and deletions of the chosen timeline are repeated. ")

	if e.hasCopies() {
		text.WriteString("To tell the copies apart, and to avoid this choice, see " + problem.BackupsForked.Runbook())
	} else {
		text.WriteString("To avoid this choice, move away the backups of the clusters that you no longer need: their names end in the cluster's id")
	}
	return text.String()
}

func (e *ForkError) cause() string {
	if !e.hasCopies() {
		return "these sources belong to different clusters, and none is known to continue all the others."
	}

	cause := "copies of one cluster have diverged, as after a clone or a reverted volume."
	for _, c := range e.candidates {
		if notices := c.sources[0].notices; len(notices) > 0 {
			return fmt.Sprintf("%s One of them was refused here: for that one, name the newest backups that %s lists as its own.", cause, strings.Join(notices, " or "))
		}
	}
	return cause
}

// hasCopies reports whether some cluster has several histories.
func (e *ForkError) hasCopies() bool {
	seen := map[string]bool{}
	for _, c := range e.candidates {
		if seen[c.cluster] || len(c.sources[0].notices) > 0 {
			return true
		}
		seen[c.cluster] = true
	}
	return false
}

// A candidate is the newest state of one cluster, or of one copy of it.
type candidate struct {
	cluster string
	origin  origin    // zero: unknown, or the cluster was not restored
	sources []*Source // that a restore needs, the newest first
	history *Source   // the newest of them with messages; nil: none
}

// candidates returns a candidate for each history among the sources, ancestors first.
func candidates(sources []*Source) (list []candidate) {
	known := readOrigins(sources)
	byDescent := func(a, b *Source) int { return len(a.RenewedFrom) - len(b.RenewedFrom) }

	for _, own := range slices.SortedStableFunc(slices.Values(sources), byDescent) {
		if slices.ContainsFunc(list, func(c candidate) bool { return slices.Contains(c.sources, own) && c.cluster == own.Cluster }) {
			continue
		}

		c := candidate{cluster: own.Cluster, origin: known[own.Cluster]}
		for _, s := range own.lineage().timeline(oneHistoryWith(own, sources)) {
			if c.history == nil && s.hasHistory() {
				c.history = s
			}
			if s.Cluster == c.cluster || s == c.history {
				c.sources = append(c.sources, s)
			}
		}
		list = append(list, c)
	}
	return list
}

// oneHistoryWith returns the sources without those in own's timeline that are from another copy. A source from before a
// fork fits both sides, and gets the newer one.
func oneHistoryWith(own *Source, sources []*Source) []*Source {
	history := []*Source{own}
	var others []*Source
	for _, s := range own.lineage().timeline(sources) {
		if slices.ContainsFunc(history, func(kept *Source) bool { return diverged(s, kept) }) {
			others = append(others, s)
		} else {
			history = append(history, s)
		}
	}
	return without(sources, others)
}

// describe returns lines by which an operator can recognize the cluster.
func (c candidate) describe() []string {
	newest := c.sources[0]
	title := fmt.Sprintf("cluster %.8s on node %s", c.cluster, newest.Node)
	if from := c.origin.settings; from.cluster != "" {
		title += fmt.Sprintf(", restored from the data of cluster %.8s at %s", from.cluster, human.Time(from.time))
	}

	messages := "no messages"
	if c.history != nil {
		total := c.history.Total()
		messages = fmt.Sprintf("%s in %s up to %s",
			human.Count(total.Messages, "message", "messages"), human.Count(total.Rooms, "room", "rooms"), human.Time(c.history.position().time))
	} else if from := c.origin.history; from.cluster != "" {
		messages += fmt.Sprintf(", unless you add the last full backup of cluster %.8s up to %s", from.cluster, from.time.UTC().Format(location.TimeLayout))
	}
	return []string{title, fmt.Sprintf("settings up to %s; %s", human.Time(newest.position().time), messages)}
}

var shellWord = regexp.MustCompile(`^[\w,./:@=+-]+$`)

// argument returns the names of the sources as one word for a shell.
func (c candidate) argument() string {
	var names []string
	for _, s := range c.sources {
		names = append(names, s.Name)
	}

	word := strings.Join(names, ",")
	if shellWord.MatchString(word) {
		return word
	}
	return "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
}
