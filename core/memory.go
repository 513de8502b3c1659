package core

import (
	"log/slog"

	"github.com/barrage-im/barrage/core/replica/store"
	"github.com/barrage-im/barrage/protocol/ops/config"
)

// The memory budget divided by these is the most that the store's buffers may take.
const (
	cacheDivisor    = 16
	memTableDivisor = 32
)

// storeBuffers returns the sizes of the store's cache and of a memtable that fit the memory budget.
func (c Config) storeBuffers(log *slog.Logger) (cache, memTable config.Bytes) {
	cache = c.Storage.Cache
	memTable = store.DefaultMemTableBytes
	if c.MemoryBudget == 0 {
		return cache, memTable
	}

	if limit := c.MemoryBudget / cacheDivisor; cache > limit {
		cache = limit
		log.Info("lowered a limit to fit the memory budget", "key", "storage.cache", "bytes", int64(cache))
	}
	return cache, min(memTable, c.MemoryBudget/memTableDivisor)
}

// ExcessMemory returns the bytes of this node that an edge in the same process must not count against itself.
func (c *Core) ExcessMemory() int64 { return c.memory.Excess() }
