package api

import (
	"fmt"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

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

func TestProblemsNameControlShardAsTablesDo(t *testing.T) {
	s := startAlone(t, prometheus.NewRegistry())
	if err := s.node.Close(); err != nil {
		t.Fatal(err)
	}

	got := s.knownProblems(nil, nil).GetOwn()

	if want := "shard control: "; len(got) == 0 || !strings.HasPrefix(got[0].GetCause(), want) {
		t.Errorf("got %v, want %q", got, want)
	}
}
