package room

import (
	"fmt"

	"github.com/barrage-im/barrage/core/machine"
	"github.com/barrage-im/barrage/core/room/audit"
	"github.com/barrage-im/barrage/core/room/lanes"
	"github.com/barrage-im/barrage/core/room/msglog"
	"github.com/barrage-im/barrage/core/room/outbox"
	"github.com/barrage-im/barrage/core/room/policy"
	"github.com/barrage-im/barrage/core/room/reactions"
	"github.com/barrage-im/barrage/core/room/receipt"
	"github.com/barrage-im/barrage/core/room/review"
	"github.com/barrage-im/barrage/core/room/sanction"
	"github.com/barrage-im/barrage/core/room/settings"
	"github.com/barrage-im/barrage/core/room/slowmode"
	"github.com/barrage-im/barrage/core/room/track"
	"github.com/barrage-im/barrage/core/room/txn"
)

// Shard is the state of one shard, a machine.Machine. Apply, ApplyDeferred, DeferredBytes and Load run alone. Readers
// may overlap each other and one WriteDeferred.
type Shard struct {
	tx      *txn.Tx
	decoder decoder

	// Components.
	rooms     *registry
	policies  *policy.Table
	lanes     *lanes.Table
	logs      *msglog.Set
	outbox    *outbox.Outbox
	sanctions *sanction.Table
	cooldowns *slowmode.Table
	settings  *settings.Store
	reviews   *review.Queues
	receipts  *receipt.Table
	audit     *audit.Log
	reactions *reactions.Counter

	// Handlers of the commands that need several components.
	publisher  *publisher
	membership *membership
	moderator  *moderator
	splitter   *splitter

	afterReset func() // lets tests lower the limits of components
}

var _ interface {
	machine.Machine
	machine.Deferring
	machine.Splitting
	machine.Verifying
} = (*Shard)(nil)

// New creates an empty shard. Load must give it a store before the first entry.
func New(shard uint32) *Shard {
	s := &Shard{afterReset: func() {}}
	s.reset(shard, nil)
	return s
}

// reset replaces all components with empty ones.
func (s *Shard) reset(shard uint32, store machine.Reader) {
	tx := &txn.Tx{Shard: shard, Store: store, Level: 1}
	s.tx = tx
	s.policies = policy.New(tx)
	s.lanes = lanes.New(tx)
	s.logs = msglog.NewSet(tx, track.EntryOf)
	s.audit = audit.New(tx)
	s.outbox = outbox.New(tx, s.audit)
	s.cooldowns = slowmode.New(tx)
	s.receipts = receipt.New(tx)
	s.reactions = reactions.New(tx, lanes.MaxLanes)

	notify := &notifier{outbox: s.outbox}
	s.sanctions = sanction.New(tx, notify)
	s.settings = settings.New(tx, notify)
	s.reviews = review.New(tx, s.policies, notify)
	byName := nameState{sanctions: s.sanctions, settings: s.settings, reviews: s.reviews}
	s.rooms = &registry{
		tx:        tx,
		nameState: byName,
		policies:  s.policies,
		logs:      s.logs,
		outbox:    s.outbox,
		reactions: s.reactions,
		limit:     MaxRooms,
		byName:    make(map[string]*room),
	}
	notify.rooms = s.rooms

	s.publisher = &publisher{
		tx:        tx,
		rooms:     s.rooms,
		policies:  s.policies,
		lanes:     s.lanes,
		logs:      s.logs,
		tracks:    track.NewIndex(tx),
		sanctions: s.sanctions,
		cooldowns: s.cooldowns,
		settings:  s.settings,
		receipts:  s.receipts,
		reviews:   s.reviews,
	}
	s.membership = &membership{tx: tx, rooms: s.rooms, outbox: s.outbox, reactions: s.reactions}
	s.moderator = newModerator(moderation{tx: tx, nameState: byName, rooms: s.rooms, audit: s.audit}, s.publisher, s.outbox)
	s.splitter = &splitter{tx: tx, lanes: s.lanes, owners: []roomOwner{s.rooms, s.sanctions, s.cooldowns, s.outbox, s.settings, s.reviews, s.receipts}}
	s.afterReset()
}

// Apply applies one entry and returns its *Effects. If the entry cannot be decoded, the error is ErrNewer or ErrCorrupt,
// and nothing was applied. If the store cannot be read, the entry may be partly applied: discard the shard and the
// batch.
func (s *Shard) Apply(index uint64, payload []byte, b machine.Batch) (any, error) {
	effects, err := s.ApplyDeferred(index, payload, b)
	if err == nil {
		s.WriteDeferred(b)
	}
	return effects, err
}

// ApplyDeferred is Apply without the writes that WriteDeferred makes.
func (s *Shard) ApplyDeferred(index uint64, payload []byte, b machine.Batch) (any, error) {
	tx := s.tx
	timeMS, wallMS, err := s.decoder.decodeEntry(payload)
	if err != nil {
		return nil, fmt.Errorf("shard %d, entry %d: %w", tx.Shard, index, err)
	}

	tx.Index = index
	tx.Batch = b
	tx.Time = max(tx.Time, min(timeMS, txn.MaxTime))
	tx.Clock.Update(tx.Time, wallMS)

	s.expire()
	effects := &Effects{Time: tx.Time, EdgeBatches: make([]EdgeBatchResult, len(s.decoder.batches))}
	for i := range s.decoder.batches {
		effects.EdgeBatches[i] = s.applyEdgeBatch(&s.decoder.batches[i], effects)
	}
	s.endEntry(effects)

	if err := tx.Err(); err != nil {
		return nil, fmt.Errorf("shard %d, entry %d: read history: %w", tx.Shard, index, err)
	}
	return effects, nil
}

// expire does what is due at the entry's time. Do not reorder its steps: the order affects the stored bytes, which must
// be the same on all replicas.
func (s *Shard) expire() {
	if s.decoder.hasTerm() {
		// This is a new leader's first entry. No edge could renew its lease during the election.
		s.lanes.RenewAll()
	}
	s.lanes.Expire(s.membership.leaseExpired)
	s.sanctions.ExpireDue()
	s.cooldowns.Expire()
	s.reviews.Expire()
	s.receipts.Start(s.Len() > 0)
	s.receipts.Expire()
	s.rooms.touchDue()
}

// endEntry collects the effects from the components.
func (s *Shard) endEntry(e *Effects) {
	s.outbox.Trim(func(name string) { s.rooms.touch(s.rooms.get(name)) })
	e.Blocks = s.logs.CloseBlocks()
	s.rooms.endEntry(e)
	s.logs.EndEntry()

	events := s.outbox.EndEntry()
	e.QueuesWithEvents = events.Queues
	e.EventsExpired = events.Expired
	e.EventsOverflowed = events.Overflowed
	e.QueuesWithErasure = events.Erased
	e.Split = s.splitter.endEntry()

	s.publisher.endEntry()
	clear(s.decoder.commands) // their slices refer to the payload
	s.tx.End()
}

// Due returns when the leader should propose a tick, because a component has something to expire; 0: never.
func (s *Shard) Due() int64 {
	due := min(s.lanes.Due(), s.outbox.Due(), s.cooldowns.Due(), s.reviews.Due(), s.receipts.Due(), s.rooms.due(), s.sanctions.Due())
	if due >= txn.Never {
		return 0
	}
	return due
}

// DeferredBytes returns roughly how much WriteDeferred would write.
func (s *Shard) DeferredBytes() int { return s.logs.DeferredBytes() + s.lanes.DeferredBytes() }

// Urgent reports whether all writes must be in the store before the next entry.
func (s *Shard) Urgent() bool { return s.tx.Urgent }

// WriteDeferred writes what ApplyDeferred has left out: blocks, the records of rooms and lanes, and the clock.
func (s *Shard) WriteDeferred(b machine.Batch) {
	if s.tx.Index == 0 {
		return // no entry was applied since Load
	}
	s.logs.WriteDeferred(b)
	s.lanes.WriteDeferred(b)
	storeClock(s.tx, b)
	s.tx.Urgent = false
}
