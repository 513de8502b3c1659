// Package backend calls services of an application's back end that decide something while
// a client waits: within a deadline, a limited number at a time, and not at all while the
// service does not respond. What is asked, and what happens without an answer, is up to
// the callers.
package backend

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

const (
	// MaxDeadline limits how long a client may have to wait for a service.
	MaxDeadline = 5 * time.Second
	// MaxInFlight limits the calls at the same time; each keeps its request in memory.
	MaxInFlight = 4096
	// MaxAnswer limits the answers of services, in bytes on the wire.
	MaxAnswer = 128 << 10
	// minWait is the shortest time after which a client should ask again.
	minWait = 100 * time.Millisecond
)

// ErrInvalid marks an answer that the edge does not understand.
var ErrInvalid = errors.New("invalid answer")

// An Observer is notified of the outcomes of calls. Any goroutine may call its methods.
type Observer interface {
	// Failed reports a request without a valid answer, by reason: timeout, error, garbage,
	// in_flight or open. The last two were not sent, and have no error.
	Failed(reason string, err error)
	// Paused reports that calls have stopped, because the service does not respond.
	Paused(err error)
	Resumed()
}

// Limits of the calls to one service.
type Limits struct {
	Deadline time.Duration
	InFlight int
}

// Validate returns an error for each bad limit. name is that of the service's settings.
func (l Limits) Validate(name string) (errs []error) {
	if l.Deadline < time.Millisecond || l.Deadline > MaxDeadline {
		errs = append(errs, fmt.Errorf("%sdeadline %s: use 1ms to %s", name, l.Deadline, MaxDeadline))
	}
	if l.InFlight < 1 || l.InFlight > MaxInFlight {
		errs = append(errs, fmt.Errorf("%sin_flight %d: use 1 to %d", name, l.InFlight, MaxInFlight))
	}
	return errs
}

// Calls limits the calls to one service. Any goroutine may call its methods.
type Calls struct {
	// Set by NewCalls, never changed.
	limits   Limits
	observer Observer

	places chan struct{} // holds one element for each running call
	done   sync.WaitGroup

	mu      sync.Mutex // guards the field below
	breaker breaker
}

// NewCalls returns the calls to one service.
func NewCalls(limits Limits, observer Observer) *Calls {
	return &Calls{limits: limits, observer: observer, places: make(chan struct{}, limits.InFlight)}
}

// Go runs call in another goroutine, with the deadline. It returns false if the service
// cannot be asked now; then is not called in that case. Otherwise then is called once,
// with whether there was an answer. It is called even if ctx has ended.
func (c *Calls) Go(ctx context.Context, call func(context.Context) error, then func(answered bool)) bool {
	select {
	case c.places <- struct{}{}:
	default:
		c.observer.Failed("in_flight", nil)
		return false
	}
	c.mu.Lock()
	allowed, halfOpen := c.breaker.allow(time.Now())
	c.mu.Unlock()
	if !allowed {
		<-c.places
		c.observer.Failed("open", nil)
		return false
	}
	c.done.Go(func() {
		answered := c.run(ctx, halfOpen, call)
		<-c.places
		then(answered)
	})
	return true
}

// Wait waits for all calls. The caller has to end them first.
func (c *Calls) Wait() { c.done.Wait() }

// RetryAfter returns when a client that was refused because the service did not answer may ask again.
func (c *Calls) RetryAfter() time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	return max(c.breaker.wait(time.Now()), minWait)
}

func (c *Calls) run(ctx context.Context, halfOpen bool, call func(context.Context) error) (answered bool) {
	limited, cancel := context.WithTimeout(ctx, c.limits.Deadline)
	defer cancel()
	err := call(limited)
	reason := "error"
	switch {
	case err == nil:
	case errors.Is(err, ErrInvalid):
		reason = "garbage"
	case ctx.Err() != nil: // the client has disconnected
		c.mu.Lock()
		c.breaker.gaveUp(halfOpen)
		c.mu.Unlock()
		return false
	case status.Code(err) == codes.DeadlineExceeded, errors.Is(err, context.DeadlineExceeded):
		reason = "timeout"
	}
	c.mu.Lock()
	changed := c.breaker.done(err == nil, halfOpen, time.Now())
	c.mu.Unlock()
	switch {
	case changed && err == nil:
		c.observer.Resumed()
	case changed:
		c.observer.Paused(err)
	}
	if err != nil {
		c.observer.Failed(reason, err)
	}
	return err == nil
}

// Reasons lists the reasons that Observer.Failed is called with, so that their counters
// can start at 0.
func Reasons() []string { return []string{"error", "garbage", "in_flight", "open", "timeout"} }
