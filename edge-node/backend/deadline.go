package backend

import (
	"context"
	"fmt"
	"time"

	"github.com/barrage-im/barrage/edge-node/overload"
)

// deadlineSteps is the number of steps into which a timeout is divided. It exceeds the round trips of a call on a new
// TLS connection.
const deadlineSteps = 10

var errDeadline = fmt.Errorf("no response in time: %w", context.DeadlineExceeded)

// withDeadline returns a context that ends with the cause errDeadline when a service has used up its timeout.
// Time in which this process was throttled or too busy to read the response must not count. So the timeout passes in
// steps, and between them m.Yield lets Go poll the network. stop cancels the context, and waits for the timer's goroutine.
func withDeadline(ctx context.Context, timeout time.Duration, m *overload.Manager) (_ context.Context, stop func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	step := timeout / deadlineSteps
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

	return announced{ctx, timeout}, func() {
		cancel(nil)
		if !timer.Stop() {
			<-done
		}
	}
}

// announced is a context whose deadline is always one full timeout away. gRPC reads the deadline when it sends the
// request, and passes it on to the service.
type announced struct {
	context.Context //nolint:containedctx // it is a context
	timeout         time.Duration
}

func (a announced) Deadline() (time.Time, bool) { return time.Now().Add(a.timeout), true }
