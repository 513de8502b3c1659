package memory

import (
	"log/slog"
	"os"
	"strings"
	"testing"

	"github.com/KimMachineGun/automemlimit/memlimit"

	"github.com/barrage-im/barrage/protocol/ops/config"
)

func TestBudgetFollowsContainerOrMachine(t *testing.T) {
	const containerLimit = 1e9
	for name, c := range map[string]struct {
		configured, want config.Bytes
		containerErr     error
		machine          uint64 // 0: unknown
		logged           string
	}{
		"from the container":          {0, 9e8, nil, 8e9, "the container's limit"},
		"configured":                  {5e8, 5e8, nil, 8e9, ""},
		"above the container's limit": {2e9, 9e8, nil, 8e9, "WARN"},
		"configured, without a limit": {2e9, 2e9, memlimit.ErrNoLimit, 8e9, ""},
		"from the machine":            {0, 6e9, memlimit.ErrNoLimit, 8e9, "the machine's memory"},
		"a limit above the machine":   {0, 6e8, nil, 8e8, "the machine's memory"},
		"above the machine":           {9e9, 6e9, memlimit.ErrNoLimit, 8e9, "WARN"},
		"an unreadable limit":         {0, 6e9, os.ErrPermission, 8e9, "WARN"},
		"nothing is known":            {0, 0, memlimit.ErrNoCgroup, 0, "no memory budget"},
	} {
		var log strings.Builder
		container := func() (uint64, error) { return containerLimit, c.containerErr }
		machine := func() (uint64, error) {
			if c.machine == 0 {
				return 0, memlimit.ErrNoLimit
			}
			return c.machine, nil
		}

		got := budget(c.configured, container, machine, slog.New(slog.NewTextHandler(&log, nil)))

		if got != c.want {
			t.Errorf("%s: the budget is %d, want %d", name, got, c.want)
		}
		if !strings.Contains(log.String(), c.logged) {
			t.Errorf("%s: the log is %q, want %q in it", name, log.String(), c.logged)
		}
	}
}
