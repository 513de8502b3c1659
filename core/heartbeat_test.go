//go:build !race

package core_test

import "time"

// quickHeartbeat is the election timeout of most test clusters.
const quickHeartbeat = 300 * time.Millisecond
