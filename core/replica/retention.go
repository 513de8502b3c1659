package replica

import (
	"math"
	"time"

	"github.com/barrage-im/barrage/core/replica/raftlog"
)

// Raft truncates the log to a fixed number of entries, which may cover only a few seconds. Then every restarted
// follower would need a snapshot, and after a slow transfer it would need the next one at once. So whole files of
// the log are kept for longer: for Config.LogAge, and up to maxLogAge while a follower needs them, within
// Config.LogBytes.

// retainFrom returns the first index of the oldest file to keep. files are sorted, the newest one first. need is the
// first index that a follower needs.
func retainFrom(files []raftlog.File, need uint64, budget int64, age time.Duration) uint64 {
	from := uint64(math.MaxUint64)
	for _, f := range files {
		needed := need < from && f.Age < maxLogAge
		budget -= f.Bytes
		expired := f.Age >= age && !needed
		if budget < 0 || expired {
			break
		}
		from = f.First
	}
	return from
}

// truncatable returns up to which index the log is truncated, when Raft requests the indexes from lo to hi.
func (s *Shard) truncatable(lo, hi uint64) (uint64, error) {
	files, err := s.logs.Files(time.Now())
	if err != nil {
		return 0, err
	}

	neededIndex, followerID := s.oldestNeeded(lo)
	hi = min(hi, retainFrom(files, neededIndex, s.logBudget(), s.node.cfg.LogAge)-1)
	if max(neededIndex, lo) <= hi {
		s.metrics.overruns.Inc()
		s.log.Warn("the log has reached its limit, so a follower will need a snapshot; if that repeats, raise storage.log_bytes", "shard", s.id, "follower", followerID)
	}
	return hi, nil
}

// oldestNeeded returns the lowest index from first on that a follower of this leader needs.
func (s *Shard) oldestNeeded(first uint64) (neededIndex uint64, followerID string) {
	neededIndex = math.MaxUint64
	for _, p := range s.Peers() {
		f := s.followers.Get(s.raft.CurrentTerm(), p.ID)

		// Raft also reads the entry before the next one that it sends.
		from := max(f.Match, f.PendingSnapshot)
		canUseLog := from > 0 && from+1 >= first
		if canUseLog && from < neededIndex {
			neededIndex, followerID = from, p.ID
		}
	}
	return neededIndex, followerID
}

// logBudget returns this shard's part of Config.LogBytes. The control shard writes too little to count.
func (s *Shard) logBudget() int64 {
	if s.node.disk.refusing() {
		return 0
	}
	budget := s.node.cfg.LogBytes
	if _, total := s.node.Disk(); total > 0 {
		budget = min(budget, int64(total/10)) // at most a tenth of the disk
	}
	return budget / int64(s.node.roomShards())
}
