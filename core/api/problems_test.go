package api

import (
	"fmt"
	"testing"

	"github.com/barrage-im/barrage/core/health"
	"github.com/barrage-im/barrage/core/replica"
	"github.com/barrage-im/barrage/protocol/cluster/problem"
)

func TestNodeWithoutLeaderIsNotReportedAsDown(t *testing.T) {
	for _, err := range []error{replica.ErrNoLeader, health.ErrNoLeader, health.ErrNoRelay} {
		if got := kindOf(fmt.Errorf("shard 1: %w", err)); got != problem.CoreHasNoLeader {
			t.Errorf("%v: got %s, want %s", err, got, problem.CoreHasNoLeader)
		}
	}
}
