package restore

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/barrage-im/barrage/core/backup"
)

// A lineage lists the clusters that a cluster has replaced, the oldest first, and then the cluster itself.
type lineage []string

func (s *Source) lineage() lineage { return append(slices.Clone(s.RenewedFrom), s.Cluster) }

func (l lineage) last() string { return l[len(l)-1] }

// compare orders sources by descent, and those of one cluster by age.
func (l lineage) compare(a, b *Source) int {
	return cmp.Or(cmp.Compare(slices.Index(l, a.Cluster), slices.Index(l, b.Cluster)), a.position().compare(b.position()))
}

// timeline returns the sources that lead up to the last cluster, the newest first: its own, and those of its ancestors
// up to the data that was restored. Descent alone is not enough, because an ancestor keeps running after a rehearsal.
// See docs/adr/0079-a-restore-follows-one-timeline.md.
func (l lineage) timeline(sources []*Source) (timeline []*Source) {
	known := readOrigins(sources)
	historyCluster := "" // the cluster whose messages a restore would use

	for _, s := range slices.Backward(slices.SortedFunc(slices.Values(sources), l.compare)) {
		if s.Cluster != l.last() && !known.inherits(l.last(), settingsOf, s) {
			continue
		}
		if s.hasHistory() {
			historyCluster = cmp.Or(historyCluster, s.Cluster)
			if s.Cluster != historyCluster && !known.inherits(historyCluster, historyOf, s) {
				continue
			}
		}
		timeline = append(timeline, s)
	}
	return timeline
}

func (s *Source) hasHistory() bool { return s.Content == backup.All }

// chooseTimeline chooses the sources of all shards for the most recently restored cluster. It returns a ForkError if the
// sources belong to several timelines, because the operator must then pick one.
func (p *Plan) chooseTimeline(ctx context.Context, sources []*Source, abandon []uint32) error {
	youngest := slices.MaxFunc(sources, func(a, b *Source) int { return cmp.Compare(len(a.RenewedFrom), len(b.RenewedFrom)) })
	p.clusters = youngest.lineage()
	outside := without(sources, p.clusters.timeline(sources))

	// A source outside the timeline is accepted only if it is from an ancestor and the operator has named it explicitly. It
	// may have data that the others lack, such as a disk that was found after the restore.
	for _, s := range outside {
		if s.listed || !slices.Contains(p.clusters, s.Cluster) {
			return newForkError(sources)
		}
	}
	if err := p.checkOneHistory(sources); err != nil {
		return err
	}
	if err := p.chooseAll(ctx, sources, abandon); err != nil {
		return err
	}

	// If nothing of that ancestor was chosen, its newer data would be dropped silently. Let the operator decide.
	for _, s := range outside {
		if !slices.ContainsFunc(outside, func(other *Source) bool { return other.Cluster == s.Cluster && p.uses(other) }) {
			return newForkError(sources)
		}
	}
	return nil
}

func without(sources, unwanted []*Source) []*Source {
	return slices.DeleteFunc(slices.Clone(sources), func(s *Source) bool { return slices.Contains(unwanted, s) })
}

// uses reports whether any shard is taken from a source.
func (p *Plan) uses(s *Source) bool {
	return slices.Contains(p.historySources(), s) || slices.ContainsFunc(p.Shards, func(c Choice) bool { return c.settings.source == s })
}

// historySources returns the sources that messages are taken from.
func (p *Plan) historySources() (sources []*Source) {
	for _, c := range p.Shards {
		if c.history != nil && !slices.Contains(sources, c.history.source) {
			sources = append(sources, c.history.source)
		}
	}
	return sources
}

// warnOfAncestors says what happens to the sources of earlier clusters. Until such a cluster stores another backup, nothing
// shows whether it was replaced, or only copied for a rehearsal.
func (p *Plan) warnOfAncestors(sources []*Source) {
	for _, s := range sources {
		if s.Cluster != p.clusters.last() && p.uses(s) {
			p.Warnings = append(p.Warnings, s.Name+" is from before an earlier restore. Sources are not merged: its settings are not used, even those that the earlier restore has lost")
		}
	}

	for _, c := range candidates(sources) {
		if c.cluster != p.clusters.last() {
			p.Warnings = append(p.Warnings, fmt.Sprintf("this is the data of cluster %.8s, which was restored from cluster %.8s. If that was only a rehearsal, restore from %s instead",
				p.clusters.last(), c.cluster, c.argument()))
		}
	}
}

// dropOtherTimelines leaves out the sources that were found in a folder and belong to another timeline. It is used for a
// running cluster, whose timeline is known, so the operator need not choose one.
func (p *Plan) dropOtherTimelines(sources []*Source) ([]*Source, error) {
	foreign := without(sources, p.clusters.timeline(sources))
	foreign = slices.DeleteFunc(foreign, func(s *Source) bool { return !s.listed })
	kept := without(sources, foreign)

	// Going on would give up all messages, although a backup may have them.
	if len(foreign) > 0 && !slices.ContainsFunc(kept, (*Source).hasHistory) {
		if err := p.offerAncestors(foreign, kept); err != nil {
			return nil, err
		}
	}

	for _, s := range foreign {
		p.Warnings = append(p.Warnings, s.Name+" is not used, because it belongs to another timeline")
	}
	return kept, nil
}

// offerAncestors returns an error that suggests --from arguments, if an ancestor's backup among the foreign sources has
// data that the kept sources lack. It also returns an error if no source is kept.
func (p *Plan) offerAncestors(foreign, kept []*Source) error {
	var offers string
	for _, c := range candidates(foreign) {
		if slices.Contains(p.clusters, c.cluster) && (len(kept) == 0 || c.history != nil) {
			c.sources = append(c.sources, kept...)
			offers += "\n    --from " + c.argument()
		}
	}

	switch {
	case offers != "":
		return fmt.Errorf("there is no full backup of this cluster, %.8s. It was restored from another one, whose backups may have data that this one never had. "+
			"Name the files that it was restored from, or use the newest ones:%s", p.clusters.last(), offers)
	case len(kept) == 0:
		return p.wrongCluster(foreign[0])
	}
	return nil
}

func (p *Plan) wrongCluster(s *Source) error {
	return fmt.Errorf("%s belongs to cluster %s, and this is cluster %s: name a backup of this one", s.Name, s.Cluster, p.clusters.last())
}
