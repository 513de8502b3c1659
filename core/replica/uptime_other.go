//go:build !linux

package replica

import "time"

var started = time.Now()

// sinceBoot returns the time since this process was started. On systems where the counter stops during suspension,
// the shard's time stops too.
func sinceBoot() time.Duration { return time.Since(started) }

// bootID is empty: the next process starts counting from 0 again.
func bootID() string { return "" }
