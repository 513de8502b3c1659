package replica

import (
	"context"
	"testing"
	"time"
)

// A log is empty after a snapshot was installed. Its one file cannot be deleted, and waiting for that would leave the
// moved rooms in the store.
func TestWipeDoesNotWaitForAnEmptyLog(t *testing.T) {
	t.Parallel()
	_, m := one(t, nil)
	shard, err := m.OpenShard(7)
	if err != nil {
		t.Fatal(err)
	}

	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()

	if err := shard.wipeLog(ctx, minStart); err != nil {
		t.Errorf("wipe an empty log: %v", err)
	}
}
