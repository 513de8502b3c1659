package room

import (
	"fmt"

	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/core/machine"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/ops/shrink"
	"github.com/barrage-im/barrage/protocol/rpc"
)

const (
	// maxTime bounds the shard's time, so that no sum of times overflows. It is in the year 37,000.
	maxTime = 1 << 50
	// sweepRooms bounds the rooms that one entry checks because they are due. That takes a few hundred microseconds.
	sweepRooms = 64
	// sweepBlocks bounds the blocks that one entry forgets or deletes. For each touched room, two more are allowed,
	// which is more than the entry can have appended.
	sweepBlocks = 1024
)

// limits hold the limits above as values, because tests use smaller ones.
type limits struct {
	rooms, lanes, holds, keys          int
	sanctions, allSanctions, moderated int
	audit, pauses                      int
	window                             int
	eventBytes                         int64
	settings                           int
	waiting, decided, reviewBytes      uint64
}

// Shard is the state of one shard, a machine.Machine. Apply, ApplyDeferred, DeferredBytes and Load run alone. Readers
// may overlap each other and one WriteDeferred.
type Shard struct {
	id     uint32
	limits limits
	store  machine.Reader // from Load

	// Stored.
	time  int64       // never decreases; 0 <= time <= maxTime
	day   machine.Day // converts the log's time to the time of day
	level uint32      // 0 means 1
	table *table
	lanes map[uint64]*lane // by edge incarnation
	rooms map[string]*room

	moderated map[string]*moderation  // by room name; only names with a sanction or a slow mode
	patterns  patterns                // sanctions for many rooms
	pauses    pauses                  // of users in slow mode
	audit     queue[*rpc.AuditRecord] // consecutive indexes, at most limits.audit
	outbox    *outbox                 // events for webhooks; nil until there are any

	reacted map[uint64]edgeReactions // by edge incarnation; at most limits.lanes

	settings settingsTotals
	reviews  reviewTotals
	cuts     cuts

	// Derived.
	peaks        struct{ rooms, moderated shrink.Peak }
	order        names
	timers       timers
	nextLeaseEnd int64 // no lease expires before this; <= the least until
	expiries     expiries
	sanctions    int          // number of sanctions on all names
	window       int          // memory of all rooms' key windows: see MaxWindowBytes
	oldRecords   queue[*room] // may still lack the extent; by name

	// Not written yet.
	deferred deferred
	dirty    []*lane

	// State of the entry that is being applied, and buffers that are reused.
	index    uint64
	last     *room // the room of the last publish
	batch    machine.Batch
	effects  *Effects
	failed   error   // of a read from the store
	touched  []*room // in order of first touch
	appended []*room // in order of first append
	sections []section
	commands []command
	pub      rpc.PublishView

	sanctionChanges []sanctionChange // for webhooks
	decisions       []happening      // the same
	written         written

	key, value, scratch []byte
	spare               []*blockBuilder
	spareBytes          int
}

var _ machine.Machine = (*Shard)(nil)

// New creates an empty shard. Load must give it a store before the first entry.
func New(shard uint32) *Shard {
	s := &Shard{id: shard, limits: limits{
		rooms: MaxRooms, lanes: MaxLanes, holds: MaxHolds, keys: MaxKeys,
		sanctions: MaxSanctions, allSanctions: MaxShardSanctions, moderated: MaxModerated, audit: MaxAudit, eventBytes: rpc.MaxEventBytes,
		pauses: MaxPauses, window: MaxWindowBytes, settings: MaxSettings, waiting: MaxWaiting, decided: MaxDecided, reviewBytes: MaxReviewBytes,
	}}
	s.reset()
	return s
}

func (s *Shard) reset() {
	*s = Shard{
		id: s.id, limits: s.limits, table: newTable(0, nil),
		lanes: make(map[uint64]*lane), rooms: make(map[string]*room), nextLeaseEnd: never,
		moderated: make(map[string]*moderation), reacted: make(map[uint64]edgeReactions),
	}
}

// Apply applies one entry and returns its *Effects. The error is ErrNewer or ErrCorrupt, and then nothing was
// applied. Or the store could not be read, and then the shard and the writes must not be used any more.
func (s *Shard) Apply(index uint64, payload []byte, b machine.Batch) (any, error) {
	effects, err := s.ApplyDeferred(index, payload, b)
	if err == nil {
		s.WriteDeferred(b)
	}
	return effects, err
}

// ApplyDeferred is Apply without the writes that WriteDeferred makes.
func (s *Shard) ApplyDeferred(index uint64, payload []byte, b machine.Batch) (any, error) {
	timeMS, dayMS, err := s.decodeEntry(payload)
	if err != nil {
		return nil, fmt.Errorf("shard %d, entry %d: %w", s.id, index, err)
	}
	s.index, s.batch = index, b
	s.time = max(s.time, min(timeMS, maxTime))
	s.day.Update(s.time, dayMS)
	s.effects = &Effects{Time: s.time, Sections: make([]SectionResult, 0, len(s.sections))}
	if s.hasTerm() {
		s.renewAll()
	}
	s.expireLeases()
	s.expireDue()
	s.endPauses()
	s.expireTexts()
	for range sweepRooms {
		if len(s.timers) == 0 || s.timers[0].due > s.time {
			break
		}
		r := s.timers[0]
		s.timers.remove(r)
		s.touch(r)
	}
	for i := range s.sections {
		s.effects.Sections = append(s.effects.Sections, s.apply(&s.sections[i]))
	}
	s.trimEvents()
	effects := s.finish()
	if s.failed != nil {
		return nil, fmt.Errorf("shard %d, entry %d: read history: %w", s.id, index, s.failed)
	}
	return effects, nil
}

// hasTerm reports whether this entry is the first one of a new leader. Then leases that ended during the election are
// renewed, and do not expire.
func (s *Shard) hasTerm() bool {
	for i := range s.sections {
		if s.sections[i].edge == 0 {
			for _, c := range s.sections[i].commands {
				if c.op == opTerm {
					return true
				}
			}
		}
	}
	return false
}

func (s *Shard) apply(sec *section) SectionResult {
	out := SectionResult{Edge: sec.edge, Generation: sec.generation, First: sec.first}
	if sec.bad {
		out.Reset = protocol.BadCommand
		return out
	}
	var l *lane
	fresh := false
	if sec.edge != 0 {
		if l, fresh, out.Reset = s.accept(sec); out.Reset != protocol.OK {
			return out
		}
	}
	results := make([]rpc.Result, len(sec.commands))
	out.Results = make([]*rpc.Result, len(sec.commands))
	for i, c := range sec.commands {
		out.Results[i] = &results[i]
		if l == nil {
			s.leaderCommand(c, &results[i])
		} else {
			s.laneCommand(l, c, &results[i])
			if len(sec.traces) > 0 {
				s.addTrace(sec, i, &results[i])
			}
		}
	}
	if fresh {
		results[0].Seq = 1
	}
	return out
}

// laneCommand applies a command of an edge.
func (s *Shard) laneCommand(l *lane, c command, res *rpc.Result) {
	switch c.op {
	case opPublish:
		s.publish(l, c.body, res)
	case opPresence:
		s.presence(l, c.body, res)
	case opModerate:
		top := rpc.Rank_OWNER
		if s.Level() >= rpc.LevelBackEnd {
			top = rpc.Rank_BACK_END
		}
		s.moderate(c.body, top, 0, res) // the lane was checked when its generation began
	case opReact:
		s.react(l, c.body, res)
	case opLease:
		lease := decodeLease(c.body)
		if lease == nil {
			res.Code = uint32(protocol.BadCommand)
			return
		}
		l.renew(lease)
		s.extend(l)
	case opRelease:
		release := &rpc.Release{}
		if proto.Unmarshal(c.body, release) != nil {
			res.Code = uint32(protocol.BadCommand)
			return
		}
		for _, room := range release.Rooms {
			s.release(l, room)
		}
	default:
		res.Code = uint32(protocol.BadCommand)
	}
}

// leaderCommand applies a command of the shard's leader.
func (s *Shard) leaderCommand(c command, res *rpc.Result) {
	switch c.op {
	case opTerm: // ApplyDeferred has already moved the time and renewed the leases
	case opTick:
		if tick := (&rpc.Tick{}); s.Level() >= rpc.LevelDiskFull && proto.Unmarshal(c.body, tick) == nil && tick.Reclaim {
			s.wake(func(r *room) bool { return r.fingerprint != s.table.match(r.name).fingerprint })
		}
	case opRaiseLevel:
		s.raiseLevel(c.body, res)
	case opModerate:
		s.moderate(c.body, rpc.Rank_OPERATOR, s.cuts.last, res)
	case opWebhooks:
		s.setWebhooks(c.body, res)
	case opEventsDelivered:
		s.eventsDelivered(c.body, res)
	case opReplayEvents:
		s.replayEvents(c.body, res)
	case opEraseName:
		s.eraseName(c.body, res)
	case opCutShard:
		s.cuts.asked = append(s.cuts.asked, askedCut{c.body, res})
	case opPatterns:
		s.setPatterns(c.body, res)
	case opPolicies:
		p := &rpc.Policies{}
		if proto.Unmarshal(c.body, p) != nil || !checkPolicies(p) {
			res.Code = uint32(protocol.BadCommand)
			return
		}
		if p.Version > s.table.version {
			s.table = newTable(p.Version, p.Policies)
			s.put([]byte{keyPolicies}, c.body)
			s.wakeReleased()
		}
	default:
		res.Code = uint32(protocol.BadCommand)
	}
}

// finish trims and sweeps every touched room, and notes its changes.
func (s *Shard) finish() *Effects {
	if len(s.appended) > 0 {
		s.effects.Blocks = make([]Block, 0, len(s.appended))
	}
	for _, r := range s.appended {
		s.closeBlock(r)
	}
	budget, trimmable, erasable := sweepBlocks, s.trimBudget(), eraseBytes
	for _, r := range s.touched {
		r.storesExtent = s.Level() >= rpc.LevelColdHistory
		appended := int(r.entry.bytes) + int(r.entry.count)*trimOverhead
		trimmable = min(trimmable, s.trim(r, trimmable+2*appended))
		cold := r.keys.first
		budget = min(budget, s.sweep(r, budget+2))
		erasable = s.eraseTexts(r, cold, erasable)
		s.keepRoster(r)
		if s.outbox.active() || r.isAway() {
			s.noteEvents(r)
		}
		if until, ok := r.idle(); ok && s.time > until {
			s.drop(r)
		} else {
			s.timers.set(r, r.nextDue(s.time))
			r.releaseAhead(s.time)
			s.deferred.of(r)
			s.update(r)
		}
		r.entry = roomEntry{}
	}
	s.convertRecords()
	if len(s.sanctionChanges) > 0 {
		s.noteNames()
	}
	for i := range s.decisions {
		s.happened(&s.decisions[i], nil)
	}
	s.decideCuts()
	s.decisions, s.written = nil, nil

	effects := s.effects
	clear(s.commands) // their slices refer to the payload
	s.touched, s.appended = shrink.Buffer(s.touched), shrink.Buffer(s.appended)
	s.batch, s.effects, s.pub, s.last = nil, nil, rpc.PublishView{}, nil
	return effects
}

// Due returns when the leader should propose a tick: when the next lease, sanction or pause ends, when a room must be checked,
// or when events for webhooks or texts in review queues are too old.
func (s *Shard) Due() int64 {
	due := s.nextLeaseEnd
	if due < never {
		due++
	}
	due = min(due, s.eventsDue(), s.pauses.due())
	if s.reviews.due != 0 {
		due = min(due, (s.reviews.due/1000+1)*1000) // one tick removes many texts
	}
	if len(s.timers) > 0 {
		due = min(due, s.timers[0].due)
	}
	if len(s.expiries) > 0 {
		due = min(due, s.expiries[0].due)
	}
	if due >= never {
		return 0
	}
	return due
}

// Time returns the shard's time, in Unix milliseconds.
func (s *Shard) Time() int64 { return s.time }

// Day returns the time of day of the last entry, in Unix milliseconds.
func (s *Shard) Day() int64 { return s.day.Of(s.time) }

// Len returns the number of rooms.
func (s *Shard) Len() int { return len(s.rooms) }

// PoliciesVersion returns the version of the policy table in the log, or 0 if there is none yet.
func (s *Shard) PoliciesVersion() uint64 { return s.table.version }

// Info returns the current state of a room, or false if the room does not exist.
func (s *Shard) Info(room string) (Info, bool) {
	r := s.rooms[room]
	if r == nil {
		return Info{}, false
	}
	return s.info(r), true
}

// List returns the rooms after the name after that match accepts (nil: all), sorted by name, at most limit of them.
func (s *Shard) List(after string, limit int, match func(string) bool) []Info {
	var out []Info
	s.order.after(after, func(r *room) bool {
		if len(out) >= limit {
			return false
		}
		if match == nil || match(r.name) {
			out = append(out, s.info(r))
		}
		return true
	})
	return out
}
