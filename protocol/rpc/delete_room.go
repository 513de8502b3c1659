package rpc

import "github.com/barrage-im/barrage/protocol"

// ActionDeleteRoom is the action of Moderate that deletes a room. Only the call DeleteRoom sends it.
const ActionDeleteRoom = "delete_room"

// Check returns why the request is invalid, or nil.
func (r *DeleteRoomRequest) Check() *protocol.Error {
	if IsPattern(r.GetRoom()) {
		return protocol.Errorf(protocol.BadRoom, "rooms cannot be deleted by a pattern; give the exact name of one room")
	}
	if _, err := protocol.CanonicalRoom(r.GetRoom()); err != nil {
		return protocol.Errorf(protocol.BadRoom, "%s", message(err))
	}
	if protocol.IsFeed(r.GetRoom()) {
		return protocol.Errorf(protocol.BadRoom, "a moderation feed is deleted only together with its room; give the name of the room")
	}
	if err := protocol.CheckReason(r.GetReason()); err != nil {
		return protocol.Errorf(protocol.BadArgument, "%s", message(err))
	}
	return nil
}

// Covers reports whether something was stored before the deletion. Both clocks must agree, so
// that one wrong clock deletes nothing newer: the wall clock can step back, and the shard's
// time can be ahead of that of the shard which has the room later.
func (d *RoomDeletion) Covers(shardTimeMS, timeMS int64) bool {
	return shardTimeMS < d.GetShardTimeMs() && timeMS < d.GetTimeMs()
}
