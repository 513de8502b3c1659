package rpc

// While a cluster is upgraded, its nodes run two releases, and an upgrade may be
// reverted. So a format that only the newer release can read must not be used until the
// cluster's level allows it: a shard's log may contain it only after a RaiseLevel entry
// in that log. See docs/adr/0021-a-cluster-has-a-level.md.

// levels describes each level. Add a line in every release that writes anything into
// logs, stored state or snapshots that the previous release cannot read, and check
// replica.Shard.Allows before writing it.
//
// Levels 1 to 5 are released, in 0.1.0 to 0.5.0, and nothing may be added to them.
// A new format needs level 6, and so does any change to what applying a log entry does.
var levels = [...]string{
	1: "everything that the first release reads",
	2: "logs that name their level, and say the time of day that people see and which messages are traced; retractions of everything that a user wrote; sanctions for all rooms of a pattern; webhooks; reactions; marks on moderators' messages, for samples; the time of the newest message that a room has trimmed; users who are disconnected from all edges; policies that name users whose ids begin with _, -, + or @, or have one of '/\\!#",
	3: "log entries at which replicas compare checksums of their state; core nodes and edges that must name their cluster; drills that cut or delay the link between two regions; slow mode over all edges; policies that choose the flush window; look-ups of the keys of refused messages; the rank of back ends, and taking users out without a ban; webhooks that have headers and a body limit, and keep their events while they are off; erasure of names in events; more than 4,096 sanctions in a room; a start that reads no old history, and a limit of the memory for message keys; rebalancing of clients; events that are announced to the predictors; records of backups and of erased users; settings of rooms, profiles, spam rules, review queues, and authors who retract their own messages; placements that change, shards that are split, and nodes that have only some shards; tracks of comments on recorded videos, and rooms that are kept forever",
	4: "earlier versions of the policies; room patterns of placements; deletion of rooms; rejection of new content while a disk is nearly full; recovery of a single shard; records of drills; retraction of messages that have left the history; ranks of authors; locked settings; roles in place of the names of staff; moderation feeds that follow their rooms; held messages that keep their other verdicts; slow mode over all edges in raid mode; machines that join with a token; imports despite timed mutes; durations of tracks; reads of one author's comments; quotas without erased messages",
	5: "edges that report how many clients their CPU time and memory allow; refusals that hold up only their sender; no new rooms or chat while a voter is short of memory; mutes and bans that keep a longer one; a reserve for short bans in all rooms of a pattern; the event user.erased; replies; clearing a room; mutes that purge; a lower retention that applies to idle rooms at once; new keys for webhooks that are added again; deletions that apply once despite retries",
	6: "commands and replies that name the epoch of their message; clearings that hide messages and delete nothing; an event for every item that leaves a review queue; receipts of paid messages; retries that follow the review item of their message; policies that name the kinds that members may publish; display names in sanctions; revocations that apply to staff; rotations of a token key to ES256; join tokens that are withdrawn; machines that replace their CA",
}

// The levels by feature, for code that checks whether a feature is allowed. Those of level 6 and
// later are in package addition.
const (
	LevelDay      = 2 // log entries contain the leader's wall-clock time
	LevelUserIDs  = 2 // policies may name users with new kinds of ids
	LevelTraces   = 2 // edge batches mark the messages that are traced
	LevelPurge    = 2 // moderators retract everything that a user has written
	LevelPattern  = 2 // sanctions for all rooms of a pattern
	LevelWebhooks = 2 // control and the shards know webhooks, and the shards keep events for them

	LevelDisconnect = 2 // control knows disconnected users and revoked tokens
	LevelReactions  = 2 // edges send reactions, and the shards keep their totals
	LevelSamples    = 2 // records mark moderators' messages, so edges may send samples
	LevelTrimmed    = 2 // rooms store the time of their newest trimmed message

	LevelWebhookPause   = 3 // webhooks keep their events while they are off, and a narrower filter reports what it drops
	LevelWebhookHeaders = 3 // webhooks have headers and a body limit
	LevelEraseName      = 3 // the shards erase names in the events of members

	LevelChecksums     = 3 // log entries ask the replicas for a checksum of their state
	LevelClusterID     = 3 // core nodes and edges that do not name their cluster are refused
	LevelLinkDrills    = 3 // drills partition or delay the link between two regions
	LevelSlowMode      = 3 // the shards enforce slow mode
	LevelLookUp        = 3 // edges ask whether a message that they refuse is stored
	LevelBackEnd       = 3 // back ends have a rank of their own, and take users out without a ban
	LevelManySanctions = 3 // a room has more sanctions than an edge can be sent at once
	LevelRebalancing   = 3 // edges report their load, and operators pause rebalancing
	LevelFlushWindow   = 3 // policies choose the flush window
	LevelAnnouncements = 3 // control keeps the events that are announced to the predictors
	LevelBackups       = 3 // control records backups and erasures
	LevelSettings      = 3 // settings of rooms, profiles, spam rules, review queues, and authors' own retractions
	LevelPlacements    = 3 // operators change placements, and shards are split and moved
	LevelTracks        = 3 // comments have a position in a video, and rooms are kept forever
	LevelColdHistory   = 3 // the records of rooms sum up their blocks; an entry trims a limited amount; the key window's memory is limited

	LevelPolicyVersions = 4 // control keeps earlier versions of the policies
	LevelPlacementRooms = 4 // placements have room patterns of their own
	LevelDeleteRoom     = 4 // rooms are deleted, and control records it
	LevelRaidSlowMode   = 4 // the shards enforce the slow mode of raid mode
	LevelImports        = 4 // a timed mute does not stop imported comments, and the ids of copied messages have no epoch
	LevelDuration       = 4 // the settings of a track have the duration of its video
	LevelOwnComments    = 4 // core nodes read the comments of one author
	LevelFreedQuota     = 4 // erased messages do not count for the quota of a room
	LevelDiskFull       = 4 // a leader marks the publishes for which it has no space
	LevelRecovery       = 4 // a new shard replaces one that has lost its quorum
	LevelMachines       = 4 // control records the machines that have joined with a token
	LevelDrillRecords   = 4 // control keeps the last drills and their results
	LevelModeration     = 4 // retractions need no stored message, the shards compare ranks and hide names, and operators lock settings
	LevelOverload       = 4 // rooms have an allowance for messages with priority, and edges report that they are busy

	LevelCapacity = 5 // edges report how many clients they can serve
	LevelGuards   = 5 // edges report their access settings: keys and checks
	LevelSenders  = 5 // a temporary refusal blocks only the later publishes of its sender
	LevelMemory   = 5 // a leader marks edge batches with its voters' shortage of memory, and presence applies to the other rooms

	LevelBanReserve = 5 // short bans of patterns have a reserve
	LevelUserErased = 5 // the shards store the event user.erased

	LevelReplies = 5 // a message may name the one that it answers
	LevelClear   = 5 // rooms are cleared, and control records it

	LevelIdleRetention = 5 // a lower retention wakes the idle rooms that it affects
	LevelRetiredKeys   = 5 // control keeps the key numbers of removed webhooks
	LevelDeleteOnce    = 5 // a shard recognises a deletion that core sends again
)

// Level is the highest level that this version supports.
const Level = uint32(len(levels) - 1)

// LevelBrings describes a level. It returns "" for a level that this version does not
// support.
func LevelBrings(level uint32) string {
	if level > Level {
		return ""
	}
	return levels[level]
}

// AsLevel returns a level from a node's report or a log. The first release reports none,
// which means 1.
func AsLevel(level uint32) uint32 { return max(level, 1) }

// NewestDecision returns the operators' latest decision about the level, or nil if there
// is none. Every node stores the newest decision that it has received in its own record.
// If two have the same revision, the one that pins the level wins.
func NewestDecision(nodes []*Node) (newest *LevelDecision) {
	for _, n := range nodes {
		newest = NewerDecision(newest, n.GetDecision())
	}
	return newest
}

// NewerDecision returns which of two decisions is in force: the one with the higher revision or, if the revisions are
// equal, the one that pins the cluster at the lower level. Either may be nil.
func NewerDecision(a, b *LevelDecision) *LevelDecision {
	switch {
	case b == nil:
		return a
	case a == nil || b.GetRevision() > a.GetRevision():
		return b
	case b.GetRevision() == a.GetRevision() && b.GetHold() && (!a.GetHold() || b.GetLevel() < a.GetLevel()):
		return b
	}
	return a
}

// LevelAllowed returns the highest level that all nodes support and that an operator's
// pin allows. Removed nodes do not count.
func LevelAllowed(nodes []*Node) uint32 {
	allowed := uint32(0)
	for _, n := range nodes {
		if level := AsLevel(n.GetLevel()); !n.GetRemoved() && (allowed == 0 || level < allowed) {
			allowed = level
		}
	}
	if d := NewestDecision(nodes); d.GetHold() {
		allowed = min(allowed, AsLevel(d.GetLevel()))
	}
	return AsLevel(allowed)
}
