package norace

//tiers:norace a sample of the directive
//tiers:alone a sample of the directive

import (
	"testing"

	"github.com/barrage-im/barrage/protocol/testkit/need"
)

func TestFails(t *testing.T) {
	need.Tier(t, need.Long)
	go func() {}()
	t.Fail()
}
