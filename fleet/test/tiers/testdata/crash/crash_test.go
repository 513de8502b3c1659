package crash

import (
	"testing"

	"github.com/barrage-im/barrage/protocol/testkit/need"
)

func TestPanics(t *testing.T) {
	need.Tier(t, need.Long)
	panic("a sample of a crash")
}

func TestNeverStarts(t *testing.T) { need.Tier(t, need.Long) }
