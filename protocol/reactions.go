package protocol

import "time"

// Limits of reactions.
const (
	// MaxReactionKinds bounds the kinds that a room allows. Every push lists all of them.
	MaxReactionKinds = 16
	// MaxReactionCount bounds the count of one react command: a second of very fast tapping.
	MaxReactionCount = 20
	// ReactionInterval is the time between two sums of a room that an edge sends to core, and
	// between two pushes to a member.
	ReactionInterval = 500 * time.Millisecond
)

// DefaultReactions returns the kinds of a room whose policy names none.
func DefaultReactions() []string { return []string{"heart", "like", "laugh", "wow"} }
