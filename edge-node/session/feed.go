package session

import (
	"github.com/barrage-im/barrage/edge-node/hub"
	"github.com/barrage-im/barrage/protocol"
)

// A feedReader is a session's membership in a moderation feed, as a rooms.FeedReader.
type feedReader struct {
	session *Session
	member  *hub.Member
	feed    string
}

// Enter implements rooms.FeedReader.
func (r feedReader) Enter(refusal *protocol.Error) { r.session.enterHub(r.member, r.feed, refusal) }

// Present implements rooms.FeedReader.
func (r feedReader) Present() bool {
	_, ok := r.session.seatOf(r.member)
	return ok && r.session.is(connected)
}

// Expel implements rooms.FeedReader. A member that is still joining is left to the next call.
func (r feedReader) Expel(ban *protocol.Error) {
	s := r.session
	defer s.recoverPanic()
	s.rightsMu.Lock()
	defer s.rightsMu.Unlock()
	if seat, ok := s.seatOf(r.member); ok && seat.joined {
		s.expel(r.member, ban.Sanction)
	}
}

// Refresh implements rooms.FeedReader.
func (r feedReader) Refresh() { r.session.RefreshRights(r.member) }
