package room

import (
	"encoding/binary"
	"fmt"

	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/core/machine"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// Load replaces the state with the content of r. The error is r's own, or ErrCorrupt.
func (s *Shard) Load(r machine.Reader) error {
	s.reset()
	for _, part := range []struct {
		kind byte
		load func(key, value []byte) bool
	}{
		{keyClock, s.loadClock},
		{keyPolicies, s.loadPolicies},
		{keyLane, s.loadLane},
		{keyHold, s.loadHold},
		{keyRoom, s.loadRoom},
		{keyBlock, s.loadBlock},
		{keyEdge, s.loadEdge},
		{keyUser, s.loadUser},
		{keyTombstone, s.loadTombstone},
		{keyPurge, s.loadPurge},
		{keySanction, s.loadSanction},
		{keySlow, s.loadSlow},
		{keyPause, s.loadPause},
		{keyPatterns, s.loadPatterns},
		{keyAudit, s.loadAudit},
		{keyNumbers, s.loadNumbers},
		{keyWebhooks, s.loadWebhooks},
		{keyCursors, s.loadCursors},
		{keyEvent, s.loadEvent},
		{keyErasure, s.loadErasure},
		{keyAway, s.loadAway},
		{keyReactions, s.loadReactions},
		{keyReacted, s.loadReacted},
	} {
		var bad error
		err := r.Scan([]byte{part.kind}, []byte{part.kind + 1}, false, func(key, value []byte) bool {
			v, err := machine.OpenValue(key, value)
			if err == nil && part.kind == keyClock && len(key) > 1 {
				bad = s.loadLevel(key[1:])
				return bad == nil
			}
			if err == nil && !part.load(key[1:], v) {
				err = fmt.Errorf("stored %c record %x does not match the other records: %w", part.kind, key[1:], ErrCorrupt)
			}
			bad = err
			return err == nil
		})
		if err == nil {
			err = bad
		}
		if err != nil {
			return fmt.Errorf("load shard %d: %w", s.id, err)
		}
	}
	for _, r := range s.rooms {
		if !r.complete() {
			return fmt.Errorf("load shard %d: blocks of room %q are missing: %w", s.id, r.name, ErrCorrupt)
		}
	}
	for _, m := range s.moderated {
		s.expiries.set(m)
	}
	s.outbox.sortErasures()
	plantReusedSeq(s)
	return nil
}

func (s *Shard) loadClock(_, v []byte) bool {
	f := fields{b: v}
	s.time = int64(f.uvarint())
	return !f.bad && s.day.Load(f.b)
}

func (s *Shard) loadPolicies(_, v []byte) bool {
	p := &rpc.Policies{}
	if proto.Unmarshal(v, p) != nil {
		return false
	}
	s.table = newTable(p.Version, p.Policies)
	return true
}

func (s *Shard) loadLane(k, v []byte) bool {
	if len(k) != 8 {
		return false
	}
	f := fields{b: v}
	l := &lane{edge: binary.BigEndian.Uint64(k), rooms: make(map[*room]struct{})}
	l.name, l.region = f.text(), f.text()
	l.ttl, l.until, l.generation, l.next = int64(f.uvarint()), int64(f.uvarint()), f.uvarint(), f.uvarint()
	s.lanes[l.edge] = l
	s.nextLeaseEnd = min(s.nextLeaseEnd, l.until)
	return !f.bad
}

func (s *Shard) loadHold(k, _ []byte) bool {
	if len(k) < 8 {
		return false
	}
	l := s.lanes[binary.BigEndian.Uint64(k)]
	if l == nil {
		return false
	}
	if l.held == nil {
		l.held = make(map[string]struct{})
	}
	l.held[string(k[8:])] = struct{}{}
	return true
}

func (s *Shard) loadRoom(k, v []byte) bool {
	r, ok := decodeRoom(string(k), v)
	if !ok {
		return false
	}
	if r.version == s.table.version {
		r.policy = s.table.match(r.name)
	}
	s.rooms[r.name] = r
	s.order.insert(r)
	s.timers.set(r, r.due)
	return true
}

// decodeRoom reads a record of storeRoom.
func decodeRoom(name string, v []byte) (*room, bool) {
	f := fields{b: v}
	r := &room{timer: -1}
	r.epoch, r.created, r.active = f.uvarint(), int64(f.uvarint()), int64(f.uvarint())
	r.first, r.head, r.keys.first = f.uvarint(), f.uvarint(), f.uvarint()
	r.tokens, r.tokensAt = int64(f.uvarint()), int64(f.uvarint())
	r.version = f.uvarint()
	r.due = int64(f.uvarint())
	r.fingerprint = f.fixed64()
	if f.bad || len(f.b) == 0 || r.first == 0 || r.keys.first == 0 || r.first > r.head+1 || r.keys.first > r.head+1 {
		return nil, false
	}
	r.countsOnly, f.b = f.b[0]&1 != 0, f.b[1:]
	if r.trimmedDay = int64(f.optional()); f.bad || len(f.b) > 0 {
		return nil, false
	}
	r.setName(name)
	return r, true
}

// loadBlock adds a stored block, which must continue the previous one.
func (s *Shard) loadBlock(k, v []byte) bool {
	r, rest := s.roomOfKey(k)
	if r == nil || len(rest) != 8 {
		return false
	}
	b, ok := parseBlock(v)
	if !ok || b.first != binary.BigEndian.Uint64(rest) {
		return false
	}
	if n := r.blocks.len(); n > 0 && r.blocks.at(n-1).last()+1 != b.first {
		return false
	}
	r.blocks.push(b.blockInfo)
	for i := range b.count {
		seq := b.first + uint64(i)
		record, message, rest, ok := protocol.NextRecord(b.records)
		if !ok {
			return false
		}
		mark, ok := protocol.RecordMarkOf(message)
		if !ok {
			return false
		}
		if mark.Retracts != 0 {
			r.loadRetraction(seq, mark)
		}
		b.records = rest
		if seq >= r.first {
			r.sizes.push(uint32(len(record)))
			r.bytes += uint64(len(record))
		}
		if seq >= r.keys.first {
			h, bodyHash := b.hashes(i)
			plantForgottenKey(&h)
			r.keys.add(&h, bodyHash)
			if _, masked := maskedText(record, bodyHash); masked {
				r.keys.masked.push(seq)
			}
		}
	}
	return true
}

// complete reports whether the loaded blocks have all messages and keys of the room.
func (r *room) complete() bool {
	if n := r.blocks.len(); n > 0 && r.blocks.at(n-1).last() != r.head {
		return false
	}
	if x := r.retractions; x != nil && x.loaded != len(x.by)+len(x.purged) {
		return false
	}
	return uint64(r.sizes.len()) == r.head+1-r.first && uint64(r.keys.len()) == r.head+1-r.keys.first
}

func (s *Shard) loadEdge(k, v []byte) bool {
	r, rest := s.roomOfKey(k)
	if r == nil || len(rest) != 8 {
		return false
	}
	l := s.lanes[binary.BigEndian.Uint64(rest)]
	f := fields{b: v}
	n := uint32(f.uvarint())
	if l == nil || f.bad || n == 0 {
		return false
	}
	if r.edges == nil {
		r.edges = make(map[uint64]uint32)
	}
	r.edges[l.edge] = n
	r.members += uint64(n)
	l.rooms[r] = struct{}{}
	return true
}

// loadUser gets the users of a room sorted by edge, then by ID. So u.byEdge stays sorted.
func (s *Shard) loadUser(k, v []byte) bool {
	r, rest := s.roomOfKey(k)
	if r == nil || len(rest) < 8 {
		return false
	}
	edge, id := binary.BigEndian.Uint64(rest), string(rest[8:])
	f := fields{b: v}
	n := uint32(f.uvarint())
	display := f.text()
	if _, known := r.edges[edge]; !known || f.bad || n == 0 {
		return false
	}
	if r.users == nil {
		r.users = make(map[string]*user)
	}
	u := r.users[id]
	if u == nil {
		u = &user{}
		r.users[id] = u
	}
	u.byEdge = append(u.byEdge, edgeSessions{edge, n, display})
	r.named += uint64(n)
	return true
}

// block is a decoded block.
type block struct {
	blockInfo
	head    []byte // hashes
	records []byte
}

func parseBlock(v []byte) (block, bool) {
	if len(v) < blockHead {
		return block{}, false
	}
	b := block{blockInfo: blockInfo{
		first: binary.LittleEndian.Uint64(v),
		time:  int64(binary.LittleEndian.Uint64(v[8:])),
		count: binary.LittleEndian.Uint32(v[16:]),
	}}
	v = v[blockHead:]
	n := uint64(b.count) * blockRecord
	if b.count == 0 || n > uint64(len(v)) {
		return block{}, false
	}
	b.head, b.records = v[:n], v[n:]
	b.day = protocol.RecordTime(b.records)
	return b, true
}

func (b *block) hashes(i uint32) (keyHash, uint64) {
	h := b.head[int(i)*blockRecord:]
	return keyHash(h[:16]), binary.LittleEndian.Uint64(h[16:])
}

// maskedText returns the text of a record, and whether the record's body is not the one that was sent.
func maskedText(record []byte, sent uint64) (text []byte, masked bool) {
	body, text := protocol.RecordBody(record)
	return text, protocol.BodyHash(body) != sent
}
