// Package hub keeps the tails of the rooms that have members on this edge, and sends
// their messages to the members. A member has only a cursor, not a queue. A message is
// encoded once for each wire format, and one write sends all messages of a flush window.
// Members that fall behind catch up from a backlog that they share; one that is
// too far behind gets a gap. The hub uses connections and core. It does not know
// commands, tokens or limits of users.
package hub

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"maps"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/barrage-im/barrage/edge-node/activity"
	"github.com/barrage-im/barrage/edge-node/overload"
	"github.com/barrage-im/barrage/edge-node/upstream"
	"github.com/barrage-im/barrage/filter/spam"
	"github.com/barrage-im/barrage/protocol/ops/shrink"
	"github.com/barrage-im/barrage/protocol/ops/steady"
	"github.com/barrage-im/barrage/protocol/ops/trace"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// Core lists the methods of upstream that the hub uses.
type Core interface {
	Subscribe(room string, feed upstream.Feed)
	Resubscribe(room string)
	Unsubscribe(room string)
	Enter(room, user, name string, profile []byte)
	Exit(room, user string)
	Crowded(room string, crowded bool)
	ReadHistory(ctx context.Context, req *rpc.HistoryRequest) (*rpc.HistoryPage, error)
	ListMembers(ctx context.Context, req *rpc.MembersRequest) (*rpc.MembersResponse, error)
	ReadSettings(ctx context.Context, req *rpc.RoomRequest) (*rpc.SettingsResponse, error)
	Head(ctx context.Context, room string) (*rpc.HeadResponse, error)
	AgeOf(room string, shardMS int64) time.Duration
	WithCurrentEnd(room string, sanction *rpc.Sanction) *rpc.Sanction
}

// Config bounds the hub.
type Config struct {
	// Trace records the spans of deliveries; nil: no tracing.
	Trace *trace.Tracer
	// Overload reports memory pressure and counts skipped work. It may be nil.
	Overload *overload.Manager
	// Meter counts the age of delivered chat. It may be nil.
	Meter *activity.Meter

	TailBytes      int           `yaml:"tail_bytes" help:"maximum bytes in a room's tail, its recent messages in memory"`
	TailMessages   int           `yaml:"tail_messages" help:"maximum messages in a room's tail"`
	TotalTailBytes int64         `yaml:"total_tail_bytes" scope:"machine" help:"total bytes in all tails; above this, every new block shortens its room's tail"`
	Behind         int           `yaml:"behind" help:"a member that falls more than this many messages behind gets a gap"`
	Linger         time.Duration `yaml:"linger" help:"how long an empty room keeps its tail"`
	JoinTimeout    time.Duration `yaml:"join_timeout" help:"how long a join waits for core"`
	Readers        int           `yaml:"readers" scope:"machine" help:"history pages that are read concurrently for members that have fallen behind; up to 32 times as many if core is far away"`
	Workers        int           `yaml:"workers" scope:"machine" help:"goroutines that write to connections; 0: one for each CPU"`
}

// minTailBytes is the size that a tail may keep when all tails together exceed
// TotalTailBytes.
const minTailBytes = 16 << 10

// Default returns the default configuration.
func Default() Config { return Config{}.withDefaults() }

func (c Config) withDefaults() Config {
	c.TailBytes = cmp.Or(c.TailBytes, 1<<20)
	c.TailMessages = cmp.Or(c.TailMessages, 2000)
	c.TotalTailBytes = cmp.Or(c.TotalTailBytes, 512<<20)
	c.Behind = cmp.Or(c.Behind, 10_000)
	c.Linger = cmp.Or(c.Linger, 30*time.Second)
	c.JoinTimeout = cmp.Or(c.JoinTimeout, 5*time.Second)
	c.Readers = cmp.Or(c.Readers, 16)
	return c
}

// A Hub has the rooms of one edge.
type Hub struct {
	cfg         Config
	core        Core
	log         *slog.Logger
	spamChecker func() *spam.Checker // made when the first spam rule needs it
	met         *metrics

	clock       atomic.Int64 // steady.Nano, up to a tick old, which is precise enough for heartbeats but not for latencies
	cachedBytes atomic.Int64 // bytes of all tails and backlogs

	deliveryAge recentMax    // the longest recent wait of a message on this edge
	work        *queue[task] // tasks for the workers
	reads       *queue[job]  // reads from core that have not started yet
	window      readWindow   // limits how many of those reads run at once

	policies  atomic.Pointer[PolicyTable]          // nil: rooms use the policies from their feeds
	sanctions atomic.Pointer[rpc.PatternSanctions] // for all rooms of a pattern; nil: none

	mu        sync.Mutex // guards the fields below, and Room.refs and Room.emptySince
	rooms     map[string]*Room
	roomsPeak shrink.Peak // the largest size of the map, which decides when to shrink it

	pendingMu       sync.Mutex         // guards the fields below
	pendingPresence map[*Room]struct{} // rooms with a change of presence that has not been pushed yet
	pendingRetries  []*Member          // members whose history read has to be retried

	failing atomic.Bool // the last read from core failed

	cancel context.CancelFunc
	done   sync.WaitGroup
}

// New starts the hub's workers; Close ends them.
func New(cfg Config, core Core, log *slog.Logger, reg prometheus.Registerer) (*Hub, error) {
	cfg = cfg.withDefaults()
	cfg.Workers = cmp.Or(cfg.Workers, runtime.GOMAXPROCS(0))

	ctx, cancel := context.WithCancel(context.Background())
	h := &Hub{
		cfg:             cfg,
		core:            core,
		log:             log,
		cancel:          cancel,
		window:          readWindow{near: cfg.Readers, freed: make(chan struct{}, 1)},
		rooms:           make(map[string]*Room),
		pendingPresence: make(map[*Room]struct{}),
		spamChecker:     sync.OnceValue(spam.NewChecker),
	}
	h.work = newQueue[task](&h.clock)
	h.reads = newQueue[job](&h.clock)

	met, err := newMetrics(reg, h)
	if err != nil {
		cancel()
		return nil, fmt.Errorf("register hub metrics: %w", err)
	}
	h.met = met

	h.clock.Store(steady.Nano(time.Now()))
	for range cfg.Workers {
		h.done.Go(h.runWorker)
	}
	h.done.Go(func() { h.runReads(ctx) })
	h.done.Go(func() { h.runTimers(ctx) })
	return h, nil
}

// A worker that has been busy for yieldAfter yields the CPU every yieldEvery, so that the link to
// core and admitted work can run.
const (
	yieldAfter = 50 * time.Millisecond
	yieldEvery = 5 * time.Millisecond
)

func (h *Hub) runWorker() {
	var lastTaskEnded, yieldAt time.Time
	h.work.run(func(t task) {
		switch now := time.Now(); {
		case now.Sub(lastTaskEnded) > yieldEvery/10: // the worker was idle
			yieldAt = now.Add(yieldAfter)
		case now.After(yieldAt):
			h.cfg.Overload.Yield()
			yieldAt = time.Now().Add(yieldEvery)
		}

		t.run()
		h.cfg.Overload.YieldToWrites()
		lastTaskEnded = time.Now()
	})
}

// Close stops writing, and waits for the hub's goroutines. Members receive nothing after
// that.
func (h *Hub) Close() {
	h.cancel()
	h.work.close()
	h.reads.close()
	h.done.Wait()

	h.mu.Lock()
	defer h.mu.Unlock()
	for _, r := range h.rooms {
		r.close()
	}
}

// Room returns a room that has members here, or nil.
func (h *Hub) Room(name string) *Room {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.rooms[name]
}

func (h *Hub) allRooms() []*Room {
	h.mu.Lock()
	defer h.mu.Unlock()
	return slices.Collect(maps.Values(h.rooms))
}

func (h *Hub) now() time.Time { return time.Now() }

// A task is one of: a room to flush, a flush to help with, joins to respond to, a member that
// catches up, or a function for rarer work.
type task struct {
	room   *Room
	flush  *flush
	group  int // index of the member group that flush handles next
	joins  []*pendingJoin
	member *Member
	do     func()
}

// joinsPerTask is how many joins a worker completes before other rooms are served. A reply with
// recent messages costs as much as several writes.
const joinsPerTask = 16

// rightsPerTask is how many members' rights a worker checks before other rooms are served. Each may cost two
// writes.
const rightsPerTask = 128

func (t task) run() {
	switch {
	case t.flush != nil:
		t.flush.work(t.group)
	case t.joins != nil:
		// Answer only the first few joins. The rest go back into the queue first, so that other workers can help.
		h := t.joins[0].member.room.hub
		n := min(len(t.joins), joinsPerTask)
		h.continueJoins(t.joins[n:])
		for _, j := range t.joins[:n] {
			h.attempt(j)
		}
	case t.member != nil:
		t.member.catchUp()
	case t.do != nil:
		t.do()
	default:
		t.room.flush()
	}
}

// Intervals of runTimers.
const (
	clockEvery = 100 * time.Millisecond
	retryEvery = 500 * time.Millisecond
	sweepEvery = time.Second
)

// runTimers updates the clock, and does the work that depends only on time.
func (h *Hub) runTimers(ctx context.Context) {
	tick := time.NewTicker(clockEvery)
	defer tick.Stop()

	var retried, swept time.Time
	for {
		select {
		case <-ctx.Done():
			return
		case now := <-tick.C:
			h.clock.Store(steady.Nano(now))
			h.pushPendingPresence(now)
			if now.Sub(retried) >= retryEvery {
				retried = now
				h.queueRetries()
				h.deliveryAge.rotate()
			}
			if now.Sub(swept) >= sweepEvery {
				swept = now
				h.sweep(now)
			}
		}
	}
}

// schedulePresence schedules a push of the room's presence.
func (h *Hub) schedulePresence(r *Room) {
	h.pendingMu.Lock()
	h.pendingPresence[r] = struct{}{}
	h.pendingMu.Unlock()
}

func (h *Hub) pushPendingPresence(now time.Time) {
	h.pendingMu.Lock()
	rooms := h.pendingPresence
	h.pendingPresence = make(map[*Room]struct{})
	h.pendingMu.Unlock()

	for r := range rooms {
		r.pushPresence(now)
	}
}

// sweep removes rooms that have been empty for Config.Linger, and ends the waits for core that have lasted for
// Config.JoinTimeout.
func (h *Hub) sweep(now time.Time) {
	var overdue []*pendingJoin
	h.mu.Lock()
	for name, r := range h.rooms {
		if r.refs == 0 && now.Sub(r.emptySince) >= h.cfg.Linger {
			shrink.Delete(&h.rooms, &h.roomsPeak, name)
			r.close()
			h.core.Unsubscribe(name)
			continue
		}

		r.mu.Lock()
		r.reclaim(now)
		overdue = append(overdue, r.waiting.takeOverdue(now.Add(-h.cfg.JoinTimeout), h.failing.Load())...)
		r.mu.Unlock()
	}
	h.mu.Unlock()

	h.continueJoins(overdue)
}

// close ends a room without members. Caller holds hub.mu.
func (r *Room) close() {
	r.mu.Lock()
	defer r.mu.Unlock()

	r.closed = true
	r.hub.cachedBytes.Add(-int64(r.tail.bytes))
	r.tail.reset(0)
	r.dropBacklog()

	if r.reactions.timer != nil {
		r.reactions.timer.Stop()
	}
	if r.sampling != nil && r.sampling.timer != nil {
		r.sampling.timer.Stop()
	}
	if r.timer != nil {
		r.timer.Stop()
	}
}
