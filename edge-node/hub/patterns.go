package hub

import "github.com/barrage-im/barrage/protocol/rpc"

// SetSanctions applies the operators' sanctions for all rooms of a pattern to every room,
// and notifies the members that they affect.
func (h *Hub) SetSanctions(p *rpc.PatternSanctions) {
	if h.sanctions.Swap(p).GetVersion() == p.GetVersion() {
		return
	}
	for _, r := range h.allRooms() {
		r.mu.Lock()
		var was, is *rpc.Moderation
		if r.live { // otherwise Subscribed decides
			was, is = r.chooseModeration()
		}
		r.mu.Unlock()
		r.sanction(was, is)
	}
}

// chooseModeration combines the room's own moderation with the sanctions of patterns, and
// returns the result before and now. Caller holds mu, and calls sanction after releasing
// it.
func (r *Room) chooseModeration() (was, is *rpc.Moderation) {
	is = r.hub.sanctions.Load().In(r.name, r.moderated)
	return r.moderation.Swap(is), is
}
