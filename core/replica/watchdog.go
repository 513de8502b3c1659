package replica

import "time"

// A watchdog measures for how long the writes of shards hang. Time in which the whole process was stopped, such as in a
// paused virtual machine, does not count, because it says nothing about the disk.
type watchdog struct {
	interval time.Duration            // between two checks
	hung     map[uint32]time.Duration // by shard
}

// check takes the age of a shard's oldest pending write, and returns the part of it that counts.
func (w watchdog) check(shard uint32, age time.Duration) time.Duration {
	w.hung[shard] = min(age, w.hung[shard]+w.interval)
	return w.hung[shard]
}
