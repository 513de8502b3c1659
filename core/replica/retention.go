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

// retainFrom returns the first index of the oldest file to keep, or math.MaxUint64 to keep none. files are sorted, the
// newest one first. neededIndex is the first index that a follower needs.
func retainFrom(files []raftlog.File, neededIndex uint64, budgetBytes int64, maxAge time.Duration) uint64 {
	firstKept := uint64(math.MaxUint64)
	for _, f := range files {
		needed := neededIndex < firstKept && f.Age < maxLogAge
		budgetBytes -= f.Bytes
		expired := f.Age >= maxAge && !needed
		if budgetBytes < 0 || expired {
			break
		}
		firstKept = f.First
	}
	return firstKept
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

// oldestNeeded returns the lowest index that a follower of this leader still needs, or math.MaxUint64 if there is none.
// It ignores the followers that need entries before firstLogIndex, because they get a snapshot anyway.
func (s *Shard) oldestNeeded(firstLogIndex uint64) (neededIndex uint64, followerID string) {
	neededIndex = math.MaxUint64
	for _, p := range s.Peers() {
		f := s.followers.Get(s.raft.CurrentTerm(), p.ID)

		// Raft also reads the entry before the next one that it sends.
		from := max(f.Match, f.PendingSnapshot)
		canUseLog := from > 0 && from+1 >= firstLogIndex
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
