package upstream

import (
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// refusedRoomWait is when a client should try again to join a room that core could not create, in ms. Space takes an
// operator, or the expiry of idle rooms.
const refusedRoomWait = 5000

// refuseRooms handles the rooms that presence commands could not create.
func (c *Client) refuseRooms(r *rpc.ProposalResults) {
	for _, res := range r.GetResults() {
		for _, room := range res.GetRefusedRooms() {
			c.lanes.resendRoom(room)
			if feed := c.feeds.of(room); feed != nil {
				feed.Refused(&protocol.Error{Code: protocol.Overloaded, Message: res.GetDetail(), RetryAfter: refusedRoomWait})
			}
		}
	}
}

// resendRoom makes the next presence command name all members of a room that core does not have. That creates it as soon
// as there is space, if it has members here by then.
func (s *laneSet) resendRoom(room string) {
	r := &s.roster
	r.mu.Lock()
	defer r.mu.Unlock()

	shard, known := s.core.shard(room)
	if rr := r.rooms[room]; rr != nil && known {
		rr.replaceAll = true
		r.mark(shard, rr)
	}
}
