//go:build !race

package locks

import (
	"testing"

	"github.com/barrage-im/barrage/protocol/testkit/need"
)

func TestCountsAllocations(t *testing.T) { need.Tier(t, need.Full) }
