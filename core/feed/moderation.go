package feed

import (
	"github.com/barrage-im/barrage/protocol/rpc"
)

// A moderationCursor tracks how much of a room's moderation was sent to one edge. The changes from one state to the next
// are sent as a series of pages. The feed's sender owns the cursor.
type moderationCursor struct {
	sent *rpc.ModerationState // what the edge has, apart from the pages of an unfinished series

	// While a series of pages is unfinished.
	more   bool
	target *rpc.ModerationState
	last   *rpc.Sanction // the last sanction of the previous page
}

// start returns the first page for a new subscription, or nil if the room has no moderation. digest is of the
// sanctions that the edge has already.
func (m *moderationCursor) start(current *rpc.ModerationState, digest uint64) *rpc.ModerationChanges {
	*m = moderationCursor{}
	if current == nil {
		return nil
	}

	known := digest != 0 && digest == current.Digest()
	if known {
		m.sent = current
	}
	page := m.change(current)
	page.Replace = !known
	return page
}

// change returns the first page of the changes up to a newer state. No series may be unfinished.
func (m *moderationCursor) change(current *rpc.ModerationState) *rpc.ModerationChanges {
	m.target = current
	m.last = nil
	return m.next()
}

// next returns the next page of a series.
func (m *moderationCursor) next() (page *rpc.ModerationChanges) {
	page, m.last = m.target.Page(m.sent, m.last, maxPageSanctions)
	m.more = page.GetMore()
	if !m.more {
		*m = moderationCursor{sent: m.target}
	}
	return page
}
