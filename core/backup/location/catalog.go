package location

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/barrage-im/barrage/core/backup"
)

// TimeLayout is the form of the time, in UTC, in the name of a backup.
const TimeLayout = "20060102T150405Z"

// concurrentWithin is how much later another backup may have begun while one is being stored.
const concurrentWithin = time.Hour

// A catalog has the paths of the backups in a folder or under a prefix, by series. A series is all backups of one cluster
// with the same content (everything, or only settings).
type catalog map[string][]string

// add ignores names that barrage does not give.
func (c catalog) add(name, path string) {
	if series := seriesOf(name); series != "" {
		c[series] = append(c[series], path)
	}
}

// newest returns the newest backup of each series. A date in the future may come from a wrong clock, and must not hide
// the backups that were taken since. So then the newest one up to now is returned too, and their contents decide.
func (c catalog) newest() (paths []string) {
	now := time.Now().UTC().Format(TimeLayout)

	for _, series := range slices.Sorted(maps.Keys(c)) {
		sorted := slices.Sorted(slices.Values(c[series]))
		firstInFuture := slices.IndexFunc(sorted, func(path string) bool { return dateOf(path) > now })
		if firstInFuture > 0 {
			paths = append(paths, sorted[firstInFuture-1])
		}
		paths = append(paths, sorted[len(sorted)-1])
	}
	return paths
}

// dateOf returns the time in a path such as backups/barrage-all-20260501T020000Z-3JY5GODH.backup.
func dateOf(path string) string {
	fields := strings.Split(path, "-")
	return fields[len(fields)-2]
}

// expired returns what to remove once the backup h is stored at path, so that keep backups of its content remain.
//
// The backups of other clusters never expire. Even the cluster that this one was restored from may still be running.
func (c catalog) expired(h backup.Header, path string, keep int) []string {
	if keep < 1 {
		return nil
	}

	paths := slices.Sorted(slices.Values(c[seriesOf(fileName(h))]))
	// The new backup never expires, even if a clock was set back and it looks like the oldest.
	paths = slices.DeleteFunc(paths, func(other string) bool { return other == path })
	return paths[:max(0, len(paths)+1-keep)]
}

// warnings returns what an operator must clean up by hand, once the backup h is stored at path.
func (c catalog) warnings(h backup.Header, path string, keep int) (warnings []string) {
	ownSeries := seriesOf(fileName(h))
	own := append(slices.Clone(c[ownSeries]), path)
	slices.Sort(own)
	own = slices.Compact(own)

	// A backup that another job has taken meanwhile is no sign of a wrong clock.
	last := own[len(own)-1]
	if keep > 1 && dateOf(last) > h.Time.Add(concurrentWithin).UTC().Format(TimeLayout) {
		warnings = append(warnings, fmt.Sprintf("%s has a later date than the new backup, so a restore may prefer it: "+
			"check the clocks of the core nodes, and move away backups with wrong dates", last))
	}
	if keep < 1 || len(own) < keep {
		return warnings
	}

	oldestKept := dateOf(own[len(own)-keep])
	for _, series := range slices.Sorted(maps.Keys(c)) {
		cluster, sameContent := strings.CutPrefix(series, string(h.Content))
		if sameContent && series != ownSeries && dateOf(slices.Max(c[series])) < oldestKept {
			warnings = append(warnings, fmt.Sprintf("the backups of cluster %s are older than all that this cluster keeps, and may have erased text. "+
				"They never expire: delete barrage-*-%[1]s.backup, or move these files elsewhere if you still need them", cluster))
		}
	}
	return warnings
}
