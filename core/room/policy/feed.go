package policy

import (
	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// WithRetention returns a room's policy p with the retention that applies. A moderation feed has copies of its room's
// texts, so it keeps no more than the room does, except for limits that a policy for feeds sets explicitly.
func (t *Table) WithRetention(name string, p *rpc.Policy) *rpc.Policy {
	room, isFeed := protocol.FeedOf(name)
	if !isFeed || t.tx.Level < rpc.LevelModeration {
		return p
	}

	var explicit *rpc.Policy
	if i := t.index(name); i >= 0 && protocol.IsFeed(t.policies[i].Pattern) {
		explicit = t.policies[i]
	}

	roomPolicy := t.Match(room)
	p = proto.CloneOf(p)
	if explicit.GetRetainAgeMs() == 0 {
		p.RetainAgeMs = min(p.RetainAgeMs, roomPolicy.RetainAgeMs)
	}
	if explicit.GetRetainMessages() == 0 {
		p.RetainMessages = min(p.RetainMessages, roomPolicy.RetainMessages)
	}
	if explicit.GetRetainBytes() == 0 {
		p.RetainBytes = min(p.RetainBytes, roomPolicy.RetainBytes)
	}
	return p
}
