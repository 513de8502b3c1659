package hub

import (
	"slices"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// SetSanctions applies the operators' sanctions for all rooms of a pattern to every room,
// and notifies the members that they affect.
func (h *Hub) SetSanctions(current *rpc.PatternSanctions) {
	old := h.sanctions.Swap(current)
	if old.GetVersion() == current.GetVersion() {
		return
	}

	given, ended := rpc.DiffPatternSanctions(old, current)
	changed := slices.Concat(given, ended)
	for _, r := range h.allRooms() {
		r.mu.Lock()
		r.notifyFed()
		r.mu.Unlock()

		own := r.moderation.Load()
		byUser := changes{}
		for _, s := range changed {
			if protocol.MatchPattern(s.GetRooms(), r.name) {
				byUser.add(r.inForce(s.GetUser(), s.GetAction(), own, old), r.inForce(s.GetUser(), s.GetAction(), own, current))
			}
		}
		r.notify(byUser)
	}
}
