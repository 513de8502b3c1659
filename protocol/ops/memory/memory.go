// Package memory finds the memory budget of a process, and measures what Go uses of it. What happens near the budget is
// decided by edges and core nodes.
package memory

import (
	"errors"
	"fmt"
	"log/slog"

	"github.com/KimMachineGun/automemlimit/memlimit"

	"github.com/barrage-im/barrage/protocol/ops/config"
)

const (
	// MinBudget is a few times what a process without clients and rooms needs.
	MinBudget config.Bytes = 32 << 20
	// containerPercent of the container's limit is the default budget. The rest is for the program's code, and for growth
	// between two measurements.
	containerPercent = 90
	// machinePercent of the machine's memory is the default without a limit. The rest is also for the system.
	machinePercent = 75
)

// CheckBudget returns an error if the key memory_budget cannot have this value.
func CheckBudget(configured config.Bytes) error {
	if configured != 0 && configured < MinBudget {
		return fmt.Errorf("memory_budget %s: use at least %s, with a unit as in 2GiB, or 0 to derive it from the container's limit or the machine", configured, MinBudget)
	}
	return nil
}

// Budget returns the budget of this process. It is 0 only if none is configured and the machine's memory is unknown.
func Budget(configured config.Bytes, log *slog.Logger) config.Bytes {
	return budget(configured, memlimit.FromCgroup, memlimit.FromSystem, log)
}

func budget(configured config.Bytes, containerLimit, machineMemory memlimit.Provider, log *slog.Logger) config.Bytes {
	limit, err := containerLimit()
	unlimited := errors.Is(err, memlimit.ErrNoLimit) || errors.Is(err, memlimit.ErrNoCgroup) || errors.Is(err, memlimit.ErrCgroupsNotSupported)
	if err != nil && !unlimited {
		log.Warn("cannot read the container's memory limit; if there is one, set memory_budget", "error", err)
	}

	source := "the container's limit"
	percent := uint64(containerPercent)
	if total, machineErr := machineMemory(); machineErr == nil && (err != nil || total < limit) {
		source = "the machine's memory"
		percent = machinePercent
		limit = total
	} else if err != nil {
		if configured == 0 {
			log.Warn("cannot read the machine's memory, so there is no memory budget; set memory_budget", "error", machineErr)
		}
		return configured
	}

	derived := max(config.Bytes(limit/100*percent), MinBudget)
	switch {
	case configured == 0:
		log.Info("derived the memory budget from "+source, "budget_bytes", int64(derived), "limit_bytes", limit) //nolint:sloglint // one of two texts
		return derived
	case configured > config.Bytes(limit):
		log.Warn("memory_budget exceeds "+source+", so a lower one applies; remove it, or add memory", "budget_bytes", int64(derived), "limit_bytes", limit) //nolint:sloglint // one of two texts
		return derived
	}
	return configured
}
