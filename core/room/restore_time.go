package room

import (
	"fmt"

	"github.com/barrage-im/barrage/core/machine"
	"github.com/barrage-im/barrage/core/room/keyspace"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// noteClock keeps the clock of a source. Newer settings come last, and they know of outages that the history does not.
func (x *Restore) noteClock(key, value []byte) error {
	if key[0] != keyspace.Clock {
		return nil
	}

	content, err := machine.OpenValue(key, value)
	if err != nil {
		return err
	}
	return loadClock(&x.clock, key[1:], content)
}

// resume moves the stored time forward. The shard's first entry then removes what has expired.
func (x *Restore) resume() error {
	// That entry comes before control's tables, so an outdated retention would delete too much.
	if x.Policies.GetVersion() > x.shard.policies.Version() {
		result, err := x.apply(0, &rpc.Command{Op: &rpc.Command_Policies{Policies: x.Policies}})
		if err != nil {
			return err
		}
		if code := protocol.Code(result.GetCode()); code != protocol.OK {
			return fmt.Errorf("copy the cluster's policies: %s", code)
		}
	}

	resumeAt := x.clock.Clock.LogTime(x.ResumeMS)
	if resumeAt <= x.shard.Time() {
		return nil
	}
	x.shard.tx.Time = resumeAt
	storeClock(x.shard.tx, x.Store)
	return x.Store.Commit()
}
