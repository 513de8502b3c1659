package api

import (
	"context"
	"errors"
	"io"
	"maps"
	"slices"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// errHandedOver: the edge has ended this attach because it continues in another one.
var errHandedOver = errors.New("handed over")

var errClosing = status.Error(codes.Unavailable, "this node is closing; attach to another one")

// An edge is one attached edge incarnation. Its Attach call owns it: one goroutine reads, the handler writes, and a
// third one renews the edge's lease.
type edge struct {
	incarnation uint64
	identity    string
	lanes       *lanes
	fenced      chan struct{} // closed when a newer Attach takes over
	hellos      chan *rpc.Edge

	mostProblems *uint32 // from the first hello; set before that is passed on
}

// Attach serves one edge until its stream ends.
func (c coreService) Attach(stream rpc.Core_AttachServer) error {
	s := c.s
	ctx, cancel := context.WithCancel(stream.Context())
	defer cancel()
	id, _ := caller(ctx)
	e := &edge{identity: id.String(), lanes: newLanes(s, true, maxEdgeBytes), fenced: make(chan struct{}), hellos: make(chan *rpc.Edge, 1)}

	broken := make(chan error, 1)
	s.wg.Go(func() { broken <- e.read(ctx, stream.Recv) })
	var hello *rpc.Edge
	select {
	case hello = <-e.hellos:
	case err := <-broken:
		return streamStatus(err)
	case <-time.After(helloTimeout):
		return status.Error(codes.DeadlineExceeded, "no hello")
	case <-s.ctx.Done():
		return errClosing
	}
	if s.state.now().GetCluster() == "" {
		return status.Error(codes.Unavailable, "this node is not a member of a cluster yet; attach to another one")
	}
	problems, err := s.admit(stream, e.mostProblems) // before attach, which ends the edge's older stream
	if err != nil {
		return err
	}
	var told healthReport
	told.set(problems)
	e.incarnation = hello.GetIncarnation()
	if err := s.attach(e); err != nil {
		return err
	}
	defer s.detach(e)
	s.log.Info("edge attached", "edge", hello.GetName(), "incarnation", e.incarnation, "region", hello.GetRegion())
	lease := newLease(s, hello, actor(ctx))
	defer lease.stop()

	state, changed := s.state.forEdges()
	err = stream.Send(&rpc.AttachResponse{Frame: &rpc.AttachResponse_Welcome{Welcome: &rpc.Welcome{
		Node: s.cfg.Self.GetId(), Region: s.cfg.Self.GetRegion(), State: state, Survive: s.placementSurvives(state),
		BeatMs: uint32(beatEvery.Milliseconds()), Times: s.times(), Health: problems,
	}}})
	var batch []answer
	moved := changed // nil until stateEvery has passed since the last state was sent
	pause := time.NewTimer(stateEvery)
	defer pause.Stop()
	sent := disconnectCursor{moved: ready}
	beat := time.NewTicker(beatEvery)
	defer beat.Stop()
	for err == nil {
		select {
		case <-beat.C:
			if err = s.reportHealth(stream, &told); err == nil {
				err = stream.Send(&rpc.AttachResponse{})
			}
		case <-told.recheck:
			err = s.reportHealth(stream, &told)
		case <-e.lanes.out.wake:
			batch, err = e.flush(stream, batch)
		case <-moved:
			state, changed = s.state.forEdges()
			err = stream.Send(&rpc.AttachResponse{Frame: &rpc.AttachResponse_State{State: state}})
			moved = nil
			pause.Reset(stateEvery)
		case <-pause.C:
			moved = changed
		case <-sent.moved:
			err = s.sendDisconnects(stream, &sent)
		case h := <-e.hellos:
			lease.renew(h)
		case <-e.fenced:
			return nil // a newer attach of this incarnation has taken over
		case err := <-broken:
			if err == io.EOF { //nolint:errorlint // Recv returns it bare
				lease.leave()
				s.log.Info("edge detached", "edge", hello.GetName(), "incarnation", e.incarnation)
			}
			return streamStatus(err)
		case <-s.ctx.Done():
			return errClosing
		}
	}
	return err
}

// read owns the receiving side of the stream.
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
				e.mostProblems = m.MostProblems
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
			if err := e.lanes.propose(ctx, incarnation, f.Proposal); err != nil {
				return err
			}
		case *rpc.AttachRequest_HandOver:
			return errHandedOver
		default:
			return status.Error(codes.InvalidArgument, "this version does not support the frame")
		}
	}
}

func checkHello(h *rpc.Edge, incarnation uint64) error {
	switch {
	case h.GetIncarnation() == 0:
		return status.Error(codes.InvalidArgument, "an edge needs an incarnation other than 0")
	case incarnation != 0 && h.GetIncarnation() != incarnation:
		return status.Error(codes.InvalidArgument, "the incarnation of an attach cannot change; attach again")
	case len(h.GetName()) > protocol.MaxName || len(h.GetRegion()) > protocol.MaxName || len(h.GetEndpoints()) > 16:
		return status.Error(codes.InvalidArgument, "an edge's name, region or endpoints are too long")
	case slices.ContainsFunc(h.GetEndpoints(), func(u string) bool { return len(u) > 512 }):
		return status.Error(codes.InvalidArgument, "an edge's endpoint is too long")
	}
	return nil
}

// flush sends the queued answers and releases their memory budget.
func (e *edge) flush(stream rpc.Core_AttachServer, batch []answer) ([]answer, error) {
	batch = e.lanes.out.take(batch)
	cost := 0
	for _, a := range batch {
		m := &rpc.AttachResponse{}
		if a.results != nil {
			m.Frame = &rpc.AttachResponse_Results{Results: a.results}
		} else {
			m.Frame = &rpc.AttachResponse_Reset_{Reset_: a.reset}
		}
		if err := stream.Send(m); err != nil {
			return batch, err
		}
		cost += a.cost
	}
	e.lanes.release(cost)
	return batch, nil
}

// relayReset applies a reset that the leader's node has sent over a relay.
func (l *lanes) relayReset(key laneKey, r *rpc.LaneReset) {
	l.mu.Lock()
	defer l.mu.Unlock()
	ln := l.byKey[key]
	if ln == nil || len(ln.pending) == 0 || ln.pending[0].via == nil || ln.pending[0].generation > r.GetGeneration() {
		return // the reset is from an older stream
	}
	l.resetLocked(key, ln, r.GetGeneration(), protocol.Code(r.GetCode()), time.Duration(r.GetRetryAfterMs())*time.Millisecond)
}

// attach registers e as the edge of its incarnation and ends an older Attach of the same incarnation.
func (s *Server) attach(e *edge) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	old := s.edges[e.incarnation]
	switch {
	case old != nil && old.identity != e.identity:
		return status.Error(codes.PermissionDenied, "this incarnation belongs to another identity")
	case old == nil && len(s.edges) >= maxEdges:
		return status.Errorf(codes.ResourceExhausted, "%d edges are attached to this node, which is its limit; attach to another one", maxEdges)
	}
	if old != nil {
		close(old.fenced)
	}
	s.edges[e.incarnation] = e
	s.metrics.edges.Set(float64(len(s.edges)))
	return nil
}

func (s *Server) detach(e *edge) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.edges[e.incarnation] == e {
		delete(s.edges, e.incarnation)
		s.metrics.edges.Set(float64(len(s.edges)))
	}
}

// edge returns the edge that is attached under an incarnation, or nil.
func (s *Server) edge(incarnation uint64) *edge {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.edges[incarnation]
}

// eachEdge calls visit for all attached edges.
func (s *Server) eachEdge(visit func(*edge)) {
	s.mu.Lock()
	all := slices.Collect(maps.Values(s.edges))
	s.mu.Unlock()
	for _, e := range all {
		visit(e)
	}
}

// streamStatus maps the end of a stream to its gRPC status. If the peer ended the stream itself, that is not an
// error: a service mesh would count errors against this node.
func streamStatus(err error) error {
	if errors.Is(err, io.EOF) || errors.Is(err, errHandedOver) {
		return nil
	}
	return err
}
