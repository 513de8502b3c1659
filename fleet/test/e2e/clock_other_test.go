//go:build !linux

package e2e

import (
	"errors"
	"testing"
	"time"
)

func needClocks(t *testing.T) {
	t.Helper()
	t.Skip("needs Linux, to change the clock of a process")
}

func (*process) setClock(time.Duration) error { return errors.ErrUnsupported }
