package api

import (
	"context"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/barrage-im/barrage/core/call"
	"github.com/barrage-im/barrage/core/control"
	"github.com/barrage-im/barrage/core/networks"
	"github.com/barrage-im/barrage/core/task"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

type coreService struct {
	rpc.UnimplementedCoreServer
	s *Server
}

type peerService struct {
	rpc.UnimplementedPeerServer
	s *Server
}

type operatorService struct {
	rpc.UnimplementedOperatorServer
	s *Server
}

type eventsService struct {
	rpc.UnimplementedEventsServer
	s *Server
}

// Feed serves one edge's subscriptions.
func (c coreService) Feed(stream rpc.Core_FeedServer) error {
	return c.s.feeds.Serve(stream)
}

// Feed serves the mirror of another node.
func (p peerService) Feed(stream rpc.Peer_FeedServer) error {
	return p.s.feeds.ServeMirror(stream)
}

// Relay serves the relay of another node.
func (p peerService) Relay(stream rpc.Peer_RelayServer) error {
	return p.s.lanes.ServeRelay(stream)
}

// WatchReplicas describes this node's replicas to another node.
func (p peerService) WatchReplicas(_ *rpc.StatusRequest, stream rpc.Peer_WatchReplicasServer) error {
	return p.s.directory.Report(p.s.ctx, stream)
}

// Follow reads one queue of a shard for one webhook.
func (e eventsService) Follow(stream rpc.Events_FollowServer) error {
	return e.s.events.Follow(stream)
}

// Replay moves the cursors of a webhook back.
func (e eventsService) Replay(ctx context.Context, req *rpc.ReplayRequest) (*rpc.ReplayResponse, error) {
	return e.s.events.Replay(ctx, req)
}

// Join makes the caller a member of the cluster.
func (p peerService) Join(ctx context.Context, req *rpc.JoinRequest) (*rpc.JoinResponse, error) {
	return p.s.members.Add(ctx, req)
}

// DropNode removes a node from the cluster.
func (o operatorService) DropNode(ctx context.Context, req *rpc.RemoveNode) (*rpc.ControlResult, error) {
	return o.s.members.Drop(ctx, req)
}

// TransferLeader transfers a shard's leadership.
func (o operatorService) TransferLeader(ctx context.Context, req *rpc.TransferLeaderRequest) (*rpc.ControlResult, error) {
	return o.s.members.TransferLeader(ctx, req)
}

// DecideLevel pins the level, or lets it rise at once.
func (o operatorService) DecideLevel(ctx context.Context, req *rpc.LevelDecision) (*rpc.ControlResult, error) {
	return o.s.level.Decide(ctx, req), nil
}

// Propose handles the command only if this node leads control. It does not forward it.
func (p peerService) Propose(ctx context.Context, cmd *rpc.ControlCommand) (*rpc.ControlResult, error) {
	shard := p.s.shards.Control()
	if !shard.IsLeader() {
		return &rpc.ControlResult{Code: uint32(protocol.NotLeader)}, nil
	}
	if cmd.GetRaiseLevel() != nil || cmd.GetLayoutStep() != nil || !control.Known(cmd) {
		return call.Refusal(protocol.BadCommand, "control's leader accepts no command that it does not know, and raises the level and changes the layout itself"), nil
	}
	res, err := p.s.control.ProposeHere(ctx, cmd)
	if err != nil {
		return nil, status.Error(codes.Aborted, err.Error())
	}
	return res, nil
}

// Clock returns this node's wall-clock time and the shard times that it knows.
func (p peerService) Clock(context.Context, *rpc.ClockRequest) (*rpc.ClockResponse, error) {
	return &rpc.ClockResponse{DayUs: p.s.cfg.Clock.Wall().UnixMicro(), Times: p.s.shards.Times()}, nil
}

// BeginChecksum has the replicas of a shard that this node leads calculate their checksums.
func (p peerService) BeginChecksum(ctx context.Context, req *rpc.BeginChecksumRequest) (*rpc.BeginChecksumResponse, error) {
	return task.BeginChecksum(ctx, p.s.shards.Get(req.GetShard())), nil
}

// CompareReplicas passes BeginChecksum on to the shard's leader.
func (o operatorService) CompareReplicas(ctx context.Context, req *rpc.BeginChecksumRequest) (*rpc.BeginChecksumResponse, error) {
	shard := o.s.shards.Serving(req.GetShard())
	leader, address, hasLeader := o.s.directory.Leader(req.GetShard())
	noLeader := &rpc.BeginChecksumResponse{Code: uint32(protocol.NoLeader), Message: "this node reaches no leader of the shard; try again when it has one"}

	switch {
	case hasLeader && leader != o.s.cfg.Self.GetId() && (shard == nil || shard.Allows(rpc.LevelChecksums)):
		conn, err := o.s.peers.Conn(address)
		if err != nil {
			return nil, err
		}

		// The leader may have just died. The caller would take that error for this node's.
		res, err := rpc.NewPeerClient(conn).BeginChecksum(ctx, req)
		if status.Code(err) == codes.Unavailable {
			return noLeader, nil
		}
		return res, err
	case !hasLeader && shard == nil && rpc.PlacementOf(o.s.shards.State(), req.GetShard()) != nil:
		return noLeader, nil
	}

	// Either this node leads the shard, or BeginChecksum gives the reason for refusing: the shard is unknown, its level is
	// too low, or it has no leader.
	return task.BeginChecksum(ctx, o.s.shards.Get(req.GetShard())), nil
}

// KeepSpans stores the spans of an edge.
func (c coreService) KeepSpans(ctx context.Context, list *rpc.Spans) (*rpc.SpansKept, error) {
	return &rpc.SpansKept{}, c.s.tracing.Record(ctx, list)
}

// FindSpans returns this node's spans to another node.
func (p peerService) FindSpans(_ context.Context, q *rpc.TraceRequest) (*rpc.Spans, error) {
	return p.s.tracing.Find(q), nil
}

// TraceMessage returns the spans of a message from all nodes.
func (o operatorService) TraceMessage(ctx context.Context, q *rpc.TraceRequest) (*rpc.Spans, error) {
	return o.s.tracing.Search(ctx, q), nil
}

// ShareHeartbeats adds an edge's report, and returns what all edges have reported.
func (c coreService) ShareHeartbeats(_ context.Context, share *rpc.HeartbeatShare) (*rpc.HeartbeatShare, error) {
	const fromEdge = true
	if err := c.s.networks.Add(share, fromEdge, time.Now()); err != nil {
		return nil, err
	}
	// Memory identifies the run of the store that the edge has last read, and Version says how far it has read.
	return c.s.networks.Since(share.GetMemory(), share.GetVersion(), rpc.MaxHeartbeatShare), nil
}

// ShareHeartbeats adds what the edges of another node have reported.
func (p peerService) ShareHeartbeats(_ context.Context, share *rpc.HeartbeatShare) (*rpc.HeartbeatShare, error) {
	const fromEdge = false
	return &rpc.HeartbeatShare{}, p.s.networks.Add(share, fromEdge, time.Now())
}

// HeartbeatClasses returns all classes that this node knows, for operators.
func (o operatorService) HeartbeatClasses(context.Context, *rpc.StatusRequest) (*rpc.HeartbeatShare, error) {
	// Without an earlier run and version, Since returns everything.
	return o.s.networks.Since(0, 0, networks.MaxClasses), nil
}
