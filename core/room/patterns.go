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

// sanctioned returns Banned, Muted or OK for a user in a room, and for how long that still applies by the time of day
// (in ms; 0: until it is lifted).
func (p *patterns) sanctioned(room, user []byte, rank uint32, today int64) (code protocol.Code, left int64) {
	for _, x := range p.byUser[string(user)] {
		if rank >= x.Rank || !protocol.MatchPattern(x.Rooms, string(room)) {
			continue
		}
		still := int64(0)
		if x.UntilMs != 0 {
			still = max(x.UntilMs-today, 1)
		}
		if x.Action == protocol.Ban {
			return protocol.Banned, still
		}
		if code == protocol.OK || still == 0 || left != 0 && still > left { // the one that lasts longest
			code, left = protocol.Muted, still
		}
	}
	return code, left
}

// sanctioned returns the strongest sanction that forbids a publish, in the room itself or for a pattern.
func (s *Shard) sanctioned(mod *moderation, p *rpc.PublishView) (code protocol.Code, left int64) {
	if mod != nil {
		code, left = Sanctioned(mod.now, p.User, uint32(p.Rank), s.time)
	}
	if code == protocol.Banned || len(s.patterns.byUser) == 0 {
		return code, left
	}
	if wide, still := s.patterns.sanctioned(p.Room, p.User, uint32(p.Rank), s.day.Of(s.time)); wide == protocol.Banned || code == protocol.OK {
		return wide, still
	}
	return code, left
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
