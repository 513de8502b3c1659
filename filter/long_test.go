//go:build !race

package filter_test

import (
	"testing"

	"github.com/barrage-im/barrage/protocol/testkit/need"
)

// The engines are compared on a million messages. That takes a minute, and would take ten
// under the race detector.
func TestLongEnginesFindWhatTheReferenceFinds(t *testing.T) {
	need.Tier(t, need.Long)
	compareEngines(t, 2, 1_000_000)
}
