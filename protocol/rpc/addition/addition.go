// Package addition has the names that belong to package rpc, but are newer than release 0.5.0. Releases have promised
// every name of that package, so it gets no further ones: see docs/released/README.md.
package addition

// The levels by feature, as in package rpc.
const (
	LevelEpochs        = 6 // the shards compare the epoch that a command names, and copies of messages have theirs
	LevelFloor         = 6 // a clearing hides messages from viewers, and deletes nothing
	LevelQueueExits    = 6 // an event says so whenever a waiting item leaves its review queue
	LevelMemberKinds   = 6 // a policy can name the kinds that members may publish
	LevelReceipts      = 6 // the shards remember the keys of paid messages for a day
	LevelHeldRetries   = 6 // a publish that repeats a held message gets the outcome of its review item
	LevelSanctionNames = 6 // a sanction keeps its user's display name

	LevelLookUpSanctions = 6 // the look-up of a refused message also reports its sender's mute or ban
	LevelLapsedRegions   = 6 // a region whose only processes were edges can be drained or marked as lost after they have died

	LevelTokenAlgorithms = 6 // a rotation may give "barrage serve" a token key for another algorithm than EdDSA
	LevelRevokeStaff     = 6 // a revocation can apply to admin tokens and console sessions
	LevelWithdrawTokens  = 6 // the join tokens that are unused can be withdrawn
	LevelReplaceCA       = 6 // machines of "barrage serve" can trust several CAs
	LevelConsoleKey      = 6 // they copy the console's key from each other. Only their releases need this level, not the cluster
)

// ChatKind stands in a policy's member_kinds for messages that have a text and no kind.
const ChatKind = "text"

// EventMessageDismissed says that a report has left its review queue without a decision. It needs LevelQueueExits.
const EventMessageDismissed = "message.dismissed"

// OutdatedAddress explains the code epoch_changed to the sender of a command or a reply.
const OutdatedAddress = "the room was restored or re-created since this message, so its seq may now be another one's; nothing was changed. Read the room again"

// MetaLevel is the key of the metadata in which a federation process names the highest level that it understands.
// Release 0.5.0 and earlier ones send none.
const MetaLevel = "barrage-level"
