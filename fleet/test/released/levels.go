package released

import (
	"fmt"
	"go/types"
	"slices"
	"strings"
	"testing"

	"github.com/barrage-im/barrage/protocol/rpc"
)

const rpcPath = module + "/protocol/rpc"

// levels lists the description of each cluster level, and the constants that assign features
// to it. Unlike the other lists, a level that is released must not grow: its nodes would be
// sent formats that they cannot read.
func levels(t *testing.T) (lines []string) {
	for level := uint32(1); level <= rpc.Level; level++ {
		for feature := range strings.SplitSeq(rpc.LevelBrings(level), "; ") {
			lines = append(lines, fmt.Sprintf("level %d: %s", level, feature))
		}
	}

	pkg, err := compile(t, rpcPath).Import(rpcPath)
	check(t, err)
	for _, name := range pkg.Scope().Names() {
		c, ok := pkg.Scope().Lookup(name).(*types.Const)
		if ok && strings.HasPrefix(name, "Level") && name != "Level" {
			lines = append(lines, fmt.Sprintf("level %s: rpc.%s", c.Val(), name))
		}
	}

	released := byTitle(read(t, "levels"))
	for level, features := range byTitle(lines) {
		for _, feature := range features {
			if released[level] != nil && !slices.Contains(released[level], feature) {
				t.Errorf("%s was released without %q; add it to a new level in protocol/rpc/level.go", level, feature)
			}
		}
	}
	return lines
}
