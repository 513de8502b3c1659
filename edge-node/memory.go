package edgenode

import (
	"cmp"
	"log/slog"

	"github.com/barrage-im/barrage/edge-node/hub"
	"github.com/barrage-im/barrage/edge-node/tracks"
)

// The budget divided by these is the most that each pool may take.
const (
	tailsDivisor      = 3
	handshakesDivisor = 8
	trackCacheDivisor = 16
)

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
