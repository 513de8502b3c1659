package room

import (
	"fmt"

	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/core/machine"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// Level returns the level that the shard's log has reached. No entry so far uses features of a higher level.
func (s *Shard) Level() uint32 { return rpc.AsLevel(s.level) }

// checkRaise returns an error if this version does not support the raised level.
func checkRaise(body []byte) error {
	in := &rpc.RaiseLevel{}
	if proto.Unmarshal(body, in) == nil && in.GetLevel() > rpc.Level {
		return fmt.Errorf("the shard has been raised to level %d, this version supports up to %d: %w", in.Level, rpc.Level, ErrNewer)
	}
	return nil // an invalid command is answered with BadCommand
}

func (s *Shard) raiseLevel(body []byte, res *rpc.Result) {
	in := &rpc.RaiseLevel{}
	if proto.Unmarshal(body, in) != nil {
		res.Code = uint32(protocol.BadCommand)
		return
	}
	if in.GetLevel() <= s.Level() {
		return
	}
	if s.level > 0 {
		s.batch.Delete(levelKey(s.level))
	}
	s.level = in.Level
	s.put(levelKey(s.level), nil)
	s.findOldRecords()
}

// levelKey is among the clock's keys, and its record is empty. The first release reads every record there as a clock,
// and refuses one without a time, so it stops. It would ignore a record with an unknown kind of key.
func levelKey(level uint32) []byte { return []byte{keyClock, byte(level)} }

// loadLevel reads the level from the key of its record.
func (s *Shard) loadLevel(key []byte) error {
	switch level := uint32(key[0]); {
	case len(key) != 1:
		return fmt.Errorf("stored level %x: %w", key, ErrCorrupt)
	case level > rpc.Level:
		return fmt.Errorf("the stored state has level %d, this version supports up to %d: %w", level, rpc.Level, machine.ErrNewer)
	default:
		s.level = level
	}
	return nil
}
