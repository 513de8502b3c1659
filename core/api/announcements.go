package api

import (
	"context"

	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/core/call"
	"github.com/barrage-im/barrage/core/control"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// GetAnnouncements lists the announced events, from this node's replica.
func (o operatorService) GetAnnouncements(context.Context, *rpc.StatusRequest) (*rpc.Announcements, error) {
	out := &rpc.Announcements{}
	o.s.shards.ViewControl(func(c *control.Control) { out.Announcements = c.Announcements() })
	return out, nil
}

// SetAnnouncement adds or replaces an announced event.
func (o operatorService) SetAnnouncement(ctx context.Context, req *rpc.Announce) (*rpc.ControlResult, error) {
	return o.s.changeAnnouncements(ctx, &rpc.ControlCommand{Op: &rpc.ControlCommand_Announce{Announce: proto.CloneOf(req)}})
}

// DropAnnouncement removes an announced event.
func (o operatorService) DropAnnouncement(ctx context.Context, req *rpc.RemoveAnnouncement) (*rpc.ControlResult, error) {
	return o.s.changeAnnouncements(ctx, &rpc.ControlCommand{Op: &rpc.ControlCommand_RemoveAnnouncement{RemoveAnnouncement: proto.CloneOf(req)}})
}

// changeAnnouncements checks the level first, because older replicas would stop at the command.
func (s *Server) changeAnnouncements(ctx context.Context, cmd *rpc.ControlCommand) (*rpc.ControlResult, error) {
	if err := rpc.FeatureAnnouncements.Require(s.shards.Control().Level()); err != nil {
		return call.Refusal(err.Code, err.Message), nil
	}
	return s.change(ctx, cmd)
}
