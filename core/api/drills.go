package api

import (
	"context"

	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/core/call"
	"github.com/barrage-im/barrage/core/control"
	"github.com/barrage-im/barrage/protocol/rpc"
)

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
