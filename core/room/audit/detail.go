package audit

import (
	"fmt"
	"time"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// detail returns the audit log's text for a moderation, without the actor and the action.
func detail(m *rpc.Moderate) string {
	out := "room " + m.Room
	if m.Action == protocol.Retract {
		out += fmt.Sprintf(", message %d", m.Seq)
	}
	if m.User != "" {
		out += ", user " + m.User
	}
	switch m.Action {
	case protocol.Mute, protocol.Ban, protocol.Slow:
		if m.DurationMs > 0 {
			out += ", for " + (time.Duration(m.DurationMs) * time.Millisecond).String()
		}
	}
	return out + RankAndReason(m)
}

// RankAndReason returns the usual end of a record's text.
func RankAndReason(m *rpc.Moderate) string {
	out := ", as " + RankName(m.Rank)
	if m.Reason != "" {
		out += ": " + m.Reason
	}
	return out
}

// RankName returns the name of a rank in a record's text.
func RankName(rank uint32) string {
	switch rpc.Rank(rank) {
	case rpc.Rank_MODERATOR:
		return "moderator"
	case rpc.Rank_OWNER:
		return "owner"
	case rpc.Rank_OPERATOR:
		return "operator"
	case rpc.Rank_BACK_END:
		return "back end"
	case rpc.Rank_MEMBER:
	}
	return "member"
}
