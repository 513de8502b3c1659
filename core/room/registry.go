package room

import (
	"slices"

	"github.com/barrage-im/barrage/core/room/container"
	"github.com/barrage-im/barrage/core/room/msglog"
	"github.com/barrage-im/barrage/core/room/outbox"
	"github.com/barrage-im/barrage/core/room/policy"
	"github.com/barrage-im/barrage/core/room/presence"
	"github.com/barrage-im/barrage/core/room/reactions"
	"github.com/barrage-im/barrage/core/room/review"
	"github.com/barrage-im/barrage/core/room/sanction"
	"github.com/barrage-im/barrage/core/room/settings"
	"github.com/barrage-im/barrage/core/room/txn"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/cluster/experience"
	"github.com/barrage-im/barrage/protocol/ops/shrink"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// MaxRooms bounds the rooms of a shard. As idle rooms, they need less than 1 GB of memory. A further one is refused
// (overloaded).
const MaxRooms = 1 << 20

// maxDueRooms bounds the rooms that one entry touches because they are due. That takes a few hundred microseconds.
const maxDueRooms = 64

// nameState has the components whose state belongs to a room's name, and outlasts the room.
type nameState struct {
	sanctions *sanction.Table
	settings  *settings.Store
	reviews   *review.Queues
}

// A registry owns the rooms of a shard, from their creation until they are idle.
type registry struct {
	nameState
	tx        *txn.Tx
	policies  *policy.Table
	logs      *msglog.Set
	outbox    *outbox.Outbox
	reactions *reactions.Counter

	limit    int          // MaxRooms, except in tests
	shortage rpc.Shortage // of the current edge batch
	byName   map[string]*room
	peak     shrink.Peak // of byName
	order    names
	timers   container.Heap[*room]
	touched  []*room // by the current entry, in the order of the first touch
}

// get returns a room, or nil.
func (g *registry) get(name string) *room { return g.byName[name] }

// HasRoom reports whether the name of any room matches.
func (g *registry) HasRoom(match func(string) bool) bool {
	for name := range g.byName {
		if match(name) {
			return true
		}
	}
	return false
}

// all iterates over the rooms by name.
func (g *registry) all(yield func(*room) bool) { g.order.after("", yield) }

func (g *registry) allLogs(yield func(*msglog.Log) bool) {
	g.all(func(r *room) bool { return yield(&r.log) })
}

// hasSpace reports whether n more rooms may be created.
func (g *registry) hasSpace(n int) bool { return len(g.byName)+n <= g.limit }

// mayCreate reports whether the current command may create a room.
func (g *registry) mayCreate(name string) bool {
	return g.hasSpace(1) && !g.lacksMemory(rpc.Shortage_SHORTAGE_ROOMS, name)
}

// lacksMemory reports whether the current edge batch's shortage is at least the given one, and applies to a room. It
// does not stop moderation feeds, nor canaries: each rollout has a new room for them, and it may be the rollout that
// brings more memory.
func (g *registry) lacksMemory(shortage rpc.Shortage, name string) bool {
	return g.shortage >= shortage && !protocol.IsFeed(name) && !experience.IsCanaryRoom(name)
}

// create adds a room. The caller must touch it.
func (g *registry) create(name string) *room {
	r := &room{moderation: g.sanctions.State(name), reviewed: g.reviews.Exists(name)}
	r.digest, r.configured = g.settings.Digest(name)
	g.logs.Create(&r.log, name)
	r.resolvePolicy(g.policies)
	r.log.Rate = policy.NewBucket(r.policy.Policy, g.tx.Time)
	g.insert(r)
	return r
}

// addLoaded adds a room that has neither a policy nor a timer yet.
func (g *registry) addLoaded(r *room) {
	if r.log.PolicyVersion == g.policies.Version() {
		r.policy = g.policies.Match(r.log.Name())
	}
	g.insert(r)
	g.timers.Set(r)
}

func (g *registry) insert(r *room) {
	g.byName[r.log.Name()] = r
	g.order.insert(r)
}

// touch adds a room to those that endEntry will process, and brings its policy up to date. It must be called before the
// current entry changes the room.
func (g *registry) touch(r *room) {
	if !r.touched {
		r.touched = true
		g.touched = append(g.touched, r)
	}
	if r.resolvePolicy(g.policies) {
		r.changed.policy = true
	}
	r.log.ApplyPolicy(r.policy.Policy)
}

// touchDue touches rooms whose timers have fired.
func (g *registry) touchDue() {
	for n := 0; n < maxDueRooms && g.due() <= g.tx.Time; n++ {
		r := g.timers.First()
		g.timers.Remove(r)
		g.touch(r)
	}
}

// due returns when touchDue has work.
func (g *registry) due() int64 {
	if g.timers.Len() == 0 {
		return txn.Never
	}
	return g.timers.First().log.Due
}

func (g *registry) schedule(r *room, due int64) {
	if !r.InHeap() || r.log.Due != due {
		r.log.Due = due
		g.timers.Set(r)
	}
}

// wakeReleased wakes the rooms that were kept forever, if the new policies turn their retention on again. No timer would
// fire for them otherwise.
func (g *registry) wakeReleased() {
	if g.policies.RestoresRetention() {
		g.wake(func(l *msglog.Log) bool { return l.Kept() && g.policies.Match(l.Name()).Keep == rpc.KeepRetention })
	}
}

// wakeFeeds makes the moderation feeds due, so that they follow the retention of their rooms.
func (g *registry) wakeFeeds() {
	if g.tx.Level >= rpc.LevelModeration {
		g.wake(func(l *msglog.Log) bool { return protocol.IsFeed(l.Name()) })
	}
}

// wakeOverRetention makes the rooms due whose timers were set for a higher retention than they have now. It looks only
// at those that match one of the patterns, because comparing all rooms with all policies can stop the log for seconds.
func (g *registry) wakeOverRetention(patterns []string) {
	if g.tx.Level < rpc.LevelIdleRetention || len(patterns) == 0 {
		return
	}

	// endEntry sets the timers of the touched rooms anew, and must do so by the new policies.
	for _, r := range g.touched {
		g.touch(r)
	}

	g.wake(func(l *msglog.Log) bool {
		affected := slices.ContainsFunc(patterns, func(pattern string) bool { return protocol.MatchPattern(pattern, l.Name()) })
		return affected && l.TrimsBeforeDue(g.policies.Match(l.Name()).Policy)
	})
}

// wakeOutdated makes the rooms due whose policy has changed since they were last touched.
func (g *registry) wakeOutdated() {
	g.wake(func(l *msglog.Log) bool { return l.PolicyFingerprint != g.policies.Match(l.Name()).Fingerprint })
}

// wake sets the timers of the matching rooms to now, so that the next entries touch them.
func (g *registry) wake(match func(*msglog.Log) bool) {
	for r := range g.all {
		if match(&r.log) {
			g.schedule(r, g.tx.Time)
			r.log.Save()
		}
	}
}

// endEntry maintains the touched rooms, drops the idle ones, and reports the changes.
func (g *registry) endEntry(e *Effects) {
	now := g.tx.Time
	budget := g.logs.NewBudget()
	for _, r := range g.touched {
		retention := g.policies.WithRetention(r.log.Name(), r.policy.Policy)
		firstBefore := r.log.First()
		r.log.Maintain(retention, &budget)

		// Readers learn where the history begins from the new block, or else from an update.
		block := r.log.ClosedBlock(e.Blocks)
		if block != nil {
			block.RetainedFrom = r.log.RetainedFrom()
		} else {
			r.changed.trimmed = r.log.First() != firstBefore
		}

		rosterChanges := r.roster.EndEntry(presence.Scope{Tx: g.tx, Path: r.log.Path()}, int(r.policy.RosterLimit))
		r.log.CountsOnly = r.roster.CountsOnly()

		if g.outbox.Active() || r.events.Pending() {
			g.outbox.AddRoom(&r.events, outbox.Change{
				Log:       &r.log,
				Block:     block,
				Members:   r.roster.Members(),
				Roster:    rosterChanges,
				Moderated: r.changed.moderation != nil,
				Due:       now >= r.log.Due,
			})
		}

		if now > r.idleUntil() {
			g.drop(r)
			e.DroppedRooms = append(e.DroppedRooms, DroppedRoom{Room: r.log.Name(), Epoch: r.log.Epoch()})
			continue
		}

		g.schedule(r, r.nextDue(now, retention))
		r.log.EndEntry()

		rosterChanged := rosterChanges != nil && rosterChanges.Visible
		if r.changed != (roomChanges{}) || rosterChanged {
			e.Updates = append(e.Updates, r.update(rosterChanges))
		}
		r.touched = false
		r.changed = roomChanges{}
	}
	g.touched = shrink.Buffer(g.touched)
}

func (g *registry) drop(r *room) {
	shrink.Delete(&g.byName, &g.peak, r.log.Name())
	g.order.remove(r)
	g.timers.Remove(r)
	if r.reactions != nil {
		g.reactions.Delete(r.log.Name())
	}
	r.authors.Clear(g.tx, r.log.Name())
	r.log.Drop()
}
