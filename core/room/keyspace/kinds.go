// Package keyspace defines the keys of a room shard, and the encodings that its components share.
package keyspace

// The first byte of a key is its kind. Each kind has a row in the table in core/room/kinds.go.
//
// Numbers are big endian, so that the keys are sorted by them. A room key is the epoch (8 bytes), the
// length of the name (1 byte) and the name.
//
//	m                          clock
//	m level                    the level, if it is above 1; the value is empty
//	p                          policy table
//	y                          sanctions for all rooms of a pattern
//	l edge                     lane
//	h edge room                a room in which a lane is suspended
//	r room                     room; from level 2 on it may end with the time of its newest trimmed message,
//	                           and from level 3 on with that time, its extent and maybe its backlog; its flags say whether
//	                           it has an erasure, and from level 4 on the seq of a deletion
//	b roomkey seq              block that begins with seq
//	e roomkey edge             sessions of an edge in a room
//	u roomkey edge user        sessions of a user on an edge, and its name; from level 3 on maybe its profile
//	t roomkey seq              tombstone of message seq: the seq of its retraction (uvarint)
//	x roomkey user             purge of what a user wrote: the seq of the latest one (uvarint)
//	s length room kind user    sanction, kind m (mute) or b (ban): until, rank (uvarints), actor, reason
//	w room                     slow mode that moderators have set, ms (uvarint)
//	a index                    rpc.AuditRecord
//
// From level 2 on, and only if the shard has had webhooks:
//
//	k                          rpc.Webhooks
//	c webhook                  for each queue, the number of the last reference that the webhook has received; since
//	                           when it is on, and the number of its replays; from level 3 on, maybe when its filter was widened (uvarints)
//	n                          when references were last deleted too early, and for each queue the number of the oldest
//	                           reference, or of the next one if there is none; from when on none was deleted (uvarints)
//	o queue number             outbox record with the events of a room. The queue is 1 byte
//	d roomkey user             a user who has left less than 3 s ago, and is not reported yet; without user: the room is
//	                           empty. The shard's time, the time of day (uvarints), the display name
//
// From level 2 on:
//
//	i room                     totals of reactions: for each, the kind and the total (uvarint)
//	j edge                     the edge's cumulative count of reactions, and the entry that last raised it (uvarints)
//
// From level 3 on:
//
//	s length room o user       a user who was taken out, as a sanction
//	z room 0 user              in slow mode: when the user's last message was stored, and when its cooldown ends (uvarints)
//	f length user until rooms  in the rooms of a pattern, events of members up to the time until (uvarint) have no display
//	                           name. The value is empty
//	v room                     rpc.RoomSettings
//	V room                     their digest (uvarint); without room: the newest version of all settings
//	P length user room         the room's pinned message is the user's. The value is empty
//	N room                     review queue: held and reported messages that wait, decisions, version (uvarints);
//	                           without room: the totals of all queues
//	Q length room id           rpc.StoredReview
//	C                          the id of the last reshard that was carried out (uvarint), and the newest decision, an rpc.CutShard
//	G                          the shards that have stored the inherited outbox records
//	A roomkey at identity seq  a comment in a track, by its position (4 bytes) and the hash of its sender and id (8 bytes):
//	                           whether it is a shadow message (1 byte), and its sender
//	S length room source user  how many waiting items the user has added (uvarint); source h (held) or r (report)
//
// The indexes of review queues have the id of an item as their value (uvarint):
//
//	W length room id                it waits
//	D length room decision          it is decided
//	K length room identity          it has its text, and so have the next two
//	T until id room                 until when
//	U length user length room id    the user has written its message or its reason
//
// From level 4 on:
//
//	O room                     the owners and services that have written in the room: for each, the user and the rank (uvarint)
//
// After a restore, at any level, because older releases skip them:
//
//	g                          by how much the numbers of events were shifted
//	q                          by how much all restores together have shifted the epochs (uvarint)
//
// Release 0.4.0 reads only the clock before the level. So new kinds may have any letter, but the records of m must not change.
//
// Every value has a checksum (machine.EndValue).
const (
	Clock     = 'm'
	Policies  = 'p'
	Lane      = 'l'
	Suspended = 'h'
	Room      = 'r'
	Block     = 'b'
	Edge      = 'e'
	User      = 'u'

	Tombstone = 't'
	Purge     = 'x'
	Sanction  = 's'
	Slow      = 'w'
	Patterns  = 'y'
	Audit     = 'a'

	Webhooks = 'k'
	Cursors  = 'c'
	Numbers  = 'n'
	Event    = 'o'
	Away     = 'd'
	Erasure  = 'f'
	Shifts   = 'g'

	Reactions = 'i'
	Reacted   = 'j'

	EpochShift = 'q'

	Cooldown = 'z'

	Comment = 'A'
	Authors = 'O'

	Reshard = 'C'
	Origins = 'G'

	Settings = 'v'
	Digest   = 'V'
	Pin      = 'P'

	Queue     = 'N'
	Item      = 'Q'
	Share     = 'S'
	Waiting   = 'W'
	Decided   = 'D'
	Identity  = 'K'
	TextUntil = 'T'
	TextOf    = 'U'
)
