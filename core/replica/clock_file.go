package replica

import (
	"context"
	"encoding/json"
	"errors"
	"maps"
	"os"
	"path/filepath"
	"time"

	"github.com/barrage-im/barrage/protocol/ops/durable"
)

// clockFile stores the shards' clocks relative to the machine's counter, and to its wall clock. From the counter, the
// next process knows how long the node was down. After a reboot, it can only estimate that from the wall clock.
const clockFile = "CLOCK"

// storedClocks is the content of clockFile. The maps have the fields of savedClock, by shard. Up to 0.4.0, it has only Zeros.
type storedClocks struct {
	Boot   string            `json:"boot"` // see Clock
	Zeros  map[uint32]int64  `json:"zeros"`
	Terms  map[uint32]uint64 `json:"terms"`
	Behind map[uint32]int64  `json:"behind_ms"`
}

// A savedClock describes a shard's clock when it was last sure.
type savedClock struct {
	term     uint64 // 0: unknown, and so is behindMS
	zero     int64  // as in shardClock; 0: the machine has rebooted since
	behindMS int64  // by how much it was behind this machine's wall clock
}

// near reports whether two clocks are so close that the file need not be written again.
func (a savedClock) near(b savedClock) bool {
	byCounter := time.Duration(a.zero-b.zero) * time.Microsecond
	byWallClock := time.Duration(a.behindMS-b.behindMS) * time.Millisecond
	return a.term == b.term && byCounter.Abs() <= clockOff && byWallClock.Abs() <= clockOff
}

// readClocks returns the clocks that the previous process has stored.
func (n *Node) readClocks() map[uint32]savedClock {
	content, err := os.ReadFile(filepath.Join(n.cfg.Dir, clockFile))
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	var file storedClocks
	if err == nil {
		err = json.Unmarshal(content, &file)
	}
	if err != nil {
		n.log.Warn("cannot read how long this node was down; relying on other nodes", "error", err)
		return nil
	}

	clocks := map[uint32]savedClock{}
	for shard, term := range file.Terms {
		clocks[shard] = savedClock{term: term, behindMS: file.Behind[shard]}
	}

	// The zeros refer to the machine's counter, so they are valid only if the machine has not rebooted.
	if file.Boot != "" && file.Boot == n.cfg.Clock.Boot {
		for shard, zero := range file.Zeros {
			saved := clocks[shard]
			saved.zero = zero
			clocks[shard] = saved
		}
	}
	return clocks
}

func (n *Node) writeClocks(clocks map[uint32]savedClock) error {
	file := storedClocks{Boot: n.cfg.Clock.Boot, Zeros: map[uint32]int64{}, Terms: map[uint32]uint64{}, Behind: map[uint32]int64{}}
	for shard, saved := range clocks {
		file.Terms[shard] = saved.term
		file.Behind[shard] = saved.behindMS
		if saved.zero != 0 {
			file.Zeros[shard] = saved.zero
		}
	}

	content, err := json.Marshal(file)
	if err != nil {
		return err
	}
	return durable.Write(filepath.Join(n.cfg.Dir, clockFile), 0o600, content)
}

// persistClocks is the goroutine that writes the file again when it is no longer accurate.
func (n *Node) persistClocks(ctx context.Context) {
	tick := time.NewTicker(clockEvery)
	defer tick.Stop()

	written := n.savedClocks
	failing := false
	for stopping := false; !stopping; {
		select {
		case <-ctx.Done():
			stopping = true // save once more, because a leadership transfer may just have begun a new term
		case <-n.clockChanged:
		case <-tick.C:
		}

		current := map[uint32]savedClock{}
		for _, s := range n.Shards() {
			if saved, ok := s.clock.save(); ok {
				current[s.id] = saved
			}
		}
		if maps.EqualFunc(current, written, savedClock.near) {
			continue
		}

		err := n.writeClocks(current)
		if err == nil {
			written = current
		} else if !failing {
			n.log.Warn("cannot write the file of clocks; after a restart, this node may not know how long it was down", "error", err)
		}
		failing = err != nil
	}
}

// save returns what the next process should know of the clock.
func (c *shardClock) save() (saved savedClock, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()

	// A clock that is not sure has nothing new to save. Keep what the previous process saved, if it is of the current term.
	if !c.sure {
		return c.saved, c.saved.term == c.term && c.term != 0
	}

	// A wall clock that is behind the shard's time may be wrong, and a reboot may correct it. That jump must not look
	// like an outage, so a negative difference is not saved.
	behindMS := max(c.clock.Wall().UnixMilli()-c.nowLocked(), 0)
	return savedClock{term: c.term, zero: c.zero, behindMS: behindMS}, true
}

// resume continues the clock of an earlier process, unless the log has a newer term.
func (c *shardClock) resume(saved savedClock) {
	c.mu.Lock()
	defer c.mu.Unlock()

	outdated := saved.term != 0 && saved.term < c.term
	if !c.known || outdated { // without a time, the shard has lost its log and starts again
		return
	}

	c.saved = saved
	c.term = max(c.term, saved.term)
	if saved.zero != 0 {
		c.zero = max(c.zero, saved.zero)
		c.sure = true
	}
}
