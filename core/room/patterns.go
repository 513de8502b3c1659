package room

import (
	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// patterns is the shard's copy of control's sanctions for all rooms of a pattern. Control removes them when they end, so
// no time is checked here.
type patterns struct {
	version uint64
	byUser  map[string][]*rpc.Sanction
}

func newPatterns(p *rpc.PatternSanctions) patterns {
	out := patterns{version: p.Version, byUser: make(map[string][]*rpc.Sanction)}
	for _, x := range p.Sanctions {
		out.byUser[x.User] = append(out.byUser[x.User], x)
	}
	return out
}

// sanctioned returns the strongest sanction that applies to a user in a room, or nil.
func (p *patterns) sanctioned(room, user []byte, rank uint32) (found *rpc.Sanction) {
	for _, x := range p.byUser[string(user)] {
		if rank >= x.Rank || !protocol.MatchPattern(x.Rooms, string(room)) {
			continue
		}
		if x.Action == protocol.Ban {
			return x
		}
		if found == nil || x.UntilMs == 0 || found.UntilMs != 0 && x.UntilMs > found.UntilMs { // the one that lasts longest
			found = x
		}
	}
	return found
}

// sanctioned returns the strongest sanction that forbids a publish, in the room itself or for a pattern, and for how
// long it still applies (in ms; 0: until it is lifted).
func (s *Shard) sanctioned(mod *moderation, p *rpc.PublishView) (x *rpc.Sanction, left int64) {
	x = Sanctioned(mod.current(), p.User, uint32(p.Rank), s.time)
	if Refusal(x) != protocol.Banned && len(s.patterns.byUser) > 0 {
		if wide := s.patterns.sanctioned(p.Room, p.User, uint32(p.Rank)); x == nil || Refusal(wide) == protocol.Banned {
			x = wide
		}
	}
	switch {
	case x.GetUntilMs() == 0:
		return x, 0
	case x.Rooms != "": // control ends it, by the time of day
		return x, max(x.UntilMs-s.day.Of(s.time), 1)
	}
	return x, x.End() - s.time
}

// PatternsVersion returns the version of the sanctions of patterns in the log, or 0 if there are none yet.
func (s *Shard) PatternsVersion() uint64 { return s.patterns.version }

// setPatterns replaces the copy by a newer version.
func (s *Shard) setPatterns(body []byte, res *rpc.Result) {
	p := &rpc.PatternSanctions{}
	if proto.Unmarshal(body, p) != nil {
		res.Code = uint32(protocol.BadCommand)
		return
	}
	if p.Version > s.patterns.version {
		s.patterns = newPatterns(p)
		s.put([]byte{keyPatterns}, body)
	}
}

func (s *Shard) loadPatterns(_, v []byte) bool {
	p := &rpc.PatternSanctions{}
	if proto.Unmarshal(v, p) != nil {
		return false
	}
	s.patterns = newPatterns(p)
	return true
}
