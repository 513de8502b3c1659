package task

import (
	"context"
	"log/slog"
	"maps"
	"sync"
	"time"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

const (
	// readWindow is how long one audit record stands for all equal reads, so that paging and polling add no more.
	readWindow = 10 * time.Minute
	// readWait bounds how long a read waits for its record. Staff must be able to read while control has no quorum.
	readWait = time.Second
	// readAttempt bounds one attempt to store a record.
	readAttempt = 10 * time.Second
	// maxReads bounds both the reads that wait for a quorum and those that are remembered for readWindow.
	maxReads = 10_000
)

// A Read says that a staff member has read users' content. Person names the staff member. Actor also names the process
// through which they have called.
type Read struct{ Actor, Person, Action, Room string }

// Reads writes staff's reads to control's audit log.
type Reads struct {
	change    func(context.Context, *rpc.ControlCommand) *rpc.ControlResult
	wallClock func() time.Time
	log       *slog.Logger
	waiting   chan waitingRead

	mu     sync.Mutex
	recent map[Read]time.Time // when it was last queued
}

type waitingRead struct {
	Read
	timeMS int64
	stored chan struct{}
}

// NewReads returns a Reads that proposes records with change. wallClock returns the wall-clock time.
func NewReads(change func(context.Context, *rpc.ControlCommand) *rpc.ControlResult, wallClock func() time.Time, log *slog.Logger) *Reads {
	return &Reads{change: change, wallClock: wallClock, log: log, waiting: make(chan waitingRead, maxReads), recent: map[Read]time.Time{}}
}

// Record adds a read to the audit log, and waits briefly until it is stored. If that takes too long, it writes the read to
// this node's own log and returns.
func (r *Reads) Record(ctx context.Context, read Read) {
	stored := r.enqueue(read)
	if stored == nil {
		return
	}

	wait := readWait
	if deadline, ok := ctx.Deadline(); ok {
		wait = min(wait, time.Until(deadline)/2)
	}
	select {
	case <-stored:
	case <-time.After(wait):
		r.warn(read, "control has not responded yet; retrying")
	}
}

// enqueue queues a read for the audit log, and returns a channel that is closed when control has stored or refused it.
// It returns nil if an equal read was queued recently, or if the queue is full.
func (r *Reads) enqueue(read Read) (stored <-chan struct{}) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if time.Since(r.recent[read]) < readWindow {
		return nil
	}

	if len(r.recent) >= maxReads {
		maps.DeleteFunc(r.recent, func(_ Read, at time.Time) bool { return time.Since(at) >= readWindow })
		if len(r.recent) >= maxReads {
			clear(r.recent) // some reads are then recorded twice
		}
	}

	w := waitingRead{read, r.wallClock().UnixMilli(), make(chan struct{})}
	select {
	case r.waiting <- w:
		r.recent[read] = time.Now()
		return w.stored
	default:
		r.warn(read, "too many records wait for control")
		return nil
	}
}

// Run stores the records in order, until ctx ends.
func (r *Reads) Run(ctx context.Context) {
	for {
		select {
		case w := <-r.waiting:
			r.store(ctx, w)
		case <-ctx.Done():
			return
		}
	}
}

func (r *Reads) store(ctx context.Context, w waitingRead) {
	read := &rpc.StaffRead{Person: w.Person, Action: w.Action, Room: w.Room, TimeMs: w.timeMS}
	for ctx.Err() == nil {
		attempt, cancel := context.WithTimeout(ctx, readAttempt)
		res := r.change(attempt, &rpc.ControlCommand{Actor: w.Actor, Op: &rpc.ControlCommand_StaffRead{StaffRead: read}})
		cancel()
		if code := protocol.Code(res.GetCode()); code != protocol.Unavailable && code != protocol.DiskFull {
			if code != protocol.OK {
				r.warn(w.Read, res.GetMessage())
			}
			close(w.stored)
			return
		}

		select {
		case <-time.After(readWait):
		case <-ctx.Done():
		}
	}
}

func (r *Reads) warn(read Read, reason string) {
	r.log.Warn("a staff read is not in the audit log", "actor", read.Actor, "action", read.Action, "room", read.Room, "reason", reason)
}
