package ledger

import (
	"context"
	"errors"
	"time"
)

// Pace calls send at a steady rate per second until ctx ends. due is when the message
// should have been sent. So delays of the generator are included in the latencies.
func Pace(ctx context.Context, rate float64, send func(i int, due int64)) {
	interval := float64(time.Second) / rate
	start := Now()
	timer := time.NewTimer(0)
	defer timer.Stop()

	for i := 0; ; {
		select {
		case <-ctx.Done():
			return
		case <-timer.C:
		}

		due := start + int64(float64(i)*interval)
		for ; due <= Now(); due = start + int64(float64(i)*interval) {
			send(i, due)
			i++
		}
		timer.Reset(time.Duration(due - Now()))
	}
}

// Wait returns after d, or with an error when ctx ends.
func Wait(ctx context.Context, d time.Duration) error {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
		return nil
	case <-ctx.Done():
		return errors.New("interrupted")
	}
}
