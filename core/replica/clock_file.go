package replica

import (
	"context"
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"time"

	"github.com/barrage-im/barrage/protocol/ops/durable"
)

// clockFile stores the shards' clocks relative to the machine's counter. While the machine keeps running, the next
// process can therefore calculate how long the node was down.
const clockFile = "CLOCK"

// counted is the content of clockFile.
type counted struct {
	Boot  string           `json:"boot"`  // see Clock
	Zeros map[uint32]int64 `json:"zeros"` // by shard, only for clocks that are sure: the shard's time when the counter was at 0, in microseconds
}

// readClocks returns the clocks that the previous process has stored, if the machine was not restarted since.
func (n *Node) readClocks() map[uint32]int64 {
	if n.cfg.Clock.Boot == "" {
		return nil
	}
	b, err := os.ReadFile(filepath.Join(n.cfg.Dir, clockFile))
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	var old counted
	if err == nil {
		err = json.Unmarshal(b, &old)
	}
	if err != nil {
		n.log.Warn("cannot read how long this node was down; asking other nodes", "error", err)
		return nil
	}
	if old.Boot != n.cfg.Clock.Boot {
		return nil
	}
	return old.Zeros
}

// persistClocks is the goroutine that writes the file again when it is no longer accurate.
func (n *Node) persistClocks(ctx context.Context) {
	if n.cfg.Clock.Boot == "" {
		return
	}
	tick := time.NewTicker(clockEvery)
	defer tick.Stop()
	written, failing := n.readClocks(), false
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		current := map[uint32]int64{}
		differ := false
		for _, s := range n.Shards() {
			zero, sure := s.clock.counted()
			if !sure {
				continue
			}
			current[s.id] = zero
			old, ok := written[s.id]
			differ = differ || !ok || max(zero-old, old-zero) > clockOff.Microseconds()
		}
		if !differ {
			continue
		}
		b, err := json.Marshal(counted{n.cfg.Clock.Boot, current})
		if err == nil {
			err = durable.Write(filepath.Join(n.cfg.Dir, clockFile), 0o600, b)
		}
		if err == nil {
			written = current
		} else if !failing {
			n.log.Warn("cannot write the file of clocks; after a restart, this node will ask others how long it was down", "error", err)
		}
		failing = err != nil
	}
}

func (c *shardClock) counted() (zero int64, sure bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.zero, c.sure
}

// resume continues the count of an earlier process.
func (c *shardClock) resume(zero int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.known { // otherwise the shard has lost its log and starts again
		c.zero, c.sure = max(c.zero, zero), true
	}
}
