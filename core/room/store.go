package room

import (
	"encoding/binary"

	"github.com/barrage-im/barrage/core/machine"
)

// The key space. Numbers are big endian, so that the keys are sorted by them. A room key is the epoch (8 bytes), the
// length of the name (1 byte) and the name.
//
//	m                          clock
//	m level                    the level, if it is above 1; the value is empty
//	p                          policy table
//	y                          sanctions for all rooms of a pattern
//	l edge                     lane
//	h edge room                a room that a lane holds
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
//	o queue number             reference to events of a room: see happening.append. The queue is 1 byte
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
//	z room 0 user              in slow mode: when the user's last message was stored, and when its pause ends (uvarints)
//	f length user until rooms  in the rooms of a pattern, events of members up to the time until (uvarint) have no display
//	                           name. The value is empty
//	v room                     rpc.RoomSettings
//	V room                     their digest (uvarint); without room: the newest version of all settings
//	P length user room         the room's pinned message is the user's. The value is empty
//	N room                     review queue: held and reported messages that wait, decisions, version (uvarints);
//	                           without room: see reviewTotals
//	Q length room id           rpc.StoredReview
//	C                          the id of the last cut that was carried out (uvarint), and the newest decision, an rpc.CutShard
//	G                          the shards that have stored the inherited references: see origins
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
// After a restore, at any level, because older releases skip them:
//
//	g                          by how much the numbers of events were shifted: see shifts
//	q                          by how much all restores together have shifted the epochs (uvarint)
//
// Every value has a checksum (machine.EndValue).
const (
	keyClock    = 'm'
	keyPolicies = 'p'
	keyLane     = 'l'
	keyHold     = 'h'
	keyRoom     = 'r'
	keyBlock    = 'b'
	keyEdge     = 'e'
	keyUser     = 'u'

	keyTombstone = 't'
	keyPurge     = 'x'
	keySanction  = 's'
	keySlow      = 'w'
	keyPatterns  = 'y'
	keyAudit     = 'a'

	keyWebhooks = 'k'
	keyCursors  = 'c'
	keyNumbers  = 'n'
	keyEvent    = 'o'
	keyAway     = 'd'
	keyErasure  = 'f'
	keyShifts   = 'g'

	keyReactions = 'i'
	keyReacted   = 'j'

	keyEpochShift = 'q'

	keyPause = 'z'

	keyComment = 'A'

	keyCut     = 'C'
	keyOrigins = 'G'

	keySettings = 'v'
	keyDigest   = 'V'
	keyPin      = 'P'

	keyQueue     = 'N'
	keyItem      = 'Q'
	keyShare     = 'S'
	keyWaiting   = 'W'
	keyDecided   = 'D'
	keyIdentity  = 'K'
	keyTextUntil = 'T'
	keyTextOf    = 'U'
)

func roomPath(epoch uint64, name string) []byte {
	path := binary.BigEndian.AppendUint64(nil, epoch)
	path = append(path, byte(len(name)))
	return append(path, name...)
}

// put stores a value. It allocates, so it is only for values that are rarely written.
func (s *Shard) put(key, content []byte) { put(s.batch, key, content) }

func put(b machine.Batch, key, content []byte) {
	b.Set(key, machine.EndValue(key, append(machine.BeginValue(nil), content...)))
}

func uvarint(v uint64) []byte { return binary.AppendUvarint(nil, v) }

// cutRoomKey splits a b, e, u, t, x, d or A key, without its first byte.
func cutRoomKey(k []byte) (epoch uint64, name, rest []byte, ok bool) {
	if len(k) < 9 || len(k) < 9+int(k[8]) {
		return 0, nil, nil, false
	}
	n := 9 + int(k[8])
	return binary.BigEndian.Uint64(k), k[9:n], k[n:], true
}

// roomOfKey returns the room that such a key belongs to, and the rest of the key. The room is nil if it does not exist
// in that epoch.
func (s *Shard) roomOfKey(k []byte) (r *room, rest []byte) {
	epoch, name, rest, ok := cutRoomKey(k)
	if r = s.rooms[string(name)]; !ok || r == nil || r.epoch != epoch {
		return nil, nil
	}
	return r, rest
}

// fields reads values that the binary.Append functions have written. After a read beyond the end, bad is true and all
// further values are zero.
type fields struct {
	b   []byte
	bad bool
}

func (f *fields) uvarint() uint64 {
	v, n := binary.Uvarint(f.b)
	if n <= 0 {
		f.bad, f.b = true, nil
		return 0
	}
	f.b = f.b[n:]
	return v
}

// optional is uvarint for a number at the end that may be missing. It is 0 then.
func (f *fields) optional() uint64 {
	if len(f.b) == 0 {
		return 0
	}
	return f.uvarint()
}

func (f *fields) fixed64() uint64 {
	if len(f.b) < 8 {
		f.bad, f.b = true, nil
		return 0
	}
	v := binary.LittleEndian.Uint64(f.b)
	f.b = f.b[8:]
	return v
}

func (f *fields) text() string {
	n := f.uvarint()
	if n > uint64(len(f.b)) {
		f.bad, f.b = true, nil
		return ""
	}
	v := string(f.b[:n])
	f.b = f.b[n:]
	return v
}

func appendText(dst []byte, s string) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(s)))
	return append(dst, s...)
}
