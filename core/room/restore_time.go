package room

import (
	"fmt"

	"github.com/barrage-im/barrage/core/machine"
	"github.com/barrage-im/barrage/core/room/keyspace"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// noteClock keeps the clock of a source. Newer settings come last, and they know of outages that the history does not.
func (rs *Restore) noteClock(key, value []byte) error {
	if key[0] != keyspace.Clock {
		return nil
	}

	content, err := machine.OpenValue(key, value)
	if err != nil {
		return err
	}
	return loadClock(&rs.clock, key[1:], content)
}

// resume moves the stored time forward. The shard's first entry then removes what has expired.
func (rs *Restore) resume() error {
	// That entry comes before control's tables, so an outdated retention would delete too much.
	if rs.Policies.GetVersion() > rs.shard.policies.Version() {
		result, err := rs.apply(0 /* afterMS */, &rpc.Command{Op: &rpc.Command_Policies{Policies: rs.Policies}})
		if err != nil {
			return err
		}
		if code := protocol.Code(result.GetCode()); code != protocol.OK {
			return fmt.Errorf("copy the cluster's policies: %s", code)
		}
	}

	tx := rs.shard.tx
	tx.Batch = rs.Store
	if resumeAt := rs.clock.Clock.LogTimeMS(rs.ResumeMS); resumeAt > tx.Time {
		tx.Time = resumeAt
		storeClock(tx, rs.Store)
	}

	// If the shard resumes before the time of its settings, their sanctions would last longer by the difference.
	if newerBy := rs.clock.Time - tx.Time; newerBy > 0 {
		rs.shard.sanctions.StoreShortened(newerBy)
	}
	return rs.Store.Commit()
}
