package hub

import (
	"testing"
	"time"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// In a stoppedCore, the shard's time is always 10,000 ms.
type stoppedCore struct{ Core }

func (stoppedCore) AgeOf(_ string, shardMS int64) time.Duration {
	return time.Duration(10_000-shardMS) * time.Millisecond
}

func TestAgeAtArrivalIsByTheShardsTime(t *testing.T) {
	const wallClockAheadMS = 3_600_000
	room := &Room{hub: &Hub{core: stoppedCore{}}, joinHead: 1}

	for i, step := range []struct {
		name      string
		shardMS   int64
		fromStore bool
		want      time.Duration
	}{
		{"history of the subscription", 1000, false, 0},
		{"new message", 6000, false, 4 * time.Second},
		{"catching up from the store", 7000, true, 3 * time.Second},
	} {
		seq := uint64(i + 1)
		block := &rpc.Block{First: seq, Records: protocol.AppendRecord(nil, seq, step.shardMS+wallClockAheadMS, nil)}
		if !step.fromStore {
			block.TimeMs = step.shardMS
		}

		room.observeTransit(block)

		if got := time.Duration(room.transit.age.Load()); got != step.want {
			t.Errorf("%s: got the age %s, want %s", step.name, got, step.want)
		}
	}
}
