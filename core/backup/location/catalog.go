package location

import (
	"maps"
	"slices"

	"github.com/barrage-im/barrage/core/backup"
)

// A catalog has the paths of the backups in a folder or under a prefix, by series.
type catalog map[string][]string

// add ignores names that barrage does not give.
func (c catalog) add(name, path string) {
	if series := seriesOf(name); series != "" {
		c[series] = append(c[series], path)
	}
}

// newest returns the newest backup of each series.
func (c catalog) newest() (paths []string) {
	for _, series := range slices.Sorted(maps.Keys(c)) {
		paths = append(paths, slices.Max(c[series]))
	}
	return paths
}

// expired returns what to remove once the backup h is stored at path, so that keep backups of its content remain.
func (c catalog) expired(h backup.Header, path string, keep int) (paths []string) {
	if keep < 1 {
		return nil
	}
	// The backups of replaced clusters expire too, or erased text would stay for ever.
	for _, h.Cluster = range append(slices.Clone(h.RenewedFrom), h.Cluster) {
		paths = append(paths, slices.Sorted(slices.Values(c[seriesOf(fileName(h))]))...)
	}
	paths = slices.DeleteFunc(paths, func(other string) bool { return other == path }) // a clock may have gone back
	return paths[:max(0, len(paths)+1-keep)]
}
