package session

import (
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/wire"
)

// samples reports whether a join may get samples. A moderation feed is always complete. So is
// every room below rpc.LevelSamples, because moderators' messages have no mark there.
func (s *Server) samples(j *wire.Join) bool {
	return (j.GetSamples() || j.GetDeliverRate() != 0) && !protocol.IsFeed(j.GetRoom()) && s.core.State().GetLevel() >= rpc.LevelSamples
}
