package rpc

import "strconv"

// A Priority says how much of its room's allowance above the publish rate a message may use, from LevelOverload on.
type Priority uint32

// The priorities.
const (
	PriorityChat Priority = iota
	PriorityModerator
	PriorityReserved
)

// A room that has reached its publish rate still has an allowance for messages with priority. It is 1/allowanceShare
// of the room's rate and burst, but at least these minimums.
const (
	allowanceShare    = 4
	minAllowanceRate  = 5
	minAllowanceBurst = 20
)

// Allowance returns a room's allowance for messages with priority: its rate per second, and its burst in thousandths of
// a message.
func Allowance(p *Policy) (rate, milliBurst int64) {
	rate = max(int64(p.GetPublishRate())/allowanceShare, minAllowanceRate)
	milliBurst = max(1000*int64(p.GetPublishBurst())/allowanceShare, 1000*minAllowanceBurst)
	return rate, milliBurst
}

// PriorityOf returns the priority of a message.
func PriorityOf(rank Rank, reserved bool) Priority {
	switch {
	case reserved:
		return PriorityReserved
	case rank >= Rank_MODERATOR:
		return PriorityModerator
	}
	return PriorityChat
}

// HoldKey returns the key under which an edge's stream of commands (its lane) is blocked, after a publish to
// a room was rejected temporarily. The block keeps each publisher's messages in order. It stops the publishes whose
// Publish.overtakes is the same or lower, because only those can be later messages of the same publisher.
//
// The key is the room's name, followed by one zero byte for each step of priority above PriorityChat.
func HoldKey(room string, overtakes Priority) string { return room + "\x00\x00"[:overtakes] }

// SenderInRoom replaces HoldKey and UserInRoom for a publish that names its sender, from LevelSenders on. The block
// stops only that sender's later publishes to the room. The key differs from all keys of those two functions, because
// a user's id has no zero byte.
func SenderInRoom(room string, sender uint64) string {
	return room + "\x00\x00" + strconv.FormatUint(sender, 36)
}
