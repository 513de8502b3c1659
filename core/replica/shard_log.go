package replica

import (
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/raft"

	"github.com/barrage-im/barrage/core/replica/raftlog"
)

// logOptions connects the log in dir to this replica.
func (s *Shard) logOptions(dir string) raftlog.Options {
	n := s.node
	opts := raftlog.Options{
		Shard:          s.id,
		Dir:            dir,
		SegmentBytes:   n.cfg.SegmentBytes,
		SegmentAge:     n.cfg.SegmentAge,
		Salvage:        n.cfg.salvage,
		Logger:         hcLog{log: n.log, name: "log"},
		Suspect:        s.abstain,
		Fatal:          n.fatal,
		Halt:           func() { s.halt() }, // halt is set when Raft starts
		Voters:         func() int { return countVoters(s.Peers()) },
		Truncatable:    s.truncatable,
		CheckOverwrite: s.checkOverwrite,
		BeforeWrite:    n.cfg.hooks.store,
		BeforeTerm:     n.cfg.hooks.term,
		AfterWrite: func(entries []*raft.Log, start time.Time, err error) {
			now := time.Now()
			s.metrics.fsync.Observe(now.Sub(start).Seconds())
			n.writes.add(now.Sub(start), now)
			n.prober.recordWrite(entries, now.Sub(start), now)
			if err == nil {
				plantEarlyApply(s, entries)
			}
		},
	}

	if n.cfg.salvage {
		opts.Suspect = func(why string) error {
			s.log.Warn("the end of the log is left out", "shard", s.id, "reason", why)
			return nil
		}
	}
	return opts
}

// checkOverwrite refuses to replace entries that this replica has applied, and records that its state differs.
func (s *Shard) checkOverwrite(from uint64) error {
	applied := s.AppliedIndex()
	if from > applied || from <= s.restored.Load() {
		return nil
	}
	err := fmt.Errorf("the leader has other entries from index %d on, but this replica has applied up to %d: %w", from, applied, ErrDiffers)
	return errors.Join(err, s.differs.set(err.Error()))
}

func countVoters(peers []Peer) (n int) {
	for _, p := range peers {
		if p.Voter {
			n++
		}
	}
	return n
}
