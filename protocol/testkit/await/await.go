// Package await lets tests wait for what other goroutines and processes do.
package await

import (
	"errors"
	"testing"
	"time"
)

const (
	// waitTimeout is the longest wait. Only a failing test reaches it, so it can be long
	// enough for a machine that is busy with other tests.
	waitTimeout = 90 * time.Second
	// The interval between two tries grows, so that a long wait neither reaches a server's
	// rate limit nor slows down a busy machine.
	minInterval = 5 * time.Millisecond
	maxInterval = 50 * time.Millisecond
)

// True waits until ok returns true. The text what describes the condition.
func True(t testing.TB, what string, ok func() bool) {
	t.Helper()
	Success(t, what, func() error {
		if !ok() {
			return errors.New("it did not happen")
		}
		return nil
	})
}

// Success waits until try returns no error.
func Success(t testing.TB, what string, try func() error) {
	t.Helper()
	interval := minInterval
	for deadline := time.Now().Add(waitTimeout); ; time.Sleep(interval) {
		interval = min(interval*5/4, maxInterval)
		err := try()
		if err == nil {
			return
		}
		if time.Now().After(deadline) {
			t.Fatalf("%s: after %s: %v", what, waitTimeout, err)
		}
	}
}
