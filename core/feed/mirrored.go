package feed

import (
	"cmp"

	"github.com/barrage-im/barrage/core/room"
	"github.com/barrage-im/barrage/core/room/msglog"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// mirrored is what a mirror has received of one room. Head is the last message that has arrived or was skipped.
type mirrored struct {
	roomView
	cursors int
	pages   []*rpc.ModerationChanges // of an unfinished series
}

// take applies a frame, and adds what the room's tail needs to effects. restart: the cursors must look at the room again.
// If fits is false, the room must be subscribed to again.
func (r *mirrored) take(frame *rpc.FeedResponse, effects *room.Effects) (restart, fits bool) {
	switch f := frame.GetFrame().(type) {
	case *rpc.FeedResponse_Subscribed:
		return true, r.subscribed(f.Subscribed)
	case *rpc.FeedResponse_Block:
		b := msglog.Block{
			Room: f.Block.GetRoom(), Epoch: f.Block.GetEpoch(), First: f.Block.GetFirst(), Count: f.Block.GetCount(),
			Records: f.Block.GetRecords(), CRC: f.Block.GetCrc(), Traces: f.Block.GetTraces(), RetainedFrom: f.Block.GetRetainedFrom(),
		}
		if r.exists && b.Epoch == r.Epoch && end(&b) > r.Head+1 {
			r.Head = end(&b) - 1
			effects.Blocks = append(effects.Blocks, b)
			r.trim(b.RetainedFrom)
		}
	case *rpc.FeedResponse_Gap:
		if last := f.Gap.GetLast(); r.exists && f.Gap.GetEpoch() == r.Epoch && last > r.Head {
			r.First = last + 1
			r.Head = last
			return true, true
		}
	case *rpc.FeedResponse_Update:
		if r.exists && f.Update.GetEpoch() == r.Epoch {
			known := r.known
			fits = r.update(f.Update, effects)
			return r.known != known, fits
		}
	case *rpc.FeedResponse_Gone:
		if epoch := f.Gone.GetEpoch(); epoch == r.Epoch || epoch == 0 {
			r.roomView = roomView{known: true}
			r.pages = nil
			return true, true
		}
	}
	return false, true
}

// trim notes where the history begins. first may be 0.
func (r *mirrored) trim(first uint64) { r.First = max(r.First, min(first, r.Head+1)) }

func (r *mirrored) subscribed(s *rpc.Subscribed) (fits bool) {
	if s.GetEpoch() != r.Epoch {
		r.Head = 0
		r.known = false
	}

	r.exists = true
	r.Epoch = s.GetEpoch()
	r.index = s.GetEpoch()
	r.First = s.GetFirst()
	r.Head = max(r.Head, s.GetStart())

	r.Members = s.GetMembers()
	r.CountsOnly = s.GetCountsOnly()
	r.Policy = s.GetPolicy()
	r.Reactions = s.GetReactions()
	r.settings = s.GetSettings()
	r.review = s.GetReview()
	r.pages = nil

	if s.GetModerationChanges() == nil {
		r.Moderation = nil
		r.known = true
		return true
	}
	_, fits = r.moderate(s.GetModerationChanges())
	return fits
}

func (r *mirrored) update(m *rpc.RoomUpdate, effects *room.Effects) (fits bool) {
	u := room.Update{
		Room: m.GetRoom(), Epoch: r.Epoch, Members: m.GetMembers(), CountsOnly: m.GetCountsOnly(), Joined: m.GetJoined(), Left: m.GetLeft(),
		Policy: m.GetPolicy(), Reactions: m.GetReactions(), Settings: m.GetSettings(), Review: m.GetReview(),
		RetainedFrom: m.GetRetainedFrom(), Denials: m.GetDenials(),
	}

	r.trim(u.RetainedFrom)
	r.Members = u.Members
	r.CountsOnly = u.CountsOnly
	r.Policy = cmp.Or(u.Policy, r.Policy)
	r.settings = cmp.Or(u.Settings, r.settings)
	r.review = cmp.Or(u.Review, r.review)
	if u.Reactions != nil {
		r.Reactions = u.Reactions
	}

	fits = true
	if m.GetModerationChanges() != nil {
		u.Moderation, fits = r.moderate(m.GetModerationChanges())
	}
	effects.Updates = append(effects.Updates, u)
	return fits
}

// moderate adds a page of changes. With the last page of a series, it returns the new moderation.
func (r *mirrored) moderate(page *rpc.ModerationChanges) (_ *rpc.ModerationState, fits bool) {
	r.pages = append(r.pages, page)
	if page.GetMore() {
		return nil, true
	}

	moderation, fits := r.Moderation.Apply(r.pages)
	r.pages = nil
	if !fits {
		return nil, false
	}
	r.Moderation = moderation
	r.known = true
	return moderation, true
}
