package api

import (
	"context"
	"io"
	"slices"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/barrage-im/barrage/core/call"
	"github.com/barrage-im/barrage/core/lane"
	"github.com/barrage-im/barrage/core/task"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/cluster/survey"
	"github.com/barrage-im/barrage/protocol/peer/clusterid"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/rpc/survival"
)

// Limits of the endpoints in an edge's hello.
const (
	maxEndpoints     = 16
	maxEndpointBytes = 512
)

// An edge is one call of Attach. One goroutine reads, the handler writes, and a third one renews the edge's lease.
type edge struct {
	lanes  *lane.Edge
	hellos chan *rpc.Edge

	// These come from the first hello. The reading goroutine sets them before it sends that hello to hellos.
	maxProblems  *uint32 // the edge accepts a node that has problems with at most this many shards; nil: any number
	stateChanges bool    // the edge can read changes of the control state, so it does not need the whole state each time
}

// Attach serves one edge until its stream ends.
func (c coreService) Attach(stream rpc.Core_AttachServer) error {
	s := c.s
	ctx, cancel := context.WithCancel(stream.Context())
	defer cancel()
	id, _ := call.Caller(ctx)
	e := &edge{lanes: s.lanes.NewEdge(id.String()), hellos: make(chan *rpc.Edge, 1)}

	broken := make(chan error, 1)
	s.wg.Go(func() { broken <- e.read(ctx, stream.Recv) })
	var hello *rpc.Edge
	select {
	case hello = <-e.hellos:
	case err := <-broken:
		return call.StreamStatus(err)
	case <-time.After(call.HelloTimeout):
		return status.Error(codes.DeadlineExceeded, "no hello")
	case <-s.ctx.Done():
		return call.ErrClosing
	}

	if s.shards.State().GetCluster() == "" {
		return status.Error(codes.Unavailable, "this node is not a member of a cluster yet; attach to another one")
	}
	// Admit the edge before attaching it, because attaching ends the edge's previous stream.
	problems, err := s.admit(stream, e.maxProblems, hello.GetRegion())
	if err != nil {
		return err
	}
	var reported healthReport
	reported.set(problems)

	if err := s.lanes.Attach(e.lanes, hello.GetIncarnation()); err != nil {
		return err
	}
	defer s.lanes.Detach(e.lanes)
	s.log.Info("edge attached", "edge", hello.GetName(), "incarnation", hello.GetIncarnation(), "region", hello.GetRegion())

	lease := task.StartLease(s.ctx, s.control, s.log, hello, call.Actor(ctx))
	defer lease.Stop()
	attachment := s.activity.attachments.Add(hello)
	defer attachment.Remove()

	state := stateCursor{acceptsChanges: e.stateChanges}
	state.sent, state.newerState = s.shards.ForEdges()
	survive := s.directory.PlacementSurvives(state.sent.State)
	err = stream.Send(withQuota(s.welcome(state.sent.State, survive, problems), s.headroom.Load(), hello))

	// The channel ready is already closed, so the loop begins to send the existing disconnects at once.
	disconnects := disconnectCursor{moved: ready}
	beat := time.NewTicker(beatEvery)
	defer beat.Stop()

	for err == nil {
		select {
		case <-beat.C:
			if err = s.reportHealth(stream, &reported); err == nil {
				heartbeat := withQuota(s.beat(hello.GetIncarnation()), s.headroom.Load(), hello)
				heartbeat.Times = s.directory.Times() // the welcome lacks shards that had no leader yet
				err = stream.Send(s.withTime(heartbeat))
			}

			if current := s.directory.PlacementSurvives(state.sent.State); err == nil && current != survive {
				survive = current
				err = stream.Send(s.welcome(state.sent.State, survive, reported.sent))
			}
		case <-reported.recheck:
			err = s.reportHealth(stream, &reported)
		case <-e.lanes.Responded():
			err = e.lanes.Flush(stream)
		case <-state.newerState:
			err = s.sendState(stream, &state)
		case <-state.pauseEnd:
			state.newerState = state.afterPause
		case <-disconnects.moved:
			err = s.sendDisconnects(stream, &disconnects)
		case h := <-e.hellos:
			lease.Renew(h)
			attachment.Update(h)
		case <-e.lanes.Fenced():
			return nil // a newer attach of this incarnation has taken over
		case err := <-broken:
			// The edge has closed the stream on purpose. In all other cases it keeps its lease, and may attach again.
			if err == io.EOF { //nolint:errorlint // Recv returns it bare
				attachment.Remove()
				lease.Leave(s.ctx)
				s.log.Info("edge detached", "edge", hello.GetName(), "incarnation", hello.GetIncarnation())
			}
			return call.StreamStatus(err)
		case <-s.ctx.Done():
			return call.ErrClosing
		}
	}
	return err
}

// welcome returns the first frame of a stream. It is sent again when the kind of outage that the rooms survive changes,
// because edges of all versions understand a repeated welcome.
func (s *Server) welcome(state *rpc.ControlState, loss string, problems *rpc.Health) *rpc.AttachResponse {
	survive, tooFewVoters := survival.Encode(loss)
	return &rpc.AttachResponse{Frame: &rpc.AttachResponse_Welcome{Welcome: &rpc.Welcome{
		Node: s.cfg.Self.GetId(), Region: s.cfg.Self.GetRegion(), State: state, Survive: survive, TooFewVoters: tooFewVoters,
		BeatMs: uint32(beatEvery.Milliseconds()), Times: s.directory.Times(), Health: problems,
	}}}
}

// withTime adds control's time to a frame. The welcome is not enough: it may be sent before a leader has chosen the time.
func (s *Server) withTime(frame *rpc.AttachResponse) *rpc.AttachResponse {
	if ms, sure := s.shards.Control().Time(); sure {
		frame.ControlTimeMs = ms
	}
	return frame
}

// read owns the receiving side of the stream. It returns nil if the edge continues in another attach.
func (e *edge) read(ctx context.Context, recv func() (*rpc.AttachRequest, error)) error {
	var incarnation uint64
	for {
		m, err := recv()
		if err != nil {
			return err
		}

		switch f := m.GetFrame().(type) {
		case *rpc.AttachRequest_Hello:
			if err := checkHello(f.Hello, incarnation); err != nil {
				return err
			}
			if incarnation == 0 {
				e.maxProblems = m.MostProblems
				e.stateChanges = m.GetStateChanges()
			}
			incarnation = f.Hello.GetIncarnation()
			select { // a newer hello replaces one that has not been read
			case <-e.hellos:
			default:
			}
			e.hellos <- f.Hello
		case *rpc.AttachRequest_Proposal:
			if incarnation == 0 {
				return status.Error(codes.FailedPrecondition, "the first frame must be a hello")
			}
			if err := e.lanes.Propose(ctx, incarnation, f.Proposal); err != nil {
				return err
			}
		case *rpc.AttachRequest_HandOver:
			return nil
		default:
			return status.Error(codes.InvalidArgument, "this version does not support the frame")
		}
	}
}

// checkHello validates a hello. incarnation is that of the stream's earlier hellos, or 0 if this is the first one.
func checkHello(h *rpc.Edge, incarnation uint64) error {
	switch {
	case h.GetIncarnation() == 0:
		return status.Error(codes.InvalidArgument, "an edge needs an incarnation other than 0")
	case incarnation != 0 && h.GetIncarnation() != incarnation:
		return status.Error(codes.InvalidArgument, "the incarnation of an attach cannot change; attach again")
	case len(h.GetName()) > protocol.MaxName || len(h.GetRegion()) > protocol.MaxName || len(h.GetEndpoints()) > maxEndpoints:
		return status.Error(codes.InvalidArgument, "an edge's name, region or endpoints are too long")
	case slices.ContainsFunc(h.GetEndpoints(), func(u string) bool { return len(u) > maxEndpointBytes }):
		return status.Error(codes.InvalidArgument, "an edge's endpoint is too long")
	}
	return nil
}

// admit returns this node's health for a new edge, or an error if the edge has requested a healthier node.
func (s *Server) admit(stream rpc.Core_AttachServer, maxProblems *uint32, region string) (*rpc.Health, error) {
	if err := s.health.DisconnectEdges(); err != nil {
		return nil, err
	}

	h := s.health.Problems()
	if maxProblems == nil {
		return h, nil
	}

	// An edge that has just started stays with the first cluster that it reaches, so it must try its other nodes before a
	// rehearsal. The rehearsal's own edges have no better node, and come back without a limit.
	if slices.Contains(metadata.ValueFromIncomingContext(stream.Context(), clusterid.Key), clusterid.None) {
		if err := s.source.CheckGone(); err != nil {
			stream.SetTrailer(metadata.Pairs(rpc.UnhealthyKey, s.cfg.Self.GetId()))
			return nil, status.Error(codes.Unavailable, err.Error())
		}
	}

	if first := s.health.Objection(h, *maxProblems, region); first != nil {
		stream.SetTrailer(metadata.Pairs(rpc.UnhealthyKey, s.cfg.Self.GetId()))
		return nil, status.Errorf(codes.Unavailable, "core node %s cannot serve shard %s: %s", s.cfg.Self.GetId(), survey.ShardName(first.GetShard()), first.GetProblem())
	}

	// A slow leader has no problem with any shard, while the healthy nodes fall behind it. It must not attract their edges.
	if region != s.cfg.Self.GetRegion() && s.node.LooksSlow() {
		stream.SetTrailer(metadata.Pairs(rpc.UnhealthyKey, s.cfg.Self.GetId()))
		return nil, status.Errorf(codes.Unavailable, "core node %s is slower than the others", s.cfg.Self.GetId())
	}
	return h, nil
}

// A healthReport is what one edge was last told about this node's health.
type healthReport struct {
	sent    *rpc.Health
	recheck <-chan time.Time // nil while there are no problems
}

func (r *healthReport) set(h *rpc.Health) {
	r.sent = h
	r.recheck = nil
	if len(h.GetProblems()) > 0 {
		r.recheck = time.After(recoveryEvery)
	}
}

// reportHealth tells an edge when the set of shards with problems has changed. An error ends the stream.
func (s *Server) reportHealth(stream rpc.Core_AttachServer, r *healthReport) error {
	if err := s.health.DisconnectEdges(); err != nil {
		return err
	}

	before := r.sent
	r.set(s.health.Problems())
	if slices.EqualFunc(before.GetProblems(), r.sent.GetProblems(), func(a, b *rpc.ShardProblem) bool {
		return a.GetShard() == b.GetShard() && a.GetLimited() == b.GetLimited()
	}) {
		return nil
	}
	return stream.Send(&rpc.AttachResponse{Frame: &rpc.AttachResponse_Health{Health: r.sent}})
}
