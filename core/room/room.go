// Package room is the pure state machine of one shard: its rooms, their logs and members, the remembered message
// keys, and the edges' lanes.
//
// It uses no clock, goroutines, locks or randomness, and reads nothing but what it has stored. The time is in the log
// entries, and the same entries produce the same bytes on every node.
package room

import (
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/wire"
)

// Effects holds the changes by one entry, for the lanes that wait for it and for the feeds. Apply returns a *Effects,
// which then belongs to the caller.
type Effects struct {
	Time     int64           // the shard's time after the entry, Unix milliseconds
	Sections []SectionResult // as in the entry
	Blocks   []Block         // at most one per room, in the order of the first append
	Updates  []Update        // at most one per room
	Gone     []Gone          // dropped rooms, which are not in Blocks or Updates
	Events   uint16          // bit i: queue i has new events for webhooks, or the webhooks have changed

	// References to events that were deleted before all webhooks had received them: because they were too old, and
	// because there were too many.
	EventsExpired, EventsOverflowed int
	// Erased is set if a user was erased or a room deleted. Events that were read before may still have the name or the messages.
	Erased bool

	// Cut is the cut that the entry has carried out, after all of its sections; nil: none. Shared, read only.
	Cut *rpc.CutShard

	ReactCommands int // in the entry, including repeated ones
}

// SectionResult is the result of one section of the entry.
type SectionResult struct {
	Edge       uint64
	Generation uint64
	First      uint64
	// Reset is not OK if the section was fenced off or its lane is unknown. Then nothing of it was applied, and
	// Results is nil.
	Reset   protocol.Code
	Results []*rpc.Result // one for each command
}

// Block holds consecutive messages that were appended to one room. They are encoded as field 15 of barrage.v1.Batch,
// repeated.
type Block struct {
	Room    string
	Epoch   uint64
	First   uint64
	Count   uint32
	Records []byte               // shared, never changed
	CRC     uint32               // CRC-32C of Records
	Traces  []*rpc.TracedMessage // only of traced messages; shared, never changed
}

// Update reports a change of a room's member count, roster, policy, moderation or reactions. A room adopts a new policy table
// when it is next touched, and reports the change then.
type Update struct {
	Room         string
	Epoch        uint64
	Members      uint64
	CountsOnly   bool                 // as in Info
	Joined, Left []*rpc.UserPresence  // only if the policy enables presence events; at most MaxPresenceEvents each
	Policy       *rpc.Policy          // effective, with the moderators' slow mode; nil unless it changed
	Moderation   *rpc.ModerationState // complete; nil unless it changed, empty if there is none left
	Reactions    []*rpc.ReactionCount // all totals; nil unless one changed; shared, read only
	Settings     *rpc.RoomSettings    // nil unless they changed; shared, read only
	Review       *wire.ReviewState    // nil unless the review queue changed
}

// Gone reports that an idle room was dropped.
type Gone struct {
	Room  string
	Epoch uint64
}

// Info is the current state of a room.
type Info struct {
	Room       string
	Epoch      uint64 // index of the entry that created the room
	First      uint64 // oldest seq in the history; Head+1 if the history is empty
	Head       uint64 // newest seq; 0 if there is none yet
	Members    uint64 // sessions on all edges
	CountsOnly bool   // the room has exceeded its roster limit, and keeps no names yet
	Bytes      uint64 // size of the retained records
	CreatedMS  int64  // time of day as people see it, like ActiveMS
	ActiveMS   int64
	TrimmedMS  int64       // time of day of message First-1; 0: unknown, or there is none
	Policy     *rpc.Policy // effective, with defaults and the moderators' slow mode; shared, read only
	// Moderation has the sanctions and the slow mode of the room's name; nil: none. It is shared and read only.
	Moderation *rpc.ModerationState
	Reactions  []*rpc.ReactionCount // the totals; shared, read only
	// Configured and Reviewed say whether ReadSettings and ReadReviewState would find anything.
	Configured, Reviewed bool

	// If there is a backlog, Bytes includes it, and First may be within it. History skips it.
	backlog backlog
}
