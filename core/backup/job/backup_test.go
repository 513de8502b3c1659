package job

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"

	"github.com/barrage-im/barrage/protocol/rpc"
)

// A slowRecorder is a core node that needs some time to record a backup.
type slowRecorder struct {
	rpc.BackupsClient

	delay time.Duration
}

func (r slowRecorder) Confirm(ctx context.Context, _ *rpc.BackupStored, _ ...grpc.CallOption) (*rpc.ControlResult, error) {
	select {
	case <-time.After(r.delay):
		return &rpc.ControlResult{}, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

type warningCounter struct {
	Reporter

	count int
}

func (c *warningCounter) Warnf(string, ...any) { c.count++ }

func TestStoredBackupIsRecordedDespiteAnInterruption(t *testing.T) {
	for delay, wantWarnings := range map[time.Duration]int{cleanUpTimeout / 2: 0, cleanUpTimeout * 2: 1} {
		synctest.Test(t, func(t *testing.T) {
			warnings := &warningCounter{}
			a := &attempt{Backup: Backup{Reporter: warnings}}
			a.Core.Timeout = DefaultTimeout
			ctx, interrupt := context.WithCancel(t.Context())
			interrupt()

			a.confirm(ctx, slowRecorder{delay: delay})

			if warnings.count != wantWarnings {
				t.Errorf("core responds after %s: got %d warnings, want %d", delay, warnings.count, wantWarnings)
			}
		})
	}
}
