package api

import (
	"context"
	"crypto/rand"
	"errors"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/barrage-im/barrage/core/backup"
	"github.com/barrage-im/barrage/core/call"
	"github.com/barrage-im/barrage/core/control"
	"github.com/barrage-im/barrage/core/machine/auditlog"
	"github.com/barrage-im/barrage/core/replica"
	"github.com/barrage-im/barrage/core/shards"
	"github.com/barrage-im/barrage/protocol/cluster/problem"
	"github.com/barrage-im/barrage/protocol/rpc"
)

const (
	// runLength is the number of random characters that name a run of this node, or an attempt.
	runLength = 10
	// maxLocation bounds the name of a location, in bytes, so that it fits into an audit record.
	maxLocation = 400

	// refusalRecordedEvery keeps the retries of a refused job from evicting the records that prove the fork.
	refusalRecordedEvery = 24 * time.Hour
	// forkReportedFor ends the report of a job that no longer runs. It is longer than a weekly schedule.
	forkReportedFor = 8 * 24 * time.Hour
)

// History returns the points of control's audit log.
func (b backupService) History(ctx context.Context, _ *rpc.BackupHistoryRequest) (*rpc.BackupHistory, error) {
	s := b.s
	if s.shards.State().GetCluster() == "" {
		return nil, status.Error(codes.FailedPrecondition, errNotMember.Error())
	}
	if err := s.shards.Control().Problem(); errors.Is(err, replica.ErrDiffers) { // it would look like a clone
		return nil, status.Errorf(codes.FailedPrecondition, "shard %d: %v", shards.ControlID, err)
	}
	if err := s.catchUpWithControl(ctx); err != nil {
		return nil, status.Error(codes.FailedPrecondition, err.Error())
	}

	var records []*rpc.AuditRecord
	s.shards.ViewControl(func(c *control.Control) { records = c.Audit(0, 0) })

	history := &rpc.BackupHistory{Cluster: s.cfg.Cluster.ID, Run: b.run}
	for _, r := range records {
		history.Points = append(history.Points, auditPoint(r))
	}
	if len(s.source.Running(ctx)) > 0 {
		history.RunningSources = s.cfg.Cluster.RenewedFrom
	}
	return history, nil
}

// Begin records an attempt, and returns its point. A backup is worth taking even if that fails, as it does at a low
// level or on a full disk. The response then has no point.
func (b backupService) Begin(ctx context.Context, req *rpc.BackupBegin) (*rpc.BackupBegun, error) {
	s := b.s
	content := backup.All
	if req.GetSettingsOnly() {
		content = backup.Settings
	}
	begun := &rpc.BackupBegun{MaxAgeSeconds: uint64(s.cfg.BackupMaxAge[content].Seconds())}
	if rpc.FeatureStaffReads.Require(s.shards.Control().Level()) != nil {
		return begun, nil
	}

	location := strings.ToValidUTF8(req.GetLocation()[:min(len(req.GetLocation()), maxLocation)], "")
	action := control.BackupBegun
	switch {
	case req.GetRefused():
		action = control.BackupRefused
		if earlier := s.recentRefusal(call.Actor(ctx), location); earlier != nil {
			begun.Point = auditPoint(earlier)
			return begun, nil
		}
	case req.GetForked():
		action = control.BackupForked
	}

	record, err := s.recordAttempt(ctx, action, location)
	if err != nil {
		s.log.Warn("a backup is not in the audit log", "actor", call.Actor(ctx), "error", err)
	}
	if record != nil {
		begun.Point = auditPoint(record)
	}
	return begun, nil
}

// recordAttempt adds an attempt to the audit log, and returns its record once this node has it.
func (s *Server) recordAttempt(ctx context.Context, action, location string) (*rpc.AuditRecord, error) {
	id := rand.Text()[:runLength]
	res, err := s.change(ctx, control.BeginBackup(action, s.cfg.Cluster.ID, id, location))
	if err == nil {
		err = res.Err()
	}
	if err == nil {
		err = s.catchUpWithControl(ctx)
	}
	if err != nil {
		return nil, err
	}

	for _, attempt := range slices.Backward(s.backupAttempts()) {
		if attempt.ID == id {
			return attempt.AuditRecord, nil
		}
	}
	return nil, errBehind
}

// recentRefusal returns the record of a job's last attempt if that was a recent refusal, and otherwise nil.
func (s *Server) recentRefusal(actor, location string) *rpc.AuditRecord {
	for _, attempt := range control.OpenForks(s.backupAttempts()) {
		sameJob := attempt.Actor == actor && attempt.Location == location
		if sameJob && attempt.Action == control.BackupRefused && s.ageOf(attempt) < refusalRecordedEvery {
			return attempt.AuditRecord
		}
	}
	return nil
}

// backupForks returns a problem for each location that a job shares with another copy of this cluster.
func (s *Server) backupForks() (problems []*rpc.Problem) {
	for _, attempt := range control.OpenForks(s.backupAttempts()) {
		if s.ageOf(attempt) > forkReportedFor {
			continue
		}

		effect := "no old backups are deleted there"
		if attempt.Action == control.BackupRefused {
			effect = "this one stores no backups there"
		}
		problems = append(problems, problem.BackupsForked.Because("another copy of this cluster uses the backup location %q, so %s", attempt.Location, effect))
	}
	return problems
}

func (s *Server) backupAttempts() (attempts []control.BackupAttempt) {
	s.shards.ViewControl(func(c *control.Control) { attempts = c.BackupAttempts() })
	return attempts
}

func (s *Server) ageOf(attempt control.BackupAttempt) time.Duration {
	return s.cfg.Clock.Wall().Sub(time.UnixMilli(attempt.TimeMs))
}

func auditPoint(r *rpc.AuditRecord) *rpc.AuditPoint {
	point := auditlog.PointOf(r)
	return &rpc.AuditPoint{Index: point.Index, Digest: point.Digest}
}
