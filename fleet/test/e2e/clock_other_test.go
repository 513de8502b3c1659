//go:build !linux

package e2e

import (
	"errors"
	"testing"
	"time"

	"github.com/barrage-im/barrage/fleet/test/rig"
)

func needClocks(t *testing.T) {
	t.Helper()
	t.Skip("needs Linux, to change the clock of a process")
}

func setClock(*rig.Process, time.Duration) error { return errors.ErrUnsupported }
