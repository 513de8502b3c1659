//go:build !race

package rules

import (
	"testing"

	"github.com/barrage-im/barrage/filter"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// The race detector empties pools, so this test is built without it.
func TestEvaluateCleanTextAllocatesNothing(t *testing.T) {
	s := enforcerWith(t, inForce(t, "a", "*", modeEnforce, 1, word("apple", filter.Block)), inForce(t, "b", "lob*", modeEnforce, 1, word("pear", filter.Block)))
	text := []byte("a quite ordinary message, 你好, such as people send")
	policy := &rpc.Policy{}
	if n := testing.AllocsPerRun(1000, func() { s.Evaluate("lobby", policy, text) }); n != 0 {
		t.Errorf("%v allocations", n)
	}
}
