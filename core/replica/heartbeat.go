package replica

import (
	"encoding/binary"
	"time"

	"github.com/hashicorp/raft"
)

// A heartbeat has a zero byte, and then the last index that the leader has applied, from which a follower knows its lag.
// The shard's time may follow. Both numbers have 8 bytes, in big endian.
const (
	heartbeatWithIndex = 1 + 8
	heartbeatWithTime  = heartbeatWithIndex + 8
)

// encodeHeartbeat returns what the next heartbeat tells a follower.
func (s *Shard) encodeHeartbeat(term uint64, follower raft.ServerID) []byte {
	content := binary.BigEndian.AppendUint64([]byte{0}, s.AppliedIndex())

	// Releases up to 0.4.0 ignore the index if anything follows it, so only every second heartbeat has the time.
	ms, leads := s.clock.leaderTime(term)
	if leads && s.followers.Get(term, string(follower)).Heartbeats%2 == 0 {
		content = binary.BigEndian.AppendUint64(content, uint64(ms))
	}
	return content
}

// observeHeartbeat reads the result of encodeHeartbeat.
func (s *Shard) observeHeartbeat(term uint64, content []byte, now time.Time) {
	if len(content) < heartbeatWithIndex || content[0] != 0 {
		return // an older leader has sent its address
	}
	s.lag.observe(binary.BigEndian.Uint64(content[1:]), s.AppliedIndex(), now)

	if len(content) >= heartbeatWithTime {
		s.clock.synchronize(term, int64(binary.BigEndian.Uint64(content[heartbeatWithIndex:])))
	}
}
