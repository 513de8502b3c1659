package location

import (
	"context"
	"slices"
	"time"

	"github.com/barrage-im/barrage/core/backup"
)

// prune removes the backups that have expired now that h is stored, and the marks that are no longer needed. It considers
// only what was listed before, so two concurrent jobs cannot remove each other's backups.
func (t Target) prune(ctx context.Context, l *Listing, h backup.Header) error {
	if l.err != nil {
		return l.err
	}

	all := l.catalog()
	t.warn(all.warnings(h, t.Keep, l.Path))
	expired := all.expired(h, t.Keep, t.held(l, h))

	for _, name := range slices.Concat(expired, l.uselessMarks(h, expired)) {
		t.Progress()
		if err := l.dir.remove(ctx, name); err != nil {
			return err
		}
	}
	return nil
}

// held returns the backups that must not expire yet: the last one of each other run, for the time of its Mark.Hold.
func (t Target) held(l *Listing, h backup.Header) (names []string) {
	if t.Mark == nil {
		return nil
	}

	seenRuns := map[string]bool{t.Mark.Run: true}
	for _, e := range l.Backups(h.Cluster) {
		mark := Mark{Hold: DefaultHold} // all backups without a mark count as one run
		if len(e.Marks) > 0 {
			mark = e.Marks[0]
		}
		if e.Content != h.Content || seenRuns[mark.Run] {
			continue
		}

		seenRuns[mark.Run] = true
		if isAfter(e.Name, h.Time.Add(-mark.Hold)) {
			names = append(names, e.Name)
		}
	}
	return names
}

// uselessMarks returns the marks of expired backups, and of those that somebody else has removed.
func (l *Listing) uselessMarks(h backup.Header, expired []string) (names []string) {
	exists := map[string]bool{}
	for _, name := range l.names {
		exists[name] = true
	}

	for _, name := range l.names {
		_, of := parseMark(name)
		if of == "" {
			continue
		}

		// A mark is stored before its backup, so a recent one may belong to a job that is still running.
		isOrphan := !exists[of] && !isAfter(of, h.Time.Add(-concurrentWithin))
		if isOrphan || slices.Contains(expired, of) {
			names = append(names, name)
		}
	}
	return names
}

// isAfter reports whether the date in a backup's name is after t.
func isAfter(name string, t time.Time) bool { return dateOf(name) > t.UTC().Format(TimeLayout) }
