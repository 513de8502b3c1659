package rpc

// A Priority says how much of its room's allowance above the publish rate a message may use, from LevelOverload on.
type Priority uint32

// The priorities.
const (
	PriorityChat Priority = iota
	PriorityModerator
	PriorityReserved
)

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
