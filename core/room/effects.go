package room

import (
	"github.com/barrage-im/barrage/core/room/msglog"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/wire"
)

// Effects describes what one log entry has changed. Apply returns a *Effects, which then belongs to the caller.
type Effects struct {
	Time int64 // the shard's time after the entry, in Unix milliseconds

	// For the lanes, which return the results to the edges.
	EdgeBatches []EdgeBatchResult // in the order of the entry

	// For the feeds, which send the changes of rooms to the edges.
	Blocks       []msglog.Block // the new messages: at most one block per room, in the order of the first append
	Updates      []Update       // all other changes: at most one per room
	DroppedRooms []DroppedRoom  // these are not in Blocks or Updates

	// For the readers of webhook events. In both masks, bit i stands for queue i.
	QueuesWithEvents  uint16 // the queue has new events, or the webhooks have changed
	QueuesWithErasure uint16 // a purge, an erasure or a deletion has removed text from events that were read from it

	// Split is the split that the entry has carried out, after all of its edge batches; nil: none. Shared, read only.
	Split *rpc.CutShard

	// For metrics. The first two count references to events that were deleted before all webhooks had received them.
	EventsExpired    int // because they were too old
	EventsOverflowed int // because there were too many
	ReactCommands    int // the entry's commands with reactions, including repeated ones
}

// EdgeBatchResult is the result of one edge batch: the consecutive commands of one lane in the entry.
type EdgeBatchResult struct {
	Edge       uint64 // the edge's incarnation; 0: the commands are the leader's own
	Generation uint64 // of the lane
	First      uint64 // the ordinal of the first command within that generation

	// Reset is not OK if the batch was fenced off or its lane is unknown. Then none of its commands was applied, and
	// Results is nil.
	Reset   protocol.Code
	Results []*rpc.Result // one for each command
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
	Denials      []*rpc.Denial        // of held messages; shared, read only
	RetainedFrom uint64               // oldest seq in the history; 0 unless it changed without a new message
}

// A DroppedRoom is an idle room that the entry has dropped.
type DroppedRoom struct {
	Room  string
	Epoch uint64
}

// Info is the current state of a room.
type Info struct {
	msglog.View // its Policy includes the moderators' slow mode

	Members    uint64 // sessions on all edges
	CountsOnly bool   // the room has exceeded its roster limit, and keeps no names yet
	// Moderation has the sanctions and the slow mode of the room's name; nil: none. It is shared and read only.
	Moderation *rpc.ModerationState
	Reactions  []*rpc.ReactionCount // the totals; shared, read only

	HasSettings    bool // whether settings.Read would find anything
	HasReviewQueue bool // whether review.ReadState would find anything
}

// MaxPresenceEvents bounds the joined and the left users that one update names. Above it, the update still has the
// right member count.
const MaxPresenceEvents = 256
