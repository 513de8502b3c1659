package replica

import (
	"math"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Raft truncates the log to a fixed number of entries, which may be those of a few seconds. Then every restart would
// need a snapshot, and a snapshot that takes longer than that would never be enough. So whole files of the log are kept
// for longer: for Config.LogAge, and up to maxLogAge while a follower needs them, within Config.LogBytes.

// A logFile has the entries from first up to the next file.
type logFile struct {
	first uint64
	bytes int64
	age   time.Duration // of its last entry
}

// retainFrom returns the first index of the oldest file to keep. files are sorted, the newest one first. need is the
// first index that a follower needs.
func retainFrom(files []logFile, need uint64, budget int64, age time.Duration) uint64 {
	from := uint64(math.MaxUint64)
	for _, f := range files {
		needed := need < from && f.age < maxLogAge
		if budget -= f.bytes; budget < 0 || f.age >= age && !needed {
			break
		}
		from = f.first
	}
	return from
}

// truncatable returns up to which index the log is truncated, when Raft asks for the indexes from lo to hi.
func (s *Shard) truncatable(lo, hi uint64) (uint64, error) {
	files, err := listLog(s.logs.dir, time.Now())
	if err != nil {
		return 0, err
	}
	need, who := s.oldestNeeded(lo)
	hi = min(hi, retainFrom(files, need, s.logBudget(), s.node.cfg.LogAge)-1)
	if max(need, lo) <= hi {
		s.metrics.overruns.Inc()
		s.log.Warn("the log has reached its limit, so a follower will need a snapshot; if that repeats, raise storage.log_bytes", "shard", s.id, "follower", who)
	}
	return hi, nil
}

// oldestNeeded returns the lowest index from first on that a follower of this leader needs.
func (s *Shard) oldestNeeded(first uint64) (need uint64, who string) {
	need = math.MaxUint64
	for _, p := range s.Peers() {
		f := s.followers.get(s.raft.CurrentTerm(), p.ID)
		if from := max(f.has, f.copying); from > 0 && from+1 >= first && from < need { // Raft reads the entry before the next one too
			need, who = from, p.ID
		}
	}
	return need, who
}

// logBudget returns this shard's part of Config.LogBytes. The control shard writes too little to count.
func (s *Shard) logBudget() int64 {
	if s.node.disk.refusing() {
		return 0
	}
	budget := s.node.cfg.LogBytes
	if _, total := s.node.Disk(); total > 0 {
		budget = min(budget, int64(total/10))
	}
	return budget / int64(s.node.roomShards())
}

// listLog returns the files of a log, the newest one first. Their names begin with their first index.
func listLog(dir string, now time.Time) (files []logFile, err error) {
	entries, err := os.ReadDir(dir)
	for _, e := range slices.Backward(entries) {
		number, _, _ := strings.Cut(e.Name(), "-")
		first, notLog := strconv.ParseUint(number, 10, 64)
		if info, gone := e.Info(); notLog == nil && gone == nil {
			// A time in the future counts as old, so that a wrong clock does not keep erased text.
			files = append(files, logFile{first, info.Size(), now.Sub(info.ModTime()).Abs()})
		}
	}
	return files, err
}
