package drills

import (
	"context"
	"slices"
	"time"

	"github.com/barrage-im/barrage/core/call"
	"github.com/barrage-im/barrage/core/control"
	"github.com/barrage-im/barrage/core/peers"
	"github.com/barrage-im/barrage/protocol/peer/outage"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// An abort is the early end of a drill. It is never changed.
type abort struct {
	drill    *rpc.Drill
	reason   string
	operator string        // who has asked this node for it; "": nobody
	atMS     int64         // since the drill began
	recorded chan struct{} // closed when control has it
}

// AbortReason returns why a drill was aborted, or "" if this node knows of no abort. d may be nil.
func (s *Supervisor) AbortReason(d *rpc.Drill) string {
	if reason := s.recordedReason(d); reason != "" {
		return reason
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	if s.last == nil || s.last.drill.GetBeginsMs() != d.GetBeginsMs() {
		return ""
	}
	return s.last.reason
}

// recordedReason returns the reason in the record of a drill, which outlasts a restart.
func (s *Supervisor) recordedReason(d *rpc.Drill) string {
	var records []*rpc.DrillRecord
	s.shards.ViewControl(func(c *control.Control) { records = control.DrillRecords(c) })
	i := slices.IndexFunc(records, func(r *rpc.DrillRecord) bool { return r.GetDrill().GetId() == d.GetId() })
	if i < 0 {
		return ""
	}

	for _, report := range records[i].GetReports() {
		if report.GetVerdict() == outage.VerdictAborted && len(report.GetFindings()) > 0 {
			return report.GetFindings()[0]
		}
	}
	return ""
}

// abort ends a drill, unless it was aborted before. The channel is closed when control has recorded that.
func (s *Supervisor) abort(d *rpc.Drill, reason, operator string) <-chan struct{} {
	nowMS, _ := s.shards.Control().Time()

	s.mu.Lock()
	defer s.mu.Unlock()
	if s.last != nil && s.last.drill.GetBeginsMs() == d.GetBeginsMs() {
		return s.last.recorded
	}

	s.log.Warn("the drill is aborted", "reason", reason)
	s.last = &abort{drill: d, reason: reason, operator: operator, atMS: nowMS - d.GetBeginsMs(), recorded: make(chan struct{})}
	select {
	case s.aborts <- struct{}{}:
	default:
	}
	return s.last.recorded
}

// Run records aborts in control, until ctx ends.
func (s *Supervisor) Run(ctx context.Context) {
	var handled *abort
	for {
		select {
		case <-s.aborts:
		case <-ctx.Done():
			return
		}

		s.mu.Lock()
		last := s.last
		s.mu.Unlock()
		if last != handled {
			handled = last
			s.record(ctx, last)
		}
	}
}

// record stores an abort as a report about its drill. Control keeps the first one.
func (s *Supervisor) record(ctx context.Context, a *abort) {
	defer close(a.recorded)
	d := a.drill

	// Below rpc.LevelDrillRecords, a drill has no id and no record.
	if d.GetId() != 0 && s.recordedReason(d) == "" {
		report := &rpc.DrillReport{
			Id: d.GetId(), Verdict: outage.VerdictAborted, Findings: []string{a.reason}, Events: []*rpc.DrillEvent{{AtMs: a.atMS, Text: "the drill is aborted"}},
		}
		cmd := &rpc.ControlCommand{Actor: s.cfg.Actor, Op: &rpc.ControlCommand_DrillReport{DrillReport: report}}
		for !s.propose(ctx, cmd) && ctx.Err() == nil {
			time.Sleep(call.RetryBackoff)
		}
	}

	// Control can shorten the drill of a link, which also reaches processes of 0.5.0. The command does not name the
	// drill, so it is not repeated: a late copy could end the next one.
	isNewest := s.shards.State().GetDrill().GetBeginsMs() == d.GetBeginsMs()
	if a.operator != "" && rpc.IsLinkDrill(d) && isNewest {
		end := &rpc.PutDrill{Drill: &rpc.Drill{Part: d.GetPart(), Name: d.GetName(), Other: d.GetOther()}}
		s.propose(ctx, &rpc.ControlCommand{Actor: a.operator, Op: &rpc.ControlCommand_PutDrill{PutDrill: end}})
	}
}

// propose reports whether control has applied or refused a command.
func (s *Supervisor) propose(ctx context.Context, cmd *rpc.ControlCommand) bool {
	ctx, cancel := context.WithTimeout(ctx, call.Timeout)
	defer cancel()
	_, err := s.control.Propose(ctx, cmd)
	return peers.OutcomeKnown(err)
}
