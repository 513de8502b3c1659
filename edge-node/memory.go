package edgenode

import (
	"cmp"
	"errors"
	"log/slog"

	"github.com/KimMachineGun/automemlimit/memlimit"

	"github.com/barrage-im/barrage/edge-node/hub"
	"github.com/barrage-im/barrage/edge-node/tracks"
	"github.com/barrage-im/barrage/protocol/ops/config"
)

const (
	// minMemoryBudget is a few times what an edge without clients needs.
	minMemoryBudget config.Bytes = 32 << 20
	// budgetPercent of the container's limit is the default budget. The rest is for the program's
	// code, and for growth between two measurements.
	budgetPercent = 90
)

// The budget divided by these is the most that each pool may take.
const (
	tailsDivisor      = 3
	handshakesDivisor = 8
	trackCacheDivisor = 16
)

// memoryBudget returns the budget of an edge that has its process to itself; 0 if there is none.
func memoryBudget(configured config.Bytes, containerLimit memlimit.Provider, log *slog.Logger) config.Bytes {
	limit, err := containerLimit()
	derived := max(config.Bytes(limit/100*budgetPercent), minMemoryBudget)
	switch {
	case err == nil && configured == 0:
		log.Info("derived the memory budget from the container's limit", "budget_bytes", int64(derived), "limit_bytes", limit)
		return derived
	case err == nil && configured > config.Bytes(limit):
		log.Warn("memory_budget exceeds the container's limit, so a lower one applies; remove it, or raise the limit", "budget_bytes", int64(derived), "limit_bytes", limit)
		return derived
	case configured != 0: // it applies as it is
	case errors.Is(err, memlimit.ErrNoLimit), errors.Is(err, memlimit.ErrNoCgroup), errors.Is(err, memlimit.ErrCgroupsNotSupported):
		log.Info("the process has no memory limit, so the edge has no memory budget; set memory_budget to give it one")
	default:
		log.Warn("cannot read the container's memory limit, so the edge has no memory budget; set memory_budget", "error", err)
	}
	return configured
}

// poolSize returns size, or a part of the memory budget if that is less.
func (c *Config) poolSize(size, divisor int64) int64 {
	if c.MemoryBudget == 0 {
		return size
	}
	return min(size, int64(c.MemoryBudget)/divisor)
}

// fitPools lowers the limits that are too large for the memory budget.
func (c *Config) fitPools(log *slog.Logger) {
	fit := func(key string, size, divisor int64) int64 {
		fitted := c.poolSize(size, divisor)
		if fitted < size {
			log.Info("lowered a limit to fit the memory budget", "key", key, "bytes", fitted)
		}
		return fitted
	}
	c.Tails.TotalTailBytes = fit("tails.total_tail_bytes", cmp.Or(c.Tails.TotalTailBytes, hub.Default().TotalTailBytes), tailsDivisor)
	c.Limits.TrackCache = int(fit("limits.track_cache", int64(cmp.Or(c.Limits.TrackCache, tracks.DefaultCacheBytes)), trackCacheDivisor))
}
