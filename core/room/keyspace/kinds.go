// Package keyspace defines the keys of a room shard, and the encodings that its components share.
package keyspace

// The first byte of a key is its kind. Each kind has a row in the table in core/room/kinds.go.
//
// Each row below shows the parts of a key on the left, and its value on the right. Numbers in keys are big endian, so
// that keys sort by them. "room" is a room's name, and "length" is the length of the name that follows. "roomkey" is the
// epoch (8 bytes), the length of the room's name (1 byte) and the name.
//
//	m                          clock
//	m level                    the level, if it is above 1; the value is empty
//	p                          policy table
//	y                          sanctions for all rooms of a pattern
//	l edge                     lane
//	h edge room                a room in which a lane is suspended
//	r room                     the room's record: its epoch, seqs and timers. Higher levels add optional fields.
//	                           msglog/record.go defines the format
//	b roomkey seq              block that begins with seq
//	e roomkey edge             sessions of an edge in a room
//	u roomkey edge user        sessions of a user on an edge, and its name; from level 3 on maybe its profile
//	t roomkey seq              tombstone of message seq: the seq of its retraction (uvarint)
//	x roomkey user             purge of what a user wrote: the seq of the latest one (uvarint)
//	s length room kind user    sanction, kind m (mute) or b (ban): until, rank (uvarints), actor, reason; optionally its end by the shard's clock, and the display name with its time
//	w room                     slow mode that moderators have set, ms (uvarint)
//	a index                    rpc.AuditRecord
//
// From level 2 on, and only if the shard has had webhooks:
//
//	k                          rpc.Webhooks
//	c webhook                  for each queue, the number of the last outbox record that the webhook has received; the time
//	                           when it was enabled; its number of replays; and from level 3 on, optionally, the time when
//	                           its filter was last widened (uvarints)
//	n                          the time when undelivered outbox records were last deleted; for each queue, the number of its
//	                           oldest record (of the next one, if it is empty); and the time since which all records are
//	                           still stored (uvarints)
//	o queue number             outbox record with the events of a room. The queue is 1 byte
//	d roomkey user             a user who has left less than 3 s ago, and is not reported yet; without user: the room is
//	                           empty. The shard's time, the wall-clock time (uvarints), the display name
//
// From level 2 on:
//
//	i room                     totals of reactions: for each, the kind and the total (uvarint)
//	j edge                     the edge's cumulative count of reactions, and the entry that last raised it (uvarints)
//
// From level 3 on:
//
//	s length room o user       a short sanction that keeps out a user whom a back end has removed from the room
//	z room 0 user              in slow mode: when the user's last message was stored, and when its cooldown ends (uvarints)
//	f length user until rooms  an erasure: the user's display name is left out of member events up to the time "until"
//	                           (uvarint), in the rooms that match the pattern "rooms". The value is empty
//	v room                     rpc.RoomSettings
//	V room                     the digest of the room's settings (uvarint); without room: the newest version of all settings
//	P length user room         the room's pinned message is the user's. The value is empty
//	N room                     review queue: held and reported messages that wait, decisions, version (uvarints);
//	                           without room: the totals of all queues
//	Q length room id           rpc.StoredReview
//	C                          the id of the last split that was carried out (uvarint), and the newest decision, an rpc.CutShard
//	G                          the shards that have stored the inherited outbox records
//	A roomkey at identity seq  a comment in a track, by its position (4 bytes) and the hash of its sender and id (8 bytes):
//	                           whether it is a shadow message (1 byte), and its sender
//	S length room source user  how many waiting items the user has added (uvarint); source h (held) or r (report)
//
// The indexes of review queues have the id of an item as their value (uvarint):
//
//	W length room id                waiting items
//	D length room decision          decided items, in the order of their decisions
//
// An item is in the following indexes only while its text is stored:
//
//	K length room identity          by the identity of its message, to recognise a retry or a further report
//	T until id room                 by the time at which its text expires
//	U length user length room id    by the user who wrote the message, or the reason of the report
//
// From level 4 on:
//
//	O room                     the owners and services that have written in the room: for each, the user and the rank (uvarint)
//
// From level 6 on:
//
//	F roomkey                  the floor: the seq of the latest notice that the room was cleared (uvarint)
//	R length room hash         receipt of a paid message, by the hash of its key: when it expires, its epoch, seq and
//	                           wall-clock time, and whether it is a shadow message (uvarints)
//	X until seq room           the hash of that receipt, by the time at which it expires
//	Y                          the wall-clock time from which on every paid message has got a receipt (uvarint)
//
// A restore writes the following keys. They need no particular level, because older releases ignore them:
//
//	g                          by how much the numbers of events were shifted
//	q                          by how much all restores together have shifted the epochs (uvarint)
//
// Release 0.4.0 checks the level before it reads anything but the clock, and refuses a newer store. So a new kind may
// use any free letter, but the format of the m records must not change.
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
	Floor     = 'F'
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

	Split   = 'C'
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

	Receipt       = 'R'
	ReceiptUntil  = 'X'
	ReceiptsSince = 'Y'
)
