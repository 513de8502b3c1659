package api

import (
	"cmp"
	"context"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/core/call"
	"github.com/barrage-im/barrage/core/control"
	"github.com/barrage-im/barrage/core/replica"
	"github.com/barrage-im/barrage/core/room"
	"github.com/barrage-im/barrage/core/shards"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/cluster/survey"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/rpc/survival"
)

// status describes this node.
func (s *Server) status() *rpc.NodeStatus {
	self := s.cfg.Self
	if n := shards.NodeOf(s.shards.State(), self.GetId()); n != nil {
		self = n
	}
	out := &rpc.NodeStatus{Node: self, Cluster: s.shards.State().GetCluster(), StartedMs: s.started.UnixMilli(), Level: rpc.AsLevel(s.cfg.Self.GetLevel())}
	if s.cfg.LevelPinnedBy != nil {
		out.HoldsLevel = s.cfg.LevelPinnedBy()
	}
	out.OldFederation = s.oldFederation.running(time.Now())
	out.RestoredOver = s.cfg.RestoredOver

	for _, shard := range s.shards.All() {
		st := shard.Status()
		if shard.ID() != shards.ControlID {
			shards.ViewRooms(shard, func(rooms *room.Shard) {
				st.Rooms = uint64(rooms.Len())
				st.AppliedMs = rooms.WallTimeMS()
			})
		}
		out.Shards = append(out.Shards, st)
	}

	out.Edges = uint64(s.lanes.Edges())
	out.DiskFreeBytes, out.DiskTotalBytes = s.node.Disk()
	out.DiskSpareBytes = new(s.node.SpareBytes())
	if ahead, ok := s.clocks.Ahead(); ok {
		out.ClockAheadMs = proto.Int64(ahead.Milliseconds())
	}

	notReady := s.problem()
	if notReady != nil {
		out.Problem = notReady.Error()
	}
	out.WriteMs = uint64(s.node.WriteTime().Milliseconds())
	warnings := s.currentWarnings(time.Now())
	for _, w := range warnings {
		out.Warnings = append(out.Warnings, w.GetCause())
	}
	out.KnownProblems = s.knownProblems(notReady, warnings)

	// The stream of an edge that has died stays open for a while, so only its reports show that it works.
	out.WorkingEdges = s.activity.attachments.Among(out.GetKnownProblems().GetReportingEdges())
	out.LapsedRegions = s.activity.lapses.Regions()
	out.SilentPeers = s.links.SilentPeers()
	out.CertificateExpired = time.Now().After(s.cfg.Credentials.Expires())
	out.UptimeMs = uint64(time.Since(s.started).Milliseconds())

	for _, n := range s.shards.State().GetNodes() {
		if n.GetRemoved() {
			out.Removed = append(out.Removed, n.GetId())
		}
	}
	return out
}

// Status describes this node to another one.
func (p peerService) Status(ctx context.Context, _ *rpc.StatusRequest) (*rpc.NodeStatus, error) {
	p.s.sendMaxAge(ctx)
	return p.s.status(), nil
}

// RelayStatus fetches the status of a third node for the caller.
func (p peerService) RelayStatus(ctx context.Context, req *rpc.RelayStatusRequest) (*rpc.NodeStatus, error) {
	node := shards.NodeOf(p.s.shards.State(), req.GetNode())
	if node == nil || node.GetRemoved() {
		return nil, status.Errorf(codes.NotFound, "unknown node %.80q", req.GetNode())
	}

	conn, err := p.s.peers.Conn(node.GetAddress())
	if err != nil {
		return nil, err
	}
	return rpc.NewPeerClient(conn).Status(ctx, &rpc.StatusRequest{})
}

// GetNode describes this node.
func (o operatorService) GetNode(context.Context, *rpc.StatusRequest) (*rpc.NodeStatus, error) {
	return o.s.status(), nil
}

// ClusterStatus describes the whole cluster.
func (o operatorService) ClusterStatus(ctx context.Context, _ *rpc.StatusRequest) (*rpc.ClusterStatusResponse, error) {
	return o.s.clusterStatus(ctx), nil
}

// clusterStatus returns the status of every node, and the control state with all edges that those nodes know.
func (s *Server) clusterStatus(ctx context.Context) *rpc.ClusterStatusResponse {
	out := &rpc.ClusterStatusResponse{}
	s.shards.ViewControl(func(c *control.Control) { out.State = c.State() })
	own := s.status()
	out.Nodes, out.Unreachable, out.Relayed = s.peers.StatusesWithRelays(ctx)
	out.Nodes = append(out.Nodes, own)
	survey.SortNodes(out.Nodes)
	out.State = survey.WithWorkingEdges(out.State, survey.WithRelayed(out).GetNodes())

	out.DrillLeftMs, out.DrillAborted = s.drillStatus(out.State.GetDrill())
	return out
}

// callAll queries all nodes for their status at the same time, and waits at most call.StatusTimeout.
func (s *Server) callAll(ctx context.Context) (nodes []*rpc.NodeStatus, unreachable []string) {
	own := s.status()
	nodes, unreachable = s.peers.Statuses(ctx)
	nodes = append(nodes, own)
	survey.SortNodes(nodes)
	return nodes, unreachable
}

func (s *Server) detail(shard *replica.Shard, info *room.Info) *rpc.RoomDetail {
	survive, _ := survival.Encode(s.shards.Survives(shard)) // the number of voters tells the rest
	objectives := s.shards.Objectives(shard, s.directory.Current, time.UnixMilli(info.CreatedMS), s.cfg.Clock.Wall())
	leader, _, _ := shard.Leader()
	placement := rpc.PlacementOf(s.shards.State(), shard.ID())

	var voters uint32
	for _, p := range shard.Peers() {
		if p.Voter {
			voters++
		}
	}

	return &rpc.RoomDetail{
		Room: info.Room, Shard: shard.ID(), Epoch: info.Epoch, First: info.First, Head: info.Head, Members: info.Members,
		Bytes: info.Bytes, CreatedMs: info.CreatedMS, ActiveMs: info.ActiveMS, Policy: info.Policy, Survive: survive, Leader: leader,
		RecoveryPointMs: uint64(objectives.Point.Milliseconds()), RecoveryTimeMs: uint64(objectives.Time.Milliseconds()), RecoverySource: objectives.Source,
		Voters: voters, Placement: placement.GetName(), Home: placement.GetHome(),
	}
}

// ShowRoom describes one room, from this node's replica.
func (o operatorService) ShowRoom(_ context.Context, req *rpc.HeadRequest) (*rpc.RoomDetail, error) {
	shard, info, code := o.s.info(req.GetRoom())
	if code != protocol.OK {
		return &rpc.RoomDetail{Code: uint32(code), Room: req.GetRoom()}, nil
	}
	return o.s.detail(shard, &info), nil
}

// RoomHistory is Core.ReadHistory for operators.
func (o operatorService) RoomHistory(ctx context.Context, req *rpc.HistoryRequest) (*rpc.HistoryPage, error) {
	return o.s.history(ctx, req)
}

// RoomMembers is Core.ListMembers for operators.
func (o operatorService) RoomMembers(_ context.Context, req *rpc.MembersRequest) (*rpc.MembersResponse, error) {
	return o.s.listMembers(req), nil
}

// SetWebhook adds or replaces a webhook.
func (o operatorService) SetWebhook(ctx context.Context, req *rpc.PutWebhook) (*rpc.ControlResult, error) {
	return o.s.changeWebhooks(ctx, &rpc.ControlCommand{Op: &rpc.ControlCommand_PutWebhook{PutWebhook: proto.CloneOf(req)}})
}

// DropWebhook removes a webhook.
func (o operatorService) DropWebhook(ctx context.Context, req *rpc.RemoveWebhook) (*rpc.ControlResult, error) {
	return o.s.changeWebhooks(ctx, &rpc.ControlCommand{Op: &rpc.ControlCommand_RemoveWebhook{RemoveWebhook: proto.CloneOf(req)}})
}

// changeWebhooks is change for commands about webhooks. Replicas of the first release would stop at them, so it first
// checks the level. If this node's replica has reached the level, the leader has too.
func (s *Server) changeWebhooks(ctx context.Context, cmd *rpc.ControlCommand) (*rpc.ControlResult, error) {
	if err := rpc.WebhookFeature(cmd.GetPutWebhook().GetWebhook()).Require(s.shards.Control().Level()); err != nil {
		return call.Refusal(err.Code, err.Message), nil
	}
	return s.change(ctx, cmd)
}

// change proposes a command on behalf of the caller. A refusal is a result, not
// an error.
func (s *Server) change(ctx context.Context, cmd *rpc.ControlCommand) (*rpc.ControlResult, error) {
	cmd.Actor = call.Actor(ctx)
	return s.control.Change(ctx, cmd), nil
}

// Audit lists the changes and their actors, for control or for a room shard, from this node's replica.
func (o operatorService) Audit(_ context.Context, req *rpc.AuditRequest) (*rpc.AuditResponse, error) {
	limit := cmp.Or(int(min(req.GetLimit(), maxRoomPage)), defaultPage)
	out := &rpc.AuditResponse{}
	if req.GetShard() == shards.ControlID {
		o.s.shards.ViewControl(func(c *control.Control) { out.Records = c.Audit(req.GetAfter(), limit) })
		return out, nil
	}

	shard := o.s.shards.RoomShard(req.GetShard())
	if shard == nil {
		return nil, status.Errorf(codes.NotFound, "unknown shard %d", req.GetShard())
	}
	shards.ViewRooms(shard, func(rooms *room.Shard) { out.Records = rooms.Audit(req.GetAfter(), limit) })
	return out, nil
}

// SetRegion changes the state of a region.
func (o operatorService) SetRegion(ctx context.Context, req *rpc.PutRegion) (*rpc.ControlResult, error) {
	return o.s.change(ctx, &rpc.ControlCommand{Op: &rpc.ControlCommand_PutRegion{PutRegion: proto.CloneOf(req)}})
}
