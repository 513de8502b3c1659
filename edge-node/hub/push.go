package hub

import (
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/barrage-im/barrage/edge-node/overload"
	"github.com/barrage-im/barrage/protocol/transport"
	"github.com/barrage-im/barrage/protocol/wire"
)

// A pushKind is a current state of a room, of which members need only the latest.
type pushKind uint8

const (
	presencePush pushKind = iota
	statePush
	reactionsPush
	numPushKinds
)

// stale returns the bit of Member.stale that marks a member as still needing a push of this kind.
func (k pushKind) stale() stale { return [...]stale{stalePresence, staleState, staleReactions}[k] }

// A pushState tracks the pushes of one kind. They are sent in rounds that visit each of the room's member groups.
// Only one round runs at a time, and a group gets whichever push is the latest when it is visited. Room.mu guards it.
type pushState struct {
	latest  *push // nil: no round is under way
	version uint32
	carried bool // the latest push is sent together with the batches of flushes, so no round is running
}

// A push is a frame that is not a message.
type push struct {
	kind     pushKind
	version  uint32
	frame    *wire.ServerFrame
	once     [transport.AllFormats]sync.Once
	byFormat [transport.AllFormats][]byte
}

func (p *push) encoded(f transport.Format) []byte {
	p.once[f].Do(func() { p.byFormat[f] = encodeFrame(f, p.frame) })
	return p.byFormat[f]
}

// push sends a frame to every member, unless a newer one replaces it first. Members that are
// joining or busy get the newest state later. Caller holds mu.
func (r *Room) push(frame *wire.ServerFrame, kind pushKind) {
	s := &r.pushes[kind]
	running := s.latest != nil
	s.version++
	s.latest = &push{kind: kind, version: s.version, frame: frame}
	if !running {
		r.startPushRound(s)
	}
}

// A pushRound visits each group of a room once.
type pushRound struct {
	room    *Room
	state   *pushState
	version uint32 // when the round began
	groups  []*memberGroup
	done    atomic.Int32 // groups that are finished
}

// startPushRound queues a round for the latest push. Caller holds mu.
func (r *Room) startPushRound(s *pushState) {
	if len(r.groups) == 0 {
		s.latest = nil
		return
	}

	// In a large room, a round costs as much as a flush: one write per member. So while the room is being flushed anyway,
	// the totals of reactions are added to those writes.
	s.carried = s.latest.kind == reactionsPush && r.flushing && len(r.groups) > 1
	if s.carried {
		return
	}

	round := &pushRound{room: r, state: s, version: s.version, groups: r.groups}
	round.queue(0)
}

// finishCarriedPush starts a round for the groups that flushes have not reached, unless another
// flush follows. Caller holds mu.
func (r *Room) finishCarriedPush() {
	if s := &r.pushes[reactionsPush]; s.carried {
		s.carried = false
		r.startPushRound(s)
	}
}

func (p *pushRound) queue(i int) { p.room.hub.work.put(task{do: func() { p.work(i) }}) }

// work sends the latest push to group i. It queues the next group first, so that other workers can help. The worker
// that finishes the last group ends the round.
func (p *pushRound) work(i int) {
	if i+1 < len(p.groups) {
		p.queue(i + 1)
	}

	group := p.groups[i]
	group.mu.Lock()
	if latest := p.room.duePush(group, p.state); latest != nil {
		latest.send(p.room.hub, group)
	}
	group.mu.Unlock()

	if int(p.done.Add(1)) < len(p.groups) {
		return
	}

	r := p.room
	r.mu.Lock()
	defer r.mu.Unlock()
	if p.state.version == p.version {
		p.state.latest = nil
		return
	}

	// Newer pushes arrived during the round. Only the latest one gets a round of its own.
	r.hub.cfg.Overload.Shed(overload.Chat, overload.Stale, int(p.state.version-p.version-1))
	r.startPushRound(p.state)
}

// duePush returns the latest push if a group has not had it, and marks the members that need it.
// Caller holds group.mu.
func (r *Room) duePush(group *memberGroup, pushes *pushState) *push {
	r.mu.Lock()
	p := pushes.latest
	r.mu.Unlock()

	if p == nil || group.pushed[p.kind] == p.version {
		return nil
	}
	if state := p.frame.GetRoom(); state != nil && state != r.State() { // the newer state is about to be pushed
		return nil
	}

	group.pushed[p.kind] = p.version
	for _, m := range group.members {
		if p.kind != reactionsPush || m.watchesReactions {
			m.stale |= p.kind.stale()
		}
	}
	return p
}

// send writes the push to the members of a group that still need it. Caller holds group.mu.
func (p *push) send(h *Hub, group *memberGroup) {
	clock := h.clock.Load()
	staleBit := p.kind.stale()
	writes := 0
	for _, m := range group.members {
		if m.stale&staleBit == 0 || m.state == joining {
			continue
		}

		err := m.conn.Send(p.encoded(m.format))
		switch {
		case err == nil:
			m.sent.Store(clock)
			m.stale &^= staleBit
			writes++
		case errors.Is(err, transport.ErrBusy):
			h.met.dropped.WithLabelValues("push_busy").Inc()
		}
	}
	h.met.writes.Add(float64(writes))
}

// Each push of presence is a write to every member, and while a crowd arrives the count changes all the time.
const (
	// Presence is pushed at most once per presenceEvery, times the room's multiple of presenceRoom local members.
	presenceEvery = time.Second
	presenceRoom  = 1000

	// A count that has changed by less than minorChangePercent waits presenceEvery for each minorChangeRoom local
	// members, up to minorChangeEvery.
	minorChangePercent = 10
	minorChangeRoom    = 100
	minorChangeEvery   = 10 * time.Second

	// An overloaded edge needs its CPU time for messages and arrivals. There any count waits presenceEvery for each
	// busyCountRoom local members, up to busyCountEvery. In a smaller room, checking the wait on each tick would cost
	// more than the writes that it saves.
	busyCountRoom  = 10
	busyCountEvery = 30 * time.Second
)

// presenceInterval returns the shortest time between the last push of presence and the next one. Caller holds mu.
func (r *Room) presenceInterval() time.Duration {
	interval := presenceEvery * time.Duration(max(1, r.localMembers/presenceRoom))

	// The lists of users are bounded, so a longer wait could lose some of them.
	if len(r.joined)+len(r.gone) > 0 {
		return interval
	}
	if r.hub.cfg.Overload.Busy() {
		return max(interval, min(presenceEvery*time.Duration(r.localMembers/busyCountRoom), busyCountEvery))
	}

	change := max(r.totalMembers, r.pushedMembers) - min(r.totalMembers, r.pushedMembers)
	if 100*change < minorChangePercent*r.pushedMembers {
		return max(interval, min(presenceEvery*time.Duration(r.localMembers/minorChangeRoom), minorChangeEvery))
	}
	return interval
}

// pushPresence pushes a changed member count, or schedules it if the last push was too
// recent. In a room without members the change waits for Hub.admit.
func (r *Room) pushPresence(now time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.presenceChanged || r.localMembers == 0 {
		return
	}

	running := r.pushes[presencePush].latest != nil // replacing that push would lose its list of who joined and left
	if running || now.Sub(r.lastPresence) < r.presenceInterval() {
		r.hub.schedulePresence(r)
		return
	}

	push := &wire.Presence{Room: r.name, Members: r.totalMembers, Joined: r.joined, Left: r.gone}
	r.presenceChanged = false
	r.joined, r.gone = nil, nil
	r.lastPresence = now
	r.pushedMembers = r.totalMembers
	r.push(&wire.ServerFrame{Body: &wire.ServerFrame_Presence{Presence: push}}, presencePush)
}
