// Package backend calls services of an application's back end that decide something while
// a client waits: within a deadline, a limited number at a time, and not at all while the
// service does not respond. What is requested, and what happens without a response, is up to
// the callers.
package backend

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/barrage-im/barrage/edge-node/overload"
)

const (
	// MaxDeadline limits how long a client may have to wait for a service.
	MaxDeadline = 5 * time.Second
	// MaxInFlight limits the calls at the same time; each keeps its request in memory.
	MaxInFlight = 4096
	// MaxResponse limits the responses of services, in bytes on the wire.
	MaxResponse = 128 << 10
	// maxCalls bounds the calls that are running or queued. The bulk work of one room may use a fifth of them, which is
	// enough for all comments of one import request.
	maxCalls = 2 * MaxInFlight
	// A queued call may wait extraWait longer than the deadline of a running call. If the service hangs, the circuit
	// breaker has opened by then. Bulk work waits for bulkWait, which is half of the default publish timeout.
	extraWait = 500 * time.Millisecond
	bulkWait  = 5 * time.Second
	// minWait is the shortest time after which a client should retry.
	minWait = 100 * time.Millisecond
)

// ErrInvalid marks a response that the edge does not understand.
var ErrInvalid = errors.New("invalid answer")

// errBusy marks a response with which a service sheds load.
var errBusy = errors.New("it is overloaded or down")

// An Observer is notified of the outcomes of calls. Any goroutine may call its methods.
type Observer interface {
	// Failed reports a request without a valid response, by reason: busy, timeout, error, garbage
	// or open. The last one was not sent, and has no error.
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

// An Outcome is how a call has ended.
type Outcome uint8

// The outcomes.
const (
	Responded  Outcome = iota
	Failed             // the service gave no valid response, so the caller's policy for that case decides
	Overloaded         // this edge has too many calls, so the caller must reject the request temporarily
)

// Calls limits the calls to one service. Any goroutine may call its methods.
type Calls struct {
	// Set by NewCalls, never changed.
	limits   Limits
	observer Observer
	overload *overload.Manager

	shares overload.Shares // of the calls that run or wait
	places places
	done   sync.WaitGroup

	mu      sync.Mutex // guards the field below
	breaker breaker
}

// NewCalls returns the calls to one service. m may be nil.
func NewCalls(limits Limits, observer Observer, m *overload.Manager) *Calls {
	return &Calls{
		limits: limits, observer: observer, overload: m, shares: overload.Shares{Limit: maxCalls},
		places: places{window: newWindow(limits)},
	}
}

// Go runs call in another goroutine, with the deadline, as soon as the limit on concurrent calls allows it. It returns
// false if too many calls wait, which counts as Overloaded. Otherwise onDone is called once, from that goroutine, even
// if ctx has ended.
func (c *Calls) Go(ctx context.Context, from overload.Source, call func(context.Context) error, onDone func(Outcome)) bool {
	if !c.overload.Reserve(&c.shares, from, 1) {
		return false
	}

	place := c.places.request(from)
	c.done.Go(func() {
		outcome := Overloaded
		if c.await(ctx, place) {
			outcome = c.run(ctx, place, call)
		}

		c.places.release(place)
		c.shares.Remove(from, 1)
		if outcome == Overloaded && ctx.Err() == nil {
			c.overload.Shed(from.Class, overload.Queue, 1)
		}
		onDone(outcome)
	})
	return true
}

func (c *Calls) await(ctx context.Context, place *request) bool {
	wait := c.limits.Deadline + extraWait
	if place.class == overload.Bulk {
		wait = bulkWait
	}
	ctx, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	return place.wait(ctx)
}

// Wait waits for all calls. The caller has to end them first.
func (c *Calls) Wait() { c.done.Wait() }

// RetryAfter returns when a client that was refused because the service did not respond may retry.
func (c *Calls) RetryAfter() time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	return max(c.breaker.wait(time.Now()), minWait)
}

// OpenGauge returns a metric that is 1 while calls are paused because the service has lately not responded.
func (c *Calls) OpenGauge(opts prometheus.GaugeOpts) prometheus.GaugeFunc {
	return prometheus.NewGaugeFunc(opts, func() float64 {
		c.mu.Lock()
		defer c.mu.Unlock()
		if c.breaker.isFailing(time.Now()) {
			return 1
		}
		return 0
	})
}

func (c *Calls) run(ctx context.Context, place *request, call func(context.Context) error) Outcome {
	began := time.Now()
	c.mu.Lock()
	allowed, halfOpen := c.breaker.allow(began)
	c.mu.Unlock()
	if !allowed {
		c.observer.Failed("open", nil)
		return Failed
	}

	limited, stop := withDeadline(ctx, c.limits.Deadline, c.overload)
	err := call(limited)
	stop()
	if err != nil && errors.Is(context.Cause(limited), errDeadline) {
		err = errDeadline
	}
	if err == nil {
		c.places.recordResponse(place, time.Since(began))
	}

	// A call that its client has cancelled says nothing about the service. Nor does one that our other calls
	// have made fail.
	if err != nil && (ctx.Err() != nil || c.congested(place, err)) {
		c.mu.Lock()
		c.breaker.gaveUp(halfOpen)
		c.mu.Unlock()
		return Overloaded
	}
	return c.record(err, halfOpen)
}

// congested records a failed call, and reports whether this edge's own calls have caused the failure.
func (c *Calls) congested(place *request, err error) bool {
	if isBusy(err) && c.places.rejected() {
		c.observer.Failed("busy", err)
		return true
	}
	return reasonOf(err) == "timeout" && c.places.timedOut(place)
}

// isBusy reports whether a service has shed a call. The gRPC library uses the same code for a response that
// is too large.
func isBusy(err error) bool {
	s := status.Convert(err)
	return errors.Is(err, errBusy) || s.Code() == codes.ResourceExhausted && !strings.HasPrefix(s.Message(), "grpc: ")
}

func reasonOf(err error) string {
	switch {
	case errors.Is(err, ErrInvalid):
		return "garbage"
	case status.Code(err) == codes.DeadlineExceeded, errors.Is(err, context.DeadlineExceeded):
		return "timeout"
	}
	return "error"
}

// record passes the result of a call to the breaker and the observer.
func (c *Calls) record(err error, halfOpen bool) Outcome {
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
		c.observer.Failed(reasonOf(err), err)
		return Failed
	}
	return Responded
}

// Reasons lists the reasons that Observer.Failed is called with, so that their counters
// can start at 0. in_flight stays at 0; dashboards may still name it.
func Reasons() []string { return []string{"busy", "error", "garbage", "in_flight", "open", "timeout"} }
