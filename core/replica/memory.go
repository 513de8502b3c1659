package replica

import (
	"cmp"
	"math"
	"slices"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/barrage-im/barrage/core/replica/store"
	"github.com/barrage-im/barrage/protocol/ops/steady"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// shardMemory is what a shard knows about memory.
type shardMemory struct {
	roomBytes, keyBytes atomic.Int64 // of its machine
	// votersShortUntil has, for each shortage, the steady.Nano until which a voter's report of it counts.
	votersShortUntil [rpc.Shortage_SHORTAGE_KEYS + 1]atomic.Int64
}

// shortageMark returns the LastLog by which a follower reports a shortage in its response to a heartbeat. No log is that long.
func shortageMark(shortage rpc.Shortage) uint64 { return math.MaxUint64 - uint64(shortage) }

// Shortage returns what this node has no memory for.
func (n *Node) Shortage() rpc.Shortage { return n.cfg.Shortage() }

// Shortage returns the worst shortage of this node and of the voters that respond to it as the leader. Submit accepts
// everything nevertheless: its callers must mark the batches, so that all replicas refuse the same commands.
func (s *Shard) Shortage() rpc.Shortage {
	own := s.node.Shortage()
	for shortage := rpc.Shortage_SHORTAGE_KEYS; shortage > own; shortage-- {
		if until := s.memory.votersShortUntil[shortage].Load(); until != 0 && steady.Nano(time.Now()) < until {
			return shortage
		}
	}
	return own
}

// observeMemory notes what a follower has said in its response to a heartbeat. The note expires, so that a voter that is
// down stops nothing. Learners do not count: the shard survives their loss.
func (s *Shard) observeMemory(id raft.ServerID, resp *raft.AppendEntriesResponse) {
	isVoter := func(p Peer) bool { return p.ID == string(id) && p.Voter }
	for shortage := rpc.Shortage_SHORTAGE_ROOMS; shortage <= rpc.Shortage_SHORTAGE_KEYS; shortage++ {
		if resp.LastLog == shortageMark(shortage) && slices.ContainsFunc(s.Peers(), isVoter) {
			s.memory.votersShortUntil[shortage].Store(steady.Nano(time.Now().Add(2 * s.node.unit())))
		}
	}
}

// Memory estimates the bytes that this node's data needs: the machines of its replicas, and the store's buffers when they
// are full. keys is the part that recent messages take.
func (n *Node) Memory() (total, keys int64) {
	const memTables = 2 // one is written to disk while the next one fills
	total = n.cfg.CacheBytes + memTables*int64(cmp.Or(n.cfg.MemTableBytes, store.DefaultMemTableBytes))
	for _, s := range n.Shards() {
		total += s.memory.roomBytes.Load()
		keys += s.memory.keyBytes.Load()
	}
	return total + keys, keys
}

// A roomMachine is a machine that has rooms.
type roomMachine interface {
	Len() int
	Memory() (rooms, keys int64)
}

// measureMachine updates what is known of the machine's size. Caller holds view for writing, or has the shard to itself.
func (s *Shard) measureMachine() {
	rooms, ok := s.machine.(roomMachine)
	if !ok {
		return
	}

	s.metrics.rooms.Set(float64(rooms.Len()))
	roomBytes, keyBytes := rooms.Memory()
	s.memory.roomBytes.Store(roomBytes)
	s.memory.keyBytes.Store(keyBytes)
}
