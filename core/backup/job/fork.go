package job

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/barrage-im/barrage/core/backup"
	"github.com/barrage-im/barrage/core/backup/location"
	"github.com/barrage-im/barrage/core/machine/auditlog"
	"github.com/barrage-im/barrage/core/restore"
	"github.com/barrage-im/barrage/protocol/cluster/problem"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// maxNamedBackups bounds the backups that a message names. A notice has all that existed when it was written.
const maxNamedBackups = 3

// A History is the past of one copy of a cluster, as one of its nodes reports it.
type History struct {
	Cluster string
	Run     string // changes whenever that node starts
	Trail   auditlog.Trail

	RunningSources []string // see rpc.BackupHistory
}

// ReadHistory asks a node for its history. It returns nil if the node's version is too old to have one.
func ReadHistory(ctx context.Context, core rpc.BackupsClient) (*History, error) {
	res, err := core.History(ctx, &rpc.BackupHistoryRequest{})
	if status.Code(err) == codes.Unimplemented {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}

	h := &History{Cluster: res.GetCluster(), Run: res.GetRun(), RunningSources: res.GetRunningSources()}
	for _, p := range res.GetPoints() {
		h.Trail = append(h.Trail, pointFrom(p))
	}
	return h, nil
}

func pointFrom(p *rpc.AuditPoint) auditlog.Point {
	return auditlog.Point{Index: p.GetIndex(), Digest: p.GetDigest()}
}

// checkLocation returns an error if the location belongs to another copy of the cluster. Otherwise it records the
// attempt, and prepares a.Target. See docs/adr/0104-a-backup-location-has-one-history.md.
func (a *attempt) checkLocation(ctx context.Context, core rpc.BackupsClient) error {
	// The listing comes first. The history then includes every listed backup of this copy, even that of a concurrent job.
	a.atTarget.Store(true)
	listing, err := a.Target.List(ctx)
	if err != nil {
		a.begun.Store(true)
		return err
	}
	a.Target.Listing = listing

	a.atTarget.Store(false)
	history, err := ReadHistory(ctx, core)
	if history == nil {
		return err
	}

	c := comparison{history: history, listing: listing}
	request := &rpc.BackupBegin{SettingsOnly: a.SettingsOnly}
	if listing != nil {
		a.atTarget.Store(true)
		c.compare(ctx, a.Target.Progress)
		request.Location = c.location()
		request.Forked = c.forked()
		request.Refused = c.refused()
	}

	a.atTarget.Store(false)
	begun, err := core.Begin(ctx, request)
	if err != nil {
		return err
	}
	a.Target.Progress()

	a.atTarget.Store(true)
	switch {
	case c.refused():
		a.begun.Store(true)
		return c.refuse(ctx, begun.GetPoint())
	case c.forked():
		a.Target.Keep = 0
		a.result.Fork = fmt.Errorf("the backup is complete, but no old ones were deleted: %s", c.describe())
	default:
		c.withdrawNotices(ctx, a.Reporter)
	}
	a.atTarget.Store(false)

	if begun.GetPoint() != nil {
		a.Target.Mark = &location.Mark{Point: pointFrom(begun.GetPoint()), Run: history.Run, Hold: location.DefaultHold}
		if seconds := begun.GetMaxAgeSeconds(); seconds > 0 {
			a.Target.Mark.Hold = time.Duration(seconds) * time.Second
		}
	}
	return nil
}

// A comparison divides the files of one cluster in a location into those of this copy, and those of other copies.
type comparison struct {
	history *History
	listing *location.Listing

	own, foreign               []string // the names of backups, the newest first
	ownRuns, foreignRuns       []string // that have sent them
	ownNotices, foreignNotices []location.Notice

	isRehearsal bool // the location is that of a running cluster which this one was restored from
}

func (c *comparison) compare(ctx context.Context, progress func()) {
	peeked := map[backup.Content]bool{}
	for _, e := range c.listing.Backups(c.history.Cluster) {
		isForeign := false
		for _, mark := range e.Marks {
			if c.history.Trail.Includes(mark.Point) {
				c.ownRuns = append(c.ownRuns, mark.Run)
			} else {
				c.foreignRuns = append(c.foreignRuns, mark.Run)
				isForeign = true
			}
		}

		// Without a mark, only the content can prove a fork. The newest such backup is the most likely to have diverged.
		if len(e.Marks) == 0 && !peeked[e.Content] {
			peeked[e.Content] = true
			isForeign = c.hasForeignContent(ctx, e.Name)
			progress()
		}

		if isForeign {
			c.foreign = append(c.foreign, e.Name)
		} else {
			c.own = append(c.own, e.Name)
		}
	}

	// A rehearsal has an id of its own, but a later restore would take its backups for the continuation of these.
	for _, source := range c.history.RunningSources {
		for _, e := range c.listing.Backups(source) {
			c.foreign = append(c.foreign, e.Name)
			c.isRehearsal = true
		}
	}

	for _, notice := range c.listing.Notices(c.history.Cluster) {
		if c.history.Trail.Includes(notice.Point) {
			c.ownNotices = append(c.ownNotices, notice)
		} else {
			c.foreignNotices = append(c.foreignNotices, notice)
		}
	}
}

// hasForeignContent reads the beginning of a backup. One that cannot be read, for example without its key, proves nothing.
func (c *comparison) hasForeignContent(ctx context.Context, name string) bool {
	var trail auditlog.Trail
	err := c.listing.Peek(ctx, name, nil, func(r io.Reader) (err error) {
		trail, err = restore.ReadTrail(r, c.history.Cluster)
		return err
	})
	return err == nil && !c.history.Trail.Includes(trail.End())
}

func (c *comparison) forked() bool { return len(c.foreign)+len(c.foreignNotices) > 0 }

// refused reports whether this copy must store nothing. A clone needs a start, so a node that has stored backups here
// since its own start goes on. An original therefore keeps its backups going, even if its clone came first.
func (c *comparison) refused() bool {
	hasStoredHere := slices.Contains(c.ownRuns, c.history.Run)
	return len(c.foreign) > 0 && (!hasStoredHere || c.isCopy())
}

// isCopy reports whether this is certainly not the original: a process from its past has gone on without it.
func (c *comparison) isCopy() bool {
	return c.isRehearsal || slices.ContainsFunc(c.foreignRuns, func(run string) bool { return run != c.history.Run && slices.Contains(c.ownRuns, run) })
}

// refuse returns the error of a refused backup. If this may be the original, it leaves a notice, so that the other copy
// deletes no more backups, and no restore takes that copy's for the only ones. point is nil if there is no record.
func (c *comparison) refuse(ctx context.Context, point *rpc.AuditPoint) error {
	refusal := fmt.Errorf("nothing was stored or deleted: %s", c.describe())
	if c.isCopy() || point == nil || len(c.ownNotices) > 0 {
		return refusal
	}

	path, err := c.listing.AddNotice(ctx, c.history.Cluster, pointFrom(point), c.noticeText())
	if err != nil {
		return errors.Join(refusal, fmt.Errorf("the other copy could not be told: %w", err))
	}
	return fmt.Errorf("%w; %s lists the backups of both", refusal, path)
}

// withdrawNotices removes this copy's notices, once the fork is resolved.
func (c *comparison) withdrawNotices(ctx context.Context, reporter Reporter) {
	for _, notice := range c.ownNotices {
		if err := c.listing.RemoveNotice(ctx, notice); err != nil {
			reporter.Warnf("delete %s, which is outdated: %v", c.listing.Path(notice.Name), err)
		}
	}
}

// location returns a name that is the same for every job that uses the location.
func (c *comparison) location() string {
	name := c.listing.Path("")
	if absolute, err := filepath.Abs(name); err == nil && !location.IsBucket(name) {
		return absolute
	}
	return name
}

// describe says what was found, and what to do.
func (c *comparison) describe() string {
	runbook := problem.BackupsForked.Runbook()
	if c.isRehearsal {
		return fmt.Sprintf("%s has the backups of the cluster that this one was restored from, which is still running. "+
			"Give this copy a new location, or stop that cluster if this one replaces it: see %s", c.location(), runbook)
	}
	if len(c.foreign) == 0 {
		return fmt.Sprintf("another copy of this cluster has tried to store backups here, and left %s. "+
			"Give the clone its own location, and then delete that file: see %s", c.listing.Path(c.foreignNotices[0].Name), runbook)
	}

	names := strings.Join(c.foreign[:min(len(c.foreign), maxNamedBackups)], ", ")
	if others := len(c.foreign) - maxNamedBackups; others > 0 {
		names += fmt.Sprintf(" and %d more, back to %s", others, c.foreign[len(c.foreign)-1])
	}
	return fmt.Sprintf("%s has backups of another copy of this cluster (%s). One of the two is a clone, or this one was reverted to a snapshot. "+
		"Give this copy a new location, or stop the other one and move its backups away: see %s", c.location(), names, runbook)
}

func (c *comparison) noticeText() string {
	return fmt.Sprintf(`Two copies of the cluster %s have used this location.
One of them is a clone, or was reverted to a snapshot. What to do: %s

The copy that wrote this file stores no backups here. It has not taken these:
%s

These are from its own past:
%s
`, c.history.Cluster, problem.BackupsForked.Runbook(), strings.Join(c.foreign, "\n"), strings.Join(c.own, "\n"))
}
