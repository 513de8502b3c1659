package room

import (
	"encoding/binary"
	"fmt"

	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/core/machine"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// Load replaces the state with the content of r, and keeps r to read cold blocks. It reads only the blocks of the key
// window; Verify checks the others. The error is r's own, or ErrCorrupt.
func (s *Shard) Load(r machine.Reader) error { return s.load(r, s.loadRooms) }

// load is Load with another source of what loadRooms reads.
func (s *Shard) load(r machine.Reader, loadRooms func() error) error {
	s.reset()
	s.store = r
	err := s.loadParts([]part{{keyClock, s.loadClock}, {keyPolicies, s.loadPolicies}, {keyLane, s.loadLane}, {keyHold, s.loadHold}})
	if err == nil {
		err = loadRooms()
	}
	if err == nil {
		err = s.loadParts([]part{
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
			{keyDigest, s.loadDigest},
			{keyQueue, s.loadQueue},
			{keyCut, s.loadCut},
		})
	}
	if err != nil {
		return fmt.Errorf("load shard %d: %w", s.id, err)
	}
	s.findOldRecords()
	s.deferred.written = s.time
	for _, m := range s.moderated {
		s.expiries.set(m)
	}
	s.outbox.sortErasures()
	plantReusedSeq(s)
	return nil
}

// loadRooms reads the rooms with their members and key windows.
func (s *Shard) loadRooms() error {
	if err := s.loadParts([]part{{keyRoom, s.loadRoom}, {keyEdge, s.loadEdge}, {keyUser, s.loadUser}}); err != nil {
		return err
	}
	return s.loadBlocks()
}

// A part is a kind of key, and the function that loads a pair of it. That returns false if the pair does not fit.
type part struct {
	kind byte
	load func(key, value []byte) bool
}

func (s *Shard) loadParts(parts []part) error {
	for _, part := range parts {
		err := scanKind(s.store, part.kind, func(key, value []byte) error {
			v, err := machine.OpenValue(key, value)
			switch {
			case err != nil:
				return err
			case part.kind == keyClock && len(key) > 1:
				return s.loadLevel(key[1:])
			case !part.load(key[1:], v):
				return fmt.Errorf("stored %c record %x does not match the other records: %w", part.kind, key[1:], ErrCorrupt)
			}
			return nil
		})
		if err != nil {
			return err
		}
	}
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
	if ok {
		s.addLoaded(r)
	}
	return ok
}

// addLoaded adds a room that has neither a policy nor a timer yet.
func (s *Shard) addLoaded(r *room) {
	if r.version == s.table.version {
		r.policy = s.table.match(r.name)
	}
	s.rooms[r.name] = r
	s.order.insert(r)
	s.timers.set(r, r.due)
}

// decodeRoom reads a record of storeRoom.
func decodeRoom(name string, v []byte) (*room, bool) {
	f := fields{b: v}
	r := &room{timer: -1}
	r.epoch, r.created, r.active = f.uvarint(), int64(f.uvarint()), int64(f.uvarint())
	r.first, r.head, r.keys.first = f.uvarint(), f.uvarint(), f.uvarint()
	r.unpackTokens(f.uvarint())
	r.tokensAt = int64(f.uvarint())
	r.version = f.uvarint()
	r.due = int64(f.uvarint())
	r.fingerprint = f.fixed64()
	if f.bad || len(f.b) == 0 || r.first == 0 || r.keys.first == 0 || r.first > r.head+1 || r.keys.first > r.head+1 {
		return nil, false
	}
	flags := f.b[0]
	r.countsOnly, r.kept, r.indexed, f.b = flags&flagCountsOnly != 0, flags&flagKept != 0, flags&flagIndexed != 0, f.b[1:]
	if flags&flagErasure != 0 {
		r.erasure = decodeErasing(&f)
	}
	if flags&flagDeleted != 0 {
		r.deleted = f.uvarint()
	}
	r.trimmedDay = int64(f.optional())
	if r.storesExtent = len(f.b) > 0; r.storesExtent {
		r.extent, r.backlog = decodeExtent(&f), decodeBacklog(&f)
	}
	if f.bad || len(f.b) > 0 || r.storesExtent && !r.extentFits() {
		return nil, false
	}
	r.setName(name)
	return r, true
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
	profile := string(f.b)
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
	u.byEdge = append(u.byEdge, edgeSessions{edge, n, display, profile})
	r.named += uint64(n)
	return true
}
