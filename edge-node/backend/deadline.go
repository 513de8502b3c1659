package backend

import (
	"context"
	"fmt"
	"time"

	"github.com/barrage-im/barrage/edge-node/overload"
)

// deadlineSteps is more than the round trips of a call on a new TLS connection.
const deadlineSteps = 10

var errDeadline = fmt.Errorf("no response in time: %w", context.DeadlineExceeded)

// withDeadline returns a context that ends with the cause errDeadline when a service has had d to respond.
// Time in which this process was throttled or too busy to read the response does not count: d passes in
// steps, and after each of them the network must have been polled. stop waits for the timer.
func withDeadline(ctx context.Context, d time.Duration, m *overload.Manager) (_ context.Context, stop func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	step := d / deadlineSteps
	done := make(chan struct{})
	timer := time.AfterFunc(step, func() {
		defer close(done)
		for range deadlineSteps - 1 {
			select {
			case <-ctx.Done():
				return
			case <-time.After(step):
				m.Yield()
			}
		}
		cancel(errDeadline)
	})

	return announced{ctx, d}, func() {
		cancel(nil)
		if !timer.Stop() {
			<-done
		}
	}
}

// announced tells gRPC the timeout that it passes on to the service. It starts when the request is sent.
type announced struct {
	context.Context //nolint:containedctx // it is a context
	timeout         time.Duration
}

func (a announced) Deadline() (time.Time, bool) { return time.Now().Add(a.timeout), true }
