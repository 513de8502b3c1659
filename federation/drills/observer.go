// Package drills watches the cluster's status during every drill, whoever has started it, and
// stores a timeline and a verdict in core. It has no clients, so it says nothing about messages.
package drills

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"time"

	"github.com/barrage-im/barrage/federation/cluster"
	"github.com/barrage-im/barrage/federation/region"
	"github.com/barrage-im/barrage/federation/service"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

const (
	interval = time.Second
	// lateStart is how long after a drill's end the observer still starts to watch it. A short drill may be over
	// before it shows in the status.
	lateStart = 15 * time.Second
	// maxUnsent bounds the reports that wait for core.
	maxUnsent = 8
)

// Cluster is what an Observer watches.
type Cluster interface {
	Latest() cluster.Status
	Activity(ctx context.Context) *region.Activity
}

// An Observer reports on drills. Every federation process has one, and core keeps the first report.
type Observer struct {
	Cluster Cluster
	Core    rpc.OperatorClient
	Log     *slog.Logger

	// Owned by Run.
	previousView  *region.View // the last view without a new drill; nil: there was none yet
	newestStartMS int64        // when the newest drill that was seen began; ids can repeat after a restore
	current       *timeline    // nil: no drill is being watched
	unsent        []*rpc.DrillReport
}

// Run watches until ctx ends. Between drills, it makes no calls.
func (o *Observer) Run(ctx context.Context) {
	tick := time.NewTicker(interval)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
			o.observe(ctx)
			o.send(ctx)
		}
	}
}

func (o *Observer) observe(ctx context.Context) {
	s := o.Cluster.Latest()
	if s.View == nil {
		return
	}

	// A new drill is recognised by its DayMs, which is its start in Unix milliseconds.
	d := s.State.GetDrill()
	if d.GetDayMs() > o.newestStartMS {
		if o.current != nil {
			o.finish(o.current.report(service.VerdictUnknown, "the next drill began before the cluster was seen to recover"))
		}
		// Watch the new drill, unless this process has no view from before it, or learns of it too late.
		if next := newTimeline(d, o.previousView); o.previousView != nil && time.Since(next.end()) < lateStart {
			o.current = next
		}
	}
	o.previousView = s.View
	o.newestStartMS = max(o.newestStartMS, d.GetDayMs())

	if o.current == nil {
		return
	}
	if report := o.current.observe(s, o.Cluster.Activity(ctx), time.Now()); report != nil {
		o.finish(report)
	}
}

// finish stops watching the current drill, and queues its report. A full queue drops its oldest report.
func (o *Observer) finish(report *rpc.DrillReport) {
	o.current = nil
	dropped := max(len(o.unsent)+1-maxUnsent, 0)
	o.unsent = append(o.unsent[dropped:], report)
}

// send stores the oldest report. It keeps the report while core is unavailable, because a drill that has ended badly matters most.
func (o *Observer) send(ctx context.Context) {
	if len(o.unsent) == 0 || o.Cluster.Latest().Err != nil {
		return
	}

	report := o.unsent[0]
	err := service.ReportDrill(ctx, o.Core, report)
	if refusal, ok := errors.AsType[*protocol.Error](err); ok && slices.Contains(finalRefusals, refusal.Code) {
		o.Log.Warn("core refused the result of a drill", "drill", report.GetId(), "verdict", report.GetVerdict(), "error", err)
	} else if err != nil {
		o.Log.Warn("could not store the result of a drill; retrying", "drill", report.GetId(), "error", err)
		return
	}
	o.unsent = o.unsent[1:]
}

// finalRefusals are the codes after which a report is dropped instead of retried.
var finalRefusals = []protocol.Code{protocol.NotFound, protocol.Forbidden, protocol.BadArgument}
