package plain

import (
	"testing"

	"github.com/barrage-im/barrage/protocol/testkit/need"
)

func TestLongNames(*testing.T) {}

func TestSameName(t *testing.T) { need.Tier(t, need.Slow) }

func TestMissingProgram(t *testing.T) {
	need.Tier(t, need.Slow)
	need.Program(t, "no-such-program")
}
