package namesake

import (
	"testing"

	"github.com/barrage-im/barrage/protocol/testkit/need"
)

func TestSameName(*testing.T) {}

func TestOtherName(t *testing.T) { need.Tier(t, need.Slow) }
