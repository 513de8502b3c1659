package sanction

import (
	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/core/room/keyspace"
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
	for _, sanction := range p.Sanctions {
		out.byUser[sanction.User] = append(out.byUser[sanction.User], sanction)
	}
	return out
}

// sanctioned returns the strongest sanction that applies to a user in a room, or nil.
func (p *patterns) sanctioned(room, user []byte, rank uint32) (found *rpc.Sanction) {
	for _, sanction := range p.byUser[string(user)] {
		if rank >= sanction.Rank || !protocol.MatchPattern(sanction.Rooms, string(room)) {
			continue
		}
		if sanction.Action == protocol.Ban {
			return sanction
		}

		// Of several mutes, the one that lasts longest counts. An UntilMs of 0 means until it is lifted.
		if found == nil || sanction.UntilMs == 0 || found.UntilMs != 0 && sanction.UntilMs > found.UntilMs {
			found = sanction
		}
	}
	return found
}

// PatternsVersion returns the version of the sanctions of patterns in the log, or 0 if there are none yet.
func (t *Table) PatternsVersion() uint64 { return t.patterns.version }

// SetPatterns applies an encoded rpc.PatternSanctions command. It ignores a version that is not newer.
func (t *Table) SetPatterns(body []byte) protocol.Code {
	p := &rpc.PatternSanctions{}
	if proto.Unmarshal(body, p) != nil {
		return protocol.BadCommand
	}
	if p.Version > t.patterns.version {
		t.patterns = newPatterns(p)
		t.tx.Put([]byte{keyspace.Patterns}, body)
	}
	return protocol.OK
}

// LoadPatterns loads what SetPatterns has stored, and reports whether it is valid.
func (t *Table) LoadPatterns(_, v []byte) bool {
	p := &rpc.PatternSanctions{}
	if proto.Unmarshal(v, p) != nil {
		return false
	}
	t.patterns = newPatterns(p)
	return true
}
