package overload

import (
	"io"
	"runtime"
	"sync"
	"sync/atomic"
	"time"
)

// roundTime is how much work one round admits for each CPU. It bounds how long the link to core,
// or a moderator, waits behind work that was admitted before.
const roundTime = 2 * time.Millisecond

// A scheduler keeps the backlog of work in its own queues, instead of in Go's run queue, which
// has no priorities. It admits work in rounds. The next round starts when all work of the last one
// has started, and the runtime has polled the network. The runtime does that as soon as a CPU is
// idle, so the scheduler needs no estimate of the capacity, and wrong costs waste no CPU time.
type scheduler struct {
	// A byte in this pipe starts a round. Unlike a channel, it wakes run through the network poller.
	reader io.ReadCloser
	writer io.WriteCloser
	done   sync.WaitGroup

	budget atomic.Int64 // what is left of this round, in nanoseconds; <= 0 while work waits

	mu        sync.Mutex // guards the fields below
	queues    queues
	starting  int  // admitted waiters that have not run yet
	requested bool // the pipe has a byte
	closed    bool
}

func startScheduler() (*scheduler, error) {
	reader, writer, err := newWakeup()
	if err != nil {
		return nil, err
	}
	s := &scheduler{reader: reader, writer: writer}
	s.done.Go(s.run)
	return s, nil
}

func (s *scheduler) close() {
	_ = s.writer.Close()
	s.done.Wait()
	_ = s.reader.Close()
}

// take admits work at once if the round has some time left.
func (s *scheduler) take(cost time.Duration) bool {
	remaining := s.budget.Add(-int64(cost))
	before := remaining + int64(cost)
	return before > 0
}

// wait queues work, and reports whether it was admitted before cancel was closed.
func (s *scheduler) wait(cancel <-chan struct{}, t slot) (admitted bool) {
	w := &waiter{slot: t, since: time.Now(), admitted: make(chan struct{})}
	s.mu.Lock()
	if s.closed {
		s.mu.Unlock()
		return true
	}
	s.queues.push(w)
	s.unlockAndRequestRound()

	select {
	case <-w.admitted:
		admitted = true
	case <-cancel:
	}

	s.mu.Lock()
	stillQueued := s.queues.remove(w)
	if !stillQueued { // a round has admitted it, and now it has started
		s.starting--
	}
	s.unlockAndRequestRound()
	return admitted
}

// unlockAndRequestRound releases mu, and requests the next round if one is due.
func (s *scheduler) unlockAndRequestRound() {
	due := !s.requested && s.starting == 0 && s.queues.next() != nil
	s.requested = s.requested || due
	s.mu.Unlock()
	if due {
		_, _ = s.writer.Write([]byte{0}) // fails only after close, which admits everything
	}
}

func (s *scheduler) run() {
	var request [1]byte
	for closed := false; !closed; {
		_, err := s.reader.Read(request[:])
		closed = err != nil
		s.round(closed)
	}
}

// round admits the work of one round. The last round admits everything.
func (s *scheduler) round(last bool) {
	left := roundTime * time.Duration(runtime.GOMAXPROCS(0))
	s.mu.Lock()
	defer s.mu.Unlock()

	s.requested = false
	s.closed = last
	for left > 0 || last {
		w := s.queues.pop()
		if w == nil {
			break
		}
		left -= w.cost
		s.starting++
		close(w.admitted)
	}
	s.budget.Store(int64(left))
}

func (s *scheduler) delay(queue queueID) time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	if w := s.queues.front(queue); w != nil {
		return time.Since(w.since)
	}
	return 0
}
