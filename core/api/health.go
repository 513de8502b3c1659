package api

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/barrage-im/barrage/core/replica"
	"github.com/barrage-im/barrage/protocol/rpc"
)

const (
	// recoveryEvery is how often a node with problems checks whether it can tell an edge that they are over. Otherwise
	// edges would leave it for a node that has learnt of the new leader only a moment earlier.
	recoveryEvery = 100 * time.Millisecond
	// strayFeedLasts is how long a node with problems serves a feed whose edge is attached to another node.
	strayFeedLasts = 3 * time.Second
)

var (
	errRemoved = errors.New("this node was removed from the cluster: stop it, or start it with an empty data directory to add it again")
	errNoRelay = errors.New("this node cannot connect to the shard's leader")
)

// health is what this node knows about its own use to edges, beyond the problems of its replicas.
type health struct {
	removed atomic.Bool // the other nodes have removed this one from the cluster
	asking  atomic.Bool // askIfRemoved is running

	mu    sync.Mutex // guards the fields below
	feeds map[*feed]*watchedFeed
}

// A watchedFeed is an open feed that checkHealth may end.
type watchedFeed struct {
	end   chan<- error // has room for one error
	stray time.Time    // since when it has been a stray feed on a node with problems; zero: it is not
}

// Ready returns the reason why this node cannot serve edges, or nil if it can.
func (s *Server) Ready() error {
	if err := s.unfit(); err != nil {
		return err
	}
	if s.state.now().GetCluster() == "" {
		return cmp.Or(s.NotJoined(), errors.New("this node is not a member of a cluster yet"))
	}
	for _, shard := range s.node.Shards() {
		if err := s.problem(shard); err != nil {
			return fmt.Errorf("shard %d: %w", shard.ID(), err)
		}
	}
	return nil
}

// unfit returns the reason why edges must not use this node even if they have no other one, or nil.
func (s *Server) unfit() error {
	if s.health.removed.Load() {
		return errRemoved
	}
	for _, shard := range s.node.Shards() {
		if err := shard.Problem(); errors.Is(err, replica.ErrDiffers) {
			return fmt.Errorf("shard %d: %w", shard.ID(), err)
		}
	}
	return nil
}

// sendAway returns the status that ends or refuses an edge's stream, or nil if the stream may go on.
func (s *Server) sendAway() error {
	if err := s.unfit(); err != nil {
		return status.Errorf(codes.Unavailable, "core node %s serves no edges: %v", s.cfg.Self.GetId(), err)
	}
	return nil
}

// problem returns the reason why this node cannot serve a shard well, or nil if it can.
func (s *Server) problem(shard *replica.Shard) error {
	if err := shard.Problem(); err != nil {
		return err
	}
	_, address, _ := shard.Leader()
	s.mu.Lock()
	via := s.relays[address]
	s.mu.Unlock()
	if via != nil && via.failing.Load() {
		return errNoRelay
	}
	return nil
}

// problems lists the shards that this node cannot serve well.
func (s *Server) problems() *rpc.Health {
	h := &rpc.Health{}
	for _, shard := range s.node.Shards() {
		if err := s.problem(shard); err != nil {
			h.Problems = append(h.Problems, &rpc.ShardProblem{Shard: shard.ID(), Problem: err.Error()})
		}
	}
	return h
}

// admit returns this node's health for a new edge, or an error if the edge has asked for a healthier node.
func (s *Server) admit(stream rpc.Core_AttachServer, mostProblems *uint32) (*rpc.Health, error) {
	if err := s.sendAway(); err != nil {
		return nil, err
	}
	h := s.problems()
	if mostProblems != nil && uint32(len(h.GetProblems())) > *mostProblems {
		first := h.GetProblems()[0]
		stream.SetTrailer(metadata.Pairs(rpc.UnhealthyKey, s.cfg.Self.GetId()))
		return nil, status.Errorf(codes.Unavailable, "core node %s cannot serve shard %d: %s", s.cfg.Self.GetId(), first.GetShard(), first.GetProblem())
	}
	return h, nil
}

// A healthReport is what one edge was last told about this node's health.
type healthReport struct {
	sent    *rpc.Health
	recheck <-chan time.Time // nil while there are no problems
}

func (r *healthReport) set(h *rpc.Health) {
	r.sent, r.recheck = h, nil
	if len(h.GetProblems()) > 0 {
		r.recheck = time.After(recoveryEvery)
	}
}

// reportHealth tells an edge if other shards have problems than before. An error ends the stream.
func (s *Server) reportHealth(stream rpc.Core_AttachServer, r *healthReport) error {
	if err := s.sendAway(); err != nil {
		return err
	}
	before := r.sent
	r.set(s.problems())
	if slices.EqualFunc(before.GetProblems(), r.sent.GetProblems(), func(a, b *rpc.ShardProblem) bool { return a.GetShard() == b.GetShard() }) {
		return nil
	}
	return stream.Send(&rpc.AttachResponse{Frame: &rpc.AttachResponse_Health{Health: r.sent}})
}

// checkHealth is a duty of every node. It finds out whether the node was removed, and ends the feeds that it should
// not serve.
func (s *Server) checkHealth() {
	var leaderless []uint32
	for _, shard := range s.node.Shards() {
		if _, _, led := shard.Leader(); !led {
			leaderless = append(leaderless, shard.ID())
		}
	}
	if len(leaderless) == 0 {
		s.health.removed.Store(false)
	} else if !s.health.removed.Load() && s.health.asking.CompareAndSwap(false, true) {
		s.wg.Go(func() {
			defer s.health.asking.Store(false)
			s.askIfRemoved(leaderless)
		})
	}
	s.endFeeds(time.Now())
}

// askIfRemoved asks the other nodes, because a leader stops sending its log to a node that it removes. So the node's
// own replica may never say it. A removal or replacement that was interrupted counts too: the control state still
// has the node then, but the leaders of some shards do not.
func (s *Server) askIfRemoved(leaderless []uint32) {
	self, state := s.cfg.Self.GetId(), s.state.now()
	// A node that is still joining has no members in its replica.
	joined := slices.DeleteFunc(leaderless, func(id uint32) bool { return len(s.node.Shard(id).Peers()) == 0 })
	answers, _ := askOthers(s.ctx, s, func(ctx context.Context, peer rpc.PeerClient) (*rpc.NodeStatus, error) {
		return peer.Status(ctx, &rpc.StatusRequest{})
	})
	for _, other := range answers {
		dropped := slices.ContainsFunc(other.GetShards(), func(sh *rpc.ShardStatus) bool {
			return sh.GetLeader() == other.GetNode().GetId() && slices.Contains(joined, sh.GetShard()) &&
				!slices.Contains(sh.GetVoters(), self) && !slices.Contains(sh.GetNonvoters(), self)
		})
		if other.GetCluster() == state.GetCluster() && (dropped || slices.Contains(other.GetRemoved(), self)) {
			s.health.removed.Store(true)
			s.log.Error("this node was removed from the cluster, and sends its edges away; stop it", "told_by", other.GetNode().GetId())
			return
		}
	}
}

// endFeeds ends all feeds of a node that is unfit, and the stray feeds of a node with problems. A feed is stray if a
// mesh has sent its edge's attach to another node. That edge is not told this node's health, so it would never leave.
func (s *Server) endFeeds(now time.Time) {
	away := s.sendAway()
	troubled := slices.ContainsFunc(s.node.Shards(), func(shard *replica.Shard) bool { return shard.Problem() != nil })
	s.health.mu.Lock()
	defer s.health.mu.Unlock()
	for f, w := range s.health.feeds {
		err := away
		switch {
		case err != nil:
		case !troubled || s.edge(f.incarnation) != nil:
			w.stray = time.Time{}
		case w.stray.IsZero():
			w.stray = now
		case now.Sub(w.stray) >= strayFeedLasts:
			err = status.Errorf(codes.Unavailable, "core node %s may lack new messages; subscribe at another one", s.cfg.Self.GetId())
		}
		if err != nil {
			w.end <- err
			delete(s.health.feeds, f)
		}
	}
}

// watch lets checkHealth end a feed, until forget is called. It sends at most one error to end.
func (h *health) watch(f *feed, end chan<- error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.feeds == nil {
		h.feeds = map[*feed]*watchedFeed{}
	}
	h.feeds[f] = &watchedFeed{end: end}
}

func (h *health) forget(f *feed) {
	h.mu.Lock()
	defer h.mu.Unlock()
	delete(h.feeds, f)
}
