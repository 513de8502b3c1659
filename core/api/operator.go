package api

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/core/control"
	"github.com/barrage-im/barrage/core/replica"
	"github.com/barrage-im/barrage/core/room"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// status describes this node.
func (s *Server) status() *rpc.NodeStatus {
	self := s.cfg.Self
	if n := nodeOf(s.state.now(), self.GetId()); n != nil {
		self = n
	}
	out := &rpc.NodeStatus{Node: self, Cluster: s.state.now().GetCluster(), StartedMs: s.started.UnixMilli(), Level: rpc.AsLevel(s.cfg.Self.GetLevel())}
	if s.cfg.HoldsLevel != nil {
		out.HoldsLevel = s.cfg.HoldsLevel()
	}
	for _, shard := range s.node.Shards() {
		st := shard.Status()
		if shard.ID() != ControlShard {
			viewRooms(shard, func(rooms *room.Shard) { st.Rooms = uint64(rooms.Len()) })
		}
		out.Shards = append(out.Shards, st)
	}
	s.mu.Lock()
	out.Edges = uint64(len(s.edges))
	s.mu.Unlock()
	out.DiskFreeBytes, out.DiskTotalBytes = s.node.Disk()
	if ahead := s.clockAhead.Load(); ahead != nil {
		out.ClockAheadMs = proto.Int64(ahead.Milliseconds())
	}
	if err := cmp.Or(s.Ready(), s.NotJoined()); err != nil {
		out.Problem = err.Error()
	}
	out.Warnings, out.WriteMs = s.currentWarnings(time.Now()), uint64(s.node.WriteTime().Milliseconds())
	for _, n := range s.state.now().GetNodes() {
		if n.GetRemoved() {
			out.Removed = append(out.Removed, n.GetId())
		}
	}
	return out
}

// certificateNotice is how long before a certificate expires the status says so. Issuers that renew by themselves use
// certificates of a day or an hour, so it is short; the alert gives more notice.
const certificateNotice = 10 * time.Minute

// currentWarnings returns what needs an operator, although this node may still serve.
func (s *Server) currentWarnings(now time.Time) []string {
	all := s.warnings.current(now)
	switch end := s.cfg.Credentials.Expires(); {
	case now.After(end):
		all = append(all, "its certificate expired at "+end.UTC().Format(time.RFC3339)+", so new connections fail")
	case now.Add(certificateNotice).After(end):
		all = append(all, "its certificate expires at "+end.UTC().Format(time.RFC3339))
	}
	for _, shard := range s.node.Shards() {
		if why := shard.Abstains(); why != "" {
			all = append(all, fmt.Sprintf("shard %d: %s", shard.ID(), why))
		}
		if shard.Disputed() {
			all = append(all, fmt.Sprintf("shard %d: the replicas differ, and none has a majority: follow the runbook replica-differs", shard.ID()))
		}
	}
	return all
}

// Status describes this node to another one.
func (p peerService) Status(context.Context, *rpc.StatusRequest) (*rpc.NodeStatus, error) {
	return p.s.status(), nil
}

// GetNode describes this node.
func (o operatorService) GetNode(context.Context, *rpc.StatusRequest) (*rpc.NodeStatus, error) {
	return o.s.status(), nil
}

// ClusterStatus returns the control state and the status of every node.
func (o operatorService) ClusterStatus(ctx context.Context, _ *rpc.StatusRequest) (*rpc.ClusterStatusResponse, error) {
	out := &rpc.ClusterStatusResponse{}
	o.s.viewControl(func(c *control.Control) { out.State = c.State() })
	out.Nodes, out.Unreachable = o.s.askAll(ctx)
	return out, nil
}

// askAll asks all nodes for their status at the same time, and waits at most statusTimeout.
func (s *Server) askAll(ctx context.Context) (nodes []*rpc.NodeStatus, unreachable []string) {
	own := s.status()
	nodes, unreachable = askOthers(ctx, s, func(ctx context.Context, peer rpc.PeerClient) (*rpc.NodeStatus, error) {
		return peer.Status(ctx, &rpc.StatusRequest{})
	})
	nodes = append(nodes, own)
	slices.SortFunc(nodes, func(a, b *rpc.NodeStatus) int { return cmp.Compare(a.GetNode().GetId(), b.GetNode().GetId()) })
	return nodes, unreachable
}

// ListRooms lists the rooms of all shards by name, from this node's replicas.
func (o operatorService) ListRooms(_ context.Context, req *rpc.ListRoomsRequest) (*rpc.ListRoomsResponse, error) {
	limit := cmp.Or(int(min(req.GetLimit(), maxRoomPage)), defaultPage)
	pattern := cmp.Or(req.GetPattern(), "*")
	out := &rpc.ListRoomsResponse{}
	for _, shard := range o.s.node.Shards() {
		if shard.ID() == ControlShard {
			continue
		}
		var infos []room.Info
		viewRooms(shard, func(rooms *room.Shard) {
			infos = rooms.List(req.GetCursor(), limit+1, func(name string) bool { return protocol.MatchPattern(pattern, name) })
		})
		for i := range infos {
			out.Rooms = append(out.Rooms, o.s.detail(shard, &infos[i]))
		}
	}
	slices.SortFunc(out.Rooms, func(a, b *rpc.RoomDetail) int { return cmp.Compare(a.GetRoom(), b.GetRoom()) })
	if len(out.Rooms) > limit {
		out.Rooms = out.Rooms[:limit]
		out.Cursor = out.Rooms[limit-1].GetRoom()
	}
	return out, nil
}

func (s *Server) detail(shard *replica.Shard, info *room.Info) *rpc.RoomDetail {
	survive := s.survives(shard)
	point, recovery := objectives(survive)
	leader, _, _ := shard.Leader()
	return &rpc.RoomDetail{
		Room: info.Room, Shard: shard.ID(), Epoch: info.Epoch, First: info.First, Head: info.Head, Members: info.Members,
		Bytes: info.Bytes, CreatedMs: info.CreatedMS, ActiveMs: info.ActiveMS, Policy: info.Policy, Survive: survive, Leader: leader,
		RecoveryPointMs: uint64(point.Milliseconds()), RecoveryTimeMs: uint64(recovery.Milliseconds()),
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
	return o.s.members(req), nil
}

// GetPolicies returns the policy table as this node knows it.
func (o operatorService) GetPolicies(context.Context, *rpc.StatusRequest) (*rpc.Policies, error) {
	return cmp.Or(o.s.state.now().GetPolicies(), &rpc.Policies{}), nil
}

// SetPolicies replaces the policy table.
func (o operatorService) SetPolicies(ctx context.Context, req *rpc.PutPolicies) (*rpc.ControlResult, error) {
	return o.s.change(ctx, &rpc.ControlCommand{Op: &rpc.ControlCommand_PutPolicies{PutPolicies: proto.CloneOf(req)}})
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
	if err := control.WebhooksAllowed(s.node.Shard(ControlShard).Level()); err != nil {
		return refusal(err.Code, err.Message), nil
	}
	return s.change(ctx, cmd)
}

// change proposes a command on behalf of the caller. A refusal is a result, not
// an error.
func (s *Server) change(ctx context.Context, cmd *rpc.ControlCommand) (*rpc.ControlResult, error) {
	cmd.Actor = actor(ctx)
	return s.proposeAs(ctx, cmd)
}

// proposeAs is change for a command whose actor is already set.
func (s *Server) proposeAs(ctx context.Context, cmd *rpc.ControlCommand) (*rpc.ControlResult, error) {
	res, err := s.Propose(ctx, cmd)
	if !outcomeKnown(err) {
		return refusal(protocol.Unavailable, err.Error()), nil
	}
	return res, nil
}

// Audit lists the changes and their actors, for control or for a room shard, from this node's replica.
func (o operatorService) Audit(_ context.Context, req *rpc.AuditRequest) (*rpc.AuditResponse, error) {
	limit := cmp.Or(int(min(req.GetLimit(), maxRoomPage)), defaultPage)
	out := &rpc.AuditResponse{}
	if req.GetShard() == ControlShard {
		o.s.viewControl(func(c *control.Control) { out.Records = c.Audit(req.GetAfter(), limit) })
		return out, nil
	}
	shard := o.s.roomShard(req.GetShard())
	if shard == nil {
		return nil, status.Errorf(codes.NotFound, "unknown shard %d", req.GetShard())
	}
	viewRooms(shard, func(rooms *room.Shard) { out.Records = rooms.Audit(req.GetAfter(), limit) })
	return out, nil
}

// TransferLeader transfers a shard's leadership. A node that does not lead the shard forwards the request once.
func (o operatorService) TransferLeader(ctx context.Context, req *rpc.TransferLeaderRequest) (*rpc.ControlResult, error) {
	s := o.s
	shard := s.node.Shard(req.GetShard())
	if shard == nil {
		return refusal(protocol.NotFound, "there is no shard with this number"), nil
	}
	if id, _, ok := shard.Leader(); ok && id == req.GetNode() {
		return refusal(protocol.BadArgument, fmt.Sprintf("%s already leads shard %d", id, req.GetShard())), nil
	}
	if shard.IsLeader() {
		ctx, cancel := context.WithTimeout(ctx, memberTimeout)
		defer cancel()
		if err := shard.Transfer(ctx, req.GetNode()); err != nil {
			return refusal(protocol.Unavailable, err.Error()), nil
		}
		s.log.Info("leadership transferred", "shard", req.GetShard(), "to", req.GetNode(), "actor", actor(ctx))
		return &rpc.ControlResult{}, nil
	}
	id, address, ok := shard.Leader()
	if !ok || id == s.cfg.Self.GetId() || forwarded(ctx) {
		return refusal(protocol.NoLeader, "the shard has no leader at the moment; try again"), nil
	}
	conn, err := s.peers.conn(address)
	if err != nil {
		return refusal(protocol.Unavailable, err.Error()), nil
	}
	return rpc.NewOperatorClient(conn).TransferLeader(forwarding(ctx, actor(ctx)), req)
}

func refusal(code protocol.Code, message string) *rpc.ControlResult {
	return &rpc.ControlResult{Code: uint32(code), Message: message}
}

// StepDown transfers the leadership of this node's shards, as far as that is possible within the timeout. Then an
// orderly shutdown causes no election. A transfer fails if the next leader cannot persist its vote within an election
// timeout. That happens when many shards are transferred at once, so StepDown retries.
func (s *Server) StepDown(ctx context.Context, timeout time.Duration) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	var wg sync.WaitGroup
	for _, shard := range s.node.Shards() {
		if !shard.IsLeader() || len(shard.Peers()) < 2 {
			continue
		}
		wg.Go(func() {
			for shard.IsLeader() {
				err := shard.Transfer(ctx, "")
				if err == nil {
					return
				}
				select {
				case <-ctx.Done():
					s.log.Warn("could not transfer leadership", "shard", shard.ID(), "error", err)
					return
				case <-time.After(transferPause):
				}
			}
		})
	}
	wg.Wait()
}
