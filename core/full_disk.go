package core

import (
	"context"
	"log/slog"
	"time"

	"github.com/barrage-im/barrage/core/diskspace"
	"github.com/barrage-im/barrage/core/replica"
)

// spaceEvery is how often AwaitSpace measures the disk.
const spaceEvery = time.Second

// RestartAfterFullDisk calls run, and calls it again whenever a node has ended because its full disk has space again.
// run must close its nodes, and return the errors of both Core.Failed and Core.Close.
func RestartAfterFullDisk(ctx context.Context, run func() error) error {
	for ctx.Err() == nil {
		if err := run(); !replica.ShouldReopen(err) {
			return err
		}
	}
	return nil
}

// AwaitSpace waits while the disk of a data directory is too full for a node to vote. A start could fail at its first
// write then, and a supervisor would either repeat it endlessly or give up. It returns false if ctx ends first.
func AwaitSpace(ctx context.Context, dir string, log *slog.Logger) bool {
	for first := true; ; first = false {
		free, total, err := diskspace.Measure(dir)
		needed := diskspace.Floor(total)
		if err != nil || free >= needed { // the start creates a missing directory, and reports other errors
			return true
		}

		if first {
			log.Error("disk full: free some space, and this node starts by itself", "data", dir, "free", free, "needed", needed)
			replica.RemoveBallast(dir)
		}
		select {
		case <-time.After(spaceEvery):
		case <-ctx.Done():
			return false
		}
	}
}
