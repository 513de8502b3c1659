package clienttest

import (
	"slices"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/wire"
)

// React adds reactions of other users to a room. Rooms allow protocol.DefaultReactions, and
// every change is pushed at once.
func (s *Server) React(room, kind string, count uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.addReactionsLocked(room, kind, count)
}

func (s *Server) addReactionsLocked(name, kind string, count uint64) {
	r := s.roomLocked(name)
	if r.reactions == nil {
		r.reactions = map[string]uint64{}
	}
	r.reactions[kind] += count

	for sess := range s.sessions {
		if sess.joined[name] && sess.watches[name] {
			sess.sendLocked(s.totalsLocked(name))
		}
	}
}

func (s *Server) totalsLocked(name string) *wire.ServerFrame {
	r := s.roomLocked(name)
	m := &wire.Reactions{Room: name, Epoch: r.epoch}
	for _, kind := range protocol.DefaultReactions() {
		m.Totals = append(m.Totals, &wire.ReactionTotal{Kind: kind, Total: r.reactions[kind]})
	}
	return &wire.ServerFrame{Body: &wire.ServerFrame_Reactions{Reactions: m}}
}

func (sess *session) reactLocked(m *wire.React) *wire.ServerFrame {
	if !sess.joined[m.GetRoom()] {
		return Refusal(&protocol.Error{Code: protocol.NotJoined})
	}
	if refusal := sess.checkWriterLocked(m.GetRoom()); refusal != nil {
		return refusal
	}
	if !slices.Contains(protocol.DefaultReactions(), m.GetKind()) || m.GetCount() > protocol.MaxReactionCount {
		return Refusal(&protocol.Error{Code: protocol.BadArgument})
	}

	sess.server.addReactionsLocked(m.GetRoom(), m.GetKind(), uint64(max(m.GetCount(), 1)))
	return &wire.ServerFrame{Body: &wire.ServerFrame_Reacted{Reacted: &wire.Reacted{}}}
}

func (sess *session) watchLocked(room string) *wire.ServerFrame {
	if !sess.joined[room] {
		return Refusal(&protocol.Error{Code: protocol.NotJoined})
	}
	sess.watches[room] = true
	return sess.server.totalsLocked(room)
}
