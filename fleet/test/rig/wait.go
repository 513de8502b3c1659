package rig

import (
	"context"
	"time"
)

// Timeout is how long a cluster may take to start or to recover, on two CPUs that are busy with
// other tests.
const Timeout = 40 * time.Second

// Retry calls f until it succeeds. If ctx ends first, it returns the last error of f.
func Retry(ctx context.Context, f func() error) error {
	for {
		err := f()
		if err == nil {
			return nil
		}
		select {
		case <-ctx.Done():
			return err
		case <-time.After(100 * time.Millisecond):
		}
	}
}

// Eventually calls f until it succeeds. It fails t if ctx ends first.
func Eventually(t T, ctx context.Context, what string, f func() error) {
	t.Helper()
	if err := Retry(ctx, f); err != nil {
		t.Fatalf("%s: %v", what, err)
	}
}
