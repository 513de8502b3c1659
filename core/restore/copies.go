package restore

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path"
	"path/filepath"
	"slices"

	"github.com/barrage-im/barrage/core/backup"
	"github.com/barrage-im/barrage/core/backup/location"
	"github.com/barrage-im/barrage/core/control"
	"github.com/barrage-im/barrage/core/machine/auditlog"
	"github.com/barrage-im/barrage/core/shards"
	"github.com/barrage-im/barrage/protocol/cluster/problem"
)

// A clone of a cluster, or a volume that was reverted, has the cluster's id and another history. The audit log of
// control tells such copies apart. See docs/adr/0104-a-backup-location-has-one-history.md.

// maxPeeks bounds the backups without a mark whose beginning is read, for each cluster in a location.
const maxPeeks = 100

var errTrailComplete = errors.New("the audit log has been read")

// ReadTrail reads a backup of a cluster only up to the end of control's audit log, which is near its beginning.
func ReadTrail(from io.Reader, cluster string) (auditlog.Trail, error) {
	r, err := backup.NewReader(from)
	if err != nil {
		return nil, err
	}
	if r.Header.Cluster != cluster {
		return nil, fmt.Errorf("it belongs to cluster %s", r.Header.Cluster)
	}

	counts := control.NewCounts()
	err = r.Each(shards.ControlID, func(key, value []byte) error {
		if control.AfterAudit(key) {
			return errTrailComplete
		}
		return counts.Add(key, value)
	})
	if errors.Is(err, errTrailComplete) {
		err = nil
	}
	return counts.Trail, err
}

func (s *Source) trail() auditlog.Trail { return s.Shards[0].trail }

// diverged reports whether two sources are known to be from different histories. They must be from one cluster, or one
// from an ancestor at a position that the other's cluster has inherited.
func diverged(a, b *Source) bool {
	if a.trail().Diverges(b.trail()) {
		return true
	}
	if a.Cluster != b.Cluster || len(a.trail()) == 0 || len(b.trail()) == 0 {
		return false
	}

	// Within one history, the source that is further in the Raft log cannot have the shorter audit log.
	if a.Shards[0].Index > b.Shards[0].Index {
		a, b = b, a
	}
	return a.trail().End().Index > b.trail().End().Index
}

// mayCombine reports whether two diverged sources may be used together. The log in a data directory may end with entries
// that were never committed, which looks like a fork. So the operator may add a named directory to those of other nodes,
// or to a backup of the settings.
func mayCombine(a, b *Source) bool {
	switch {
	case a.listed || b.listed:
		return false
	case a.Directory && b.Directory:
		return a.Node != b.Node
	case a.Directory || b.Directory:
		return !a.hasHistory() || !b.hasHistory()
	}
	return false
}

// checkOneHistory returns a ForkError if the timeline has sources from several copies of a cluster, or if another copy
// has left a notice.
func (p *Plan) checkOneHistory(sources []*Source) error {
	timeline := p.clusters.timeline(sources)
	for i, a := range timeline {
		if a.Cluster == p.clusters.last() && len(a.notices) > 0 {
			return newForkError(sources)
		}

		for _, b := range timeline[i+1:] {
			if !diverged(a, b) {
				continue
			}
			if !mayCombine(a, b) {
				return newForkError(sources)
			}
			p.Warnings = append(p.Warnings, fmt.Sprintf("%s and %s have diverged: one has changes that were never committed, or is from a clone. "+
				"If it is from a clone, leave it out", a.Name, b.Name))
		}
	}
	return nil
}

// CheckCopy compares the sources with the history of a running cluster. It returns an error if a source that was found in
// a folder is from another copy of that cluster, and a warning for each such source that the operator has named.
func (all *Sources) CheckCopy(cluster string, trail auditlog.Trail) (warnings []string, _ error) {
	for _, s := range all.List {
		if s.Cluster != cluster || trail.Includes(s.trail().End()) {
			continue
		}

		text := s.Name + " is from another copy of this cluster: a clone, or the time before it was reverted"
		if s.listed {
			return nil, fmt.Errorf("%s. Name the files that you want", text)
		}
		warnings = append(warnings, text)
	}
	return warnings, nil
}

// A copyFinder adds the backups of other copies of one cluster. The newest names in a location hide those.
type copyFinder struct {
	all     *Sources
	listing *location.Listing
	cluster string
}

// addCopies adds the newest backups of every further history in the locations of some sources.
func (all *Sources) addCopies(ctx context.Context, sources []*Source) error {
	done := map[copyFinder]bool{}
	for _, s := range sources {
		finder := copyFinder{all: all, listing: s.listing, cluster: s.Cluster}
		if s.listing == nil || done[finder] {
			continue
		}

		done[finder] = true
		if err := finder.run(ctx); err != nil {
			return err
		}
	}
	return nil
}

// A placedBackup is a backup whose place in a history is known.
type placedBackup struct {
	location.Entry

	point auditlog.Point
}

func (f copyFinder) run(ctx context.Context) error {
	backups := f.place(ctx)
	for _, b := range backups {
		superseded := slices.ContainsFunc(f.added(), func(s *Source) bool {
			return (s.hasHistory() || b.Content == backup.Settings) && s.trail().Includes(b.point)
		})
		if !superseded {
			if err := f.add(ctx, b.Name); err != nil {
				return err
			}
		}
	}

	// A copy that has stored only settings has its messages in a backup from before the fork.
	for _, s := range f.added() {
		hasMessages := slices.ContainsFunc(f.added(), func(other *Source) bool { return other.hasHistory() && !diverged(s, other) })
		i := slices.IndexFunc(backups, func(b placedBackup) bool { return b.Content == backup.All && s.trail().Includes(b.point) })
		if !hasMessages && i >= 0 {
			if err := f.add(ctx, backups[i].Name); err != nil {
				return err
			}
		}
	}

	f.attachNotices()
	return f.checkOverwritten()
}

// checkOverwritten returns an error if a backup has the mark of another copy. Two copies that began in the same second
// have then used the same name, and only the mark is left of one.
func (f copyFinder) checkOverwritten() error {
	for _, e := range f.listing.Backups(f.cluster) {
		s := f.sourceOf(e.Name)
		contradicts := func(m location.Mark) bool { return s.trail().Diverges(auditlog.Trail{m.Point}) }
		if s != nil && slices.ContainsFunc(e.Marks, contradicts) {
			return fmt.Errorf("two copies of cluster %.8s have written %s, so it may be from a clone. Inspect it, and name the files that you want: see %s",
				f.cluster, s.Name, problem.BackupsForked.Runbook())
		}
	}
	return nil
}

// added returns the sources of the cluster that were read from the location.
func (f copyFinder) added() []*Source {
	return slices.DeleteFunc(slices.Clone(f.all.List), func(s *Source) bool { return s.Cluster != f.cluster || s.listing != f.listing })
}

// place returns the cluster's backups that have not been added, the newest first. It leaves out those that have no mark
// and cannot be read, because an old, damaged file must not prevent a restore.
func (f copyFinder) place(ctx context.Context) (backups []placedBackup) {
	peeks := 0
	for _, e := range f.listing.Backups(f.cluster) {
		switch {
		case f.sourceOf(e.Name) != nil:
		case len(e.Marks) > 0:
			backups = append(backups, placedBackup{e, e.Marks[0].Point})
		case peeks < maxPeeks:
			peeks++
			_ = f.listing.Peek(ctx, e.Name, f.all.Identities, func(r io.Reader) error {
				trail, err := ReadTrail(r, f.cluster)
				if err == nil {
					backups = append(backups, placedBackup{e, trail.End()})
				}
				return err
			})
		}
	}
	return backups
}

// sourceOf returns the source that was read from a file of the location, or nil.
func (f copyFinder) sourceOf(name string) *Source {
	for _, s := range f.added() {
		if path.Base(filepath.ToSlash(s.Name)) == name {
			return s
		}
	}
	return nil
}

func (f copyFinder) add(ctx context.Context, name string) error {
	if f.sourceOf(name) != nil {
		return nil
	}

	file, err := f.listing.Fetch(ctx, name, f.all.Scratch)
	if err == nil {
		err = f.all.addBackup(ctx, file)
	}
	if err != nil {
		return fmt.Errorf("%s has data that the newest backups of cluster %.8s lack, so it may be from another copy of that cluster, but it cannot be read: %w\n"+
			"Name the files that you want, separated by commas", f.listing.Path(name), f.cluster, err)
	}
	return nil
}

// attachNotices gives the sources the notices that none of their copies has written.
func (f copyFinder) attachNotices() {
	added := f.added()
	for _, notice := range f.listing.Notices(f.cluster) {
		if slices.ContainsFunc(added, func(s *Source) bool { return s.trail().Includes(notice.Point) }) {
			continue
		}
		for _, s := range added {
			s.notices = append(s.notices, f.listing.Path(notice.Name))
		}
	}
}
