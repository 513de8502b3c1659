package trace

import (
	"context"
	"errors"
	"log/slog"
	"math/rand/v2"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/time/rate"
)

// An outlet sends spans in batches to a receiver that may be slow or down. Spans wait in
// a queue of limited size; those that do not fit are counted and dropped.
type outlet struct {
	destination    string        // the label in metrics: "collector" or "core"
	batchSize      int           // spans in a batch
	batchInterval  time.Duration // how long spans are collected for a batch
	batchTimeout   time.Duration // for one batch, with all its attempts
	attemptTimeout time.Duration // for one attempt
	send           func(context.Context, []*Span) error
	close          func()
	log            *slog.Logger

	queue    chan *Span
	met      *metrics
	cancel   context.CancelFunc
	done     chan struct{}  // closed when run has returned
	down     bool           // the last batch could not be sent; owned by run
	resumeAt time.Time      // the receiver wants no request before this time; owned by run
	remarks  rate.Sometimes // limits the log lines about rejected spans
}

const (
	// closeWait is how long a stopping process waits until its last spans are sent.
	closeWait = time.Second
	// retryFirst is the wait before the second attempt; it doubles.
	retryFirst = 500 * time.Millisecond
	// maxThrottle is the longest backoff that a receiver can request.
	maxThrottle = 5 * time.Minute
	// remarkEvery is the time between log lines about what a receiver has rejected.
	remarkEvery = 10 * time.Minute
)

// ErrRefused is wrapped by permanent errors: sending the same batch again would not help.
var ErrRefused = errors.New("refused")

func (o *outlet) open(queue int, met *metrics) {
	o.queue = make(chan *Span, queue)
	o.met = met
	o.done = make(chan struct{})
	met.sent.WithLabelValues(o.destination) // the counters start at 0, so that the first loss is an increase
	met.dropped.WithLabelValues(o.destination, "full")
	met.dropped.WithLabelValues(o.destination, "failed")
	met.dropped.WithLabelValues(o.destination, "rejected")
	o.remarks.Interval = remarkEvery

	ctx, cancel := context.WithCancel(context.Background())
	o.cancel = cancel
	go func() {
		defer close(o.done)
		o.run(ctx)
		if o.close != nil {
			o.close()
		}
	}()
}

func (o *outlet) put(s *Span) {
	select {
	case o.queue <- s:
	default:
		o.met.dropped.WithLabelValues(o.destination, "full").Inc()
	}
}

func (o *outlet) run(ctx context.Context) {
	batch := make([]*Span, 0, o.batchSize)
	for {
		ended := ctx.Err() != nil
		batch = o.gather(ctx, batch[:0])
		o.deliver(ctx, batch)
		// After ctx has ended, continue until the queue is empty or the receiver fails.
		if ended && (len(batch) < o.batchSize || o.down) {
			return
		}
		clear(batch)
	}
}

// gather collects a batch. When ctx has ended it returns the spans that are queued.
func (o *outlet) gather(ctx context.Context, batch []*Span) []*Span {
	select {
	case s := <-o.queue:
		batch = append(batch, s)
	case <-ctx.Done():
	}

	timer := time.NewTimer(o.batchInterval)
	defer timer.Stop()
	for len(batch) < o.batchSize {
		// Take a queued span first, even if the time is up.
		select {
		case s := <-o.queue:
			batch = append(batch, s)
			continue
		default:
		}

		select {
		case s := <-o.queue:
			batch = append(batch, s)
		case <-timer.C:
			return batch
		case <-ctx.Done():
			return batch
		}
	}
	return batch
}

// deliver sends a batch, with several attempts. It logs only the first failure and the
// recovery.
func (o *outlet) deliver(ctx context.Context, batch []*Span) {
	if len(batch) == 0 {
		return
	}

	err := o.sendWithRetries(ctx, batch)
	spanCount := float64(len(batch))
	// A remarkError means that the batch arrived, but the receiver rejected some spans or sent a warning.
	if remark, ok := errors.AsType[remarkError](err); ok {
		rejected := min(float64(remark.rejected), spanCount)
		o.met.dropped.WithLabelValues(o.destination, "rejected").Add(rejected)
		o.remarks.Do(func() {
			o.log.Warn("the receiver of traces objects", "to", o.destination, "rejected_spans", rejected, "reason", remark)
		})
		spanCount = spanCount - rejected
		err = nil
	}

	if err == nil {
		o.met.sent.WithLabelValues(o.destination).Add(spanCount)
		if o.down {
			o.log.Info("traces can be sent again", "to", o.destination)
		}
		o.down = false
		return
	}

	o.met.dropped.WithLabelValues(o.destination, "failed").Add(spanCount)
	if !o.down {
		o.log.Warn("could not send traces; they are dropped until sending works again. Messages are not affected", "to", o.destination, "error", err)
	}
	o.down = true
}

func (o *outlet) sendWithRetries(ctx context.Context, batch []*Span) error {
	if !sleepUntil(ctx, o.resumeAt) {
		return errors.New("the process stops while the receiver wants a pause")
	}

	// When the process stops, sending may continue for closeWait.
	sending, cancel := context.WithTimeout(context.WithoutCancel(ctx), o.batchTimeout)
	defer cancel()
	stopWatching := context.AfterFunc(ctx, func() { time.AfterFunc(closeWait, cancel) })
	defer stopWatching()

	deadline, _ := sending.Deadline()
	for wait := retryFirst; ; wait *= 2 {
		attemptCtx, cancelAttempt := context.WithTimeout(sending, o.attemptTimeout)
		err := o.send(attemptCtx, batch)
		cancelAttempt()

		backoff := wait
		if t, ok := errors.AsType[throttledError](err); ok {
			o.resumeAt = time.Now().Add(min(t.wait, maxThrottle))
			backoff = max(wait, min(t.wait, maxThrottle))
		}
		if _, taken := errors.AsType[remarkError](err); taken || err == nil || errors.Is(err, ErrRefused) || o.down {
			return err // while the receiver is down, make only one attempt for each batch
		}

		// Many processes may have failed at once, so each waits for a random time.
		if next := time.Now().Add(backoff + rand.N(wait)); next.After(deadline) || !sleepUntil(ctx, next) {
			return err
		}
	}
}

// sleepUntil sleeps until the given time. It returns false if ctx ends first.
func sleepUntil(ctx context.Context, at time.Time) bool {
	if time.Until(at) <= 0 {
		return true
	}
	select {
	case <-time.After(time.Until(at)):
		return true
	case <-ctx.Done():
		return false
	}
}

type metrics struct{ sent, dropped *prometheus.CounterVec }

func newMetrics(reg prometheus.Registerer) (*metrics, error) {
	m := &metrics{
		sent:    prometheus.NewCounterVec(prometheus.CounterOpts{Name: "barrage_trace_spans_total", Help: "Spans of traced messages that were sent, by destination: collector, core."}, []string{"to"}),
		dropped: prometheus.NewCounterVec(prometheus.CounterOpts{Name: "barrage_trace_spans_dropped_total", Help: "Spans that could not be sent, by destination and reason: full, failed, rejected."}, []string{"to", "reason"}),
	}
	if reg == nil {
		return m, nil
	}
	return m, errors.Join(reg.Register(m.sent), reg.Register(m.dropped))
}
