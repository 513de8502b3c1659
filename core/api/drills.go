package api

import (
	"context"
	"fmt"
	"math"
	"time"

	grpcpeer "google.golang.org/grpc/peer"
	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/core/call"
	"github.com/barrage-im/barrage/core/control"
	"github.com/barrage-im/barrage/core/drills"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/ops/human"
	"github.com/barrage-im/barrage/protocol/peer/pki"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// Drills returns this node's part in ending drills.
func (s *Server) Drills() *drills.Supervisor { return s.drills }

// StartDrill isolates a part of the cluster from the network for a limited time.
func (o operatorService) StartDrill(ctx context.Context, req *rpc.PutDrill) (*rpc.ControlResult, error) {
	// Control would refuse it too, but would say that the aborted drill is still running.
	last := o.s.drills.State()
	if left := o.s.plannedTimeLeft(last.GetDrill()); last.GetAborted() != "" && left > 0 && req.GetDrill().GetForMs() != 0 {
		message := fmt.Sprintf("the last drill was aborted; the next can start at its planned end, in %s", human.Duration(left.Truncate(time.Second)+time.Second))
		return call.Refusal(protocol.EpochChanged, message), nil
	}

	if err := o.s.checkDrill(ctx, req.GetDrill()); err != nil {
		return call.Refusal(protocol.Forbidden, err.Error()), nil
	}
	return o.s.change(ctx, &rpc.ControlCommand{Op: &rpc.ControlCommand_PutDrill{PutDrill: proto.CloneOf(req)}})
}

// AbortDrill ends the running drill.
func (o operatorService) AbortDrill(ctx context.Context, _ *rpc.AbortDrillRequest) (*rpc.DrillState, error) {
	return o.s.drills.Abort(ctx), nil
}

// plannedTimeLeft returns the time until a drill ends if it is not aborted. d may be nil.
func (s *Server) plannedTimeLeft(d *rpc.Drill) time.Duration {
	nowMS, _ := s.shards.Control().Time()
	return time.Duration(min(max(rpc.DrillEnd(d)-nowMS, 0), math.MaxUint32)) * time.Millisecond
}

// drillStatus returns the fields of the cluster's status that describe a drill.
func (s *Server) drillStatus(d *rpc.Drill) (leftMS *uint32, aborted string) {
	if reason := s.drills.AbortReason(d); reason != "" {
		return new(uint32(0)), reason
	}
	return new(uint32(s.plannedTimeLeft(d).Milliseconds())), ""
}

type drillsService struct {
	rpc.UnimplementedDrillsServer

	s *Server
}

// Check says whether the drill goes on.
func (d drillsService) Check(ctx context.Context, _ *rpc.StatusRequest) (*rpc.DrillState, error) {
	caller, _ := call.Caller(ctx)
	if caller.Role == pki.Core {
		return d.s.drills.StateForPeer(), nil
	}

	// The command that runs a drill may be able to reach only this node.
	if conn, ok := grpcpeer.FromContext(ctx); ok && caller.Role == pki.Operator {
		d.s.cfg.Spare(conn.Addr)
	}
	return d.s.drills.State(), nil
}

// GetDrills lists the last drills, from this node's replica.
func (o operatorService) GetDrills(context.Context, *rpc.StatusRequest) (*rpc.DrillRecords, error) {
	out := &rpc.DrillRecords{}
	o.s.shards.ViewControl(func(c *control.Control) { out.Records = control.DrillRecords(c) })
	return out, nil
}

// ReportDrill stores the result of a drill. It checks the level first, because older replicas would stop at the command.
func (o operatorService) ReportDrill(ctx context.Context, req *rpc.DrillReport) (*rpc.ControlResult, error) {
	if err := control.CheckDrillReport(o.s.shards.Control().Level(), req); err != nil {
		return call.Refusal(err.Code, err.Message), nil
	}
	return o.s.change(ctx, &rpc.ControlCommand{Op: &rpc.ControlCommand_DrillReport{DrillReport: proto.CloneOf(req)}})
}
