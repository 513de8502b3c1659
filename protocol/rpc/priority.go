package rpc

// HasPriority reports whether a message may use its room's allowance above the publish rate, from LevelOverload on.
func HasPriority(rank Rank, reserved bool) bool { return reserved || rank >= Rank_MODERATOR }

// HoldKey returns what a lane holds after a publish to a room was rejected temporarily. A publish that overtakes waits
// only for the hold of its own kind. Any other waits for both, because its publisher may have sent both kinds.
func HoldKey(room string, overtakes bool) string {
	if overtakes {
		return UserInRoom(room, "")
	}
	return room
}
