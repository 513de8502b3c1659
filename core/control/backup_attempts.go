package control

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/barrage-im/barrage/core/machine/auditlog"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// The actions in the audit records of backup attempts.
const (
	BackupBegun   = "backup_begun"
	BackupForked  = "backup_forked"  // another copy of the cluster uses the location, but the backup goes ahead
	BackupRefused = "backup_refused" // another copy uses the location, so nothing is stored
)

// backupReader is the source under which the audit log counts these records. They have their own share, and no user can
// have this name.
const backupReader = "(backups)"

// maxBackupAttempts bounds the work of each status request. It covers weeks of hourly backups.
const maxBackupAttempts = 1000

// A BackupAttempt is the audit record of a backup that a job is about to take.
type BackupAttempt struct {
	*rpc.AuditRecord

	ID       string
	Location string // empty: not a folder or a bucket
}

// BeginBackup returns the command that records an attempt of a cluster. id must be random, so that no other copy of the
// cluster writes the same record.
//
// A backup reads all rooms, and is recorded as such a read. So it needs only rpc.FeatureStaffReads, and the nodes of all
// releases from that level on store the same record. Its detail is "room *, cluster CLUSTER, id ID: LOCATION".
func BeginBackup(action, cluster, id, location string) *rpc.ControlCommand {
	read := &rpc.StaffRead{
		Person: backupReader,
		Action: action,
		Room:   fmt.Sprintf("*, cluster %.8s, id %s: %s", cluster, id, location),
		TimeMs: math.MaxInt64, // the record is never late, so no time is added to its detail
	}
	return &rpc.ControlCommand{Op: &rpc.ControlCommand_StaffRead{StaffRead: read}}
}

// BackupAttempts returns the newest attempts, the oldest first. It leaves out those of the clusters that this one was
// restored from.
func (c *Control) BackupAttempts() (attempts []BackupAttempt) {
	prefix := fmt.Sprintf("room *, cluster %.8s, id ", c.init.GetCluster())
	for _, r := range c.audit.Newest(auditlog.Owner{Pool: auditlog.Reads, Source: backupReader}, maxBackupAttempts) {
		if rest, isOwn := strings.CutPrefix(r.Detail, prefix); isOwn {
			id, location, _ := strings.Cut(rest, ": ")
			attempts = append(attempts, BackupAttempt{AuditRecord: r, ID: id, Location: location})
		}
	}
	return attempts
}

// OpenForks returns the attempts that have found a fork which has not been resolved since, the oldest first.
//
// A fork is resolved when the same actor finds none at that location, or moves to a new location. A backup to another of
// its usual locations resolves nothing.
func OpenForks(attempts []BackupAttempt) []BackupAttempt {
	type job struct{ actor, location string }
	open := map[job]BackupAttempt{}
	seen := map[job]bool{}

	for _, a := range attempts {
		if a.Location == "" {
			continue
		}

		current := job{a.Actor, a.Location}
		if !seen[current] {
			seen[current] = true
			maps.DeleteFunc(open, func(other job, _ BackupAttempt) bool { return other.actor == a.Actor })
		}

		if a.Action == BackupBegun {
			delete(open, current)
		} else {
			open[current] = a
		}
	}
	return slices.SortedFunc(maps.Values(open), func(a, b BackupAttempt) int { return cmp.Compare(a.Index, b.Index) })
}
