package replica

import (
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/barrage-im/barrage/core/replica/store"
	"github.com/barrage-im/barrage/protocol/ops/steady"
)

// memoryFullMark is the LastLog in the response to a heartbeat, if the follower has no memory for new rooms. No log is
// that long.
const memoryFullMark = math.MaxUint64

// MemoryFull reports whether this node has no memory for new rooms.
func (n *Node) MemoryFull() bool { return n.cfg.MemoryFull() }

// MemoryFull reports whether this node, or a voter that responds to it as the leader, has no memory for new rooms. Submit
// accepts everything nevertheless: its callers must mark the sections, so that all replicas refuse the same rooms.
func (s *Shard) MemoryFull() bool {
	if s.node.MemoryFull() {
		return true
	}
	until := s.voterFullUntil.Load()
	return until != 0 && steady.Nano(time.Now()) < until
}

// observeMemory notes what a follower has said in its response to a heartbeat. The note expires, so that a voter that is
// down stops nothing. Learners do not count: the shard survives their loss.
func (s *Shard) observeMemory(id raft.ServerID, resp *raft.AppendEntriesResponse) {
	if resp.LastLog != memoryFullMark {
		return
	}
	if slices.ContainsFunc(s.Peers(), func(p Peer) bool { return p.ID == string(id) && p.Voter }) {
		s.voterFullUntil.Store(steady.Nano(time.Now().Add(2 * s.node.unit())))
	}
}

// Memory estimates the bytes that this node's data needs: the machines of its replicas, and the store's buffers when they
// are full.
func (n *Node) Memory() int64 {
	const memTables = 2 // one is written to disk while the next one fills
	bytes := n.cfg.CacheBytes + memTables*int64(cmp.Or(n.cfg.MemTableBytes, store.DefaultMemTableBytes))
	for _, s := range n.Shards() {
		bytes += s.machineBytes.Load()
	}
	return bytes
}

// measureMachine updates what is known of the machine's size. Caller holds view for writing, or has the shard to itself.
func (s *Shard) measureMachine() {
	if rooms, ok := s.machine.(interface {
		Len() int
		Memory() int64
	}); ok {
		s.metrics.rooms.Set(float64(rooms.Len()))
		s.machineBytes.Store(rooms.Memory())
	}
}
