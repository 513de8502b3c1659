package feed

import (
	"context"
	"sync"
	"time"

	"github.com/barrage-im/barrage/core/call"
	"github.com/barrage-im/barrage/core/replica"
	"github.com/barrage-im/barrage/core/shards"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// An origin says which cluster an epoch is from. A room's epoch is the log index at which it was created. If an edge
// requests an epoch beyond this replica's log, either the replica is behind or the epoch is from another cluster.
type origin int

const (
	originUnknown  origin = iota
	thisCluster           // this replica will reach it
	otherCluster          // the edge has it from another cluster, or from an earlier room of this name in another shard
	originFetching        // the leader is being asked; used only in cursor.leaderOrigin
)

// maxLag is the largest number of entries that a replica can be behind: about one month of them. It says nothing
// once shards can be split, because the log of a new shard begins far above that of its parent.
const maxLag = 1 << 32

// frontiers record the last log index of each shard, as its leader reported it. An epoch that an edge already had
// when the leader was asked, and that is above this index, must be from another cluster.
type frontiers struct {
	mu      sync.Mutex // guards the field below
	byShard map[uint32]frontier
}

type frontier struct {
	index        uint64    // 0: unknown
	indexAskedAt time.Time // when the leader that reported index was asked
	lastAskedAt  time.Time // when a leader was last queried
}

// originOf reports whether the epoch that a cursor requests belongs to this cluster. If only the shard's leader can
// know, originOf asks it in the background and returns originUnknown, and the cursor must try again later. So other
// cursors do not wait.
func (s *Server) originOf(c *cursor) origin {
	now := time.Now()
	epoch := c.request.GetEpoch()
	if c.originRequested.IsZero() {
		c.originRequested = now
	}
	if c.mirror != nil {
		return s.originByRoom(c)
	}

	s.frontiers.mu.Lock()
	defer s.frontiers.mu.Unlock()
	known := s.frontiers.byShard[c.shard.ID()]
	switch {
	case !c.shard.Allows(rpc.LevelPlacements) && epoch > c.shard.AppliedIndex()+maxLag:
		return otherCluster
	case epoch <= known.index:
		return thisCluster
	case known.index > 0 && !known.indexAskedAt.Before(c.originRequested): // the leader was asked after the edge had the epoch
		return otherCluster
	case now.Sub(known.lastAskedAt) >= updateEvery: // at most one request per updateEvery, however many cursors need it
		known.lastAskedAt = now
		s.frontiers.byShard[c.shard.ID()] = known
		s.wg.Go(func() { s.fetchFrontier(c.shard, c.room, now) })
	}
	return originUnknown
}

// fetchFrontier asks the leader of the room's shard for its last log index, and stores that as the shard's frontier.
func (s *Server) fetchFrontier(shard *replica.Shard, room string, askedAt time.Time) {
	ctx, cancel := context.WithTimeout(s.ctx, call.StatusTimeout)
	defer cancel()
	head, err := s.cfg.Head(ctx, &rpc.HeadRequest{Room: room})
	if err != nil || head.GetIndex() == 0 {
		return // there is no leader, or its version is older
	}
	if head.GetShard() != 0 && head.GetShard() != shard.ID() || head.GetCut() > shards.LastSplit(shard) {
		return // the epoch may be of the shard that a split has given the room to
	}

	s.frontiers.mu.Lock()
	defer s.frontiers.mu.Unlock()
	known := s.frontiers.byShard[shard.ID()]
	if known.indexAskedAt.Before(askedAt) {
		known.index = max(known.index, head.GetIndex())
		known.indexAskedAt = askedAt
		s.frontiers.byShard[shard.ID()] = known
	}
}

// originByRoom is originOf for a mirror, which has no log to compare with. It asks the leader for the room's epoch.
func (s *Server) originByRoom(c *cursor) origin {
	if reported := origin(c.leaderOrigin.Load()); reported == originFetching {
		return originUnknown
	} else if reported != originUnknown {
		return reported
	}

	// Without a free slot, the cursor asks again later.
	select {
	case s.heads <- struct{}{}:
	default:
		return originUnknown
	}

	c.leaderOrigin.Store(int32(originFetching))
	epoch := c.request.GetEpoch()
	s.wg.Go(func() {
		defer s.heads.Release()
		ctx, cancel := context.WithTimeout(s.ctx, call.StatusTimeout)
		defer cancel()
		head, err := s.cfg.Head(ctx, &rpc.HeadRequest{Room: c.room})

		reported := otherCluster
		if err != nil || head.GetIndex() == 0 {
			reported = originUnknown
		} else if head.GetEpoch() == epoch {
			reported = thisCluster
		}
		c.leaderOrigin.Store(int32(reported))
	})
	return originUnknown
}
