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

	// The constants of new levels are in packages below rpc, because rpc itself gets no new names.
	program := compile(t, rpcPath+"/...")
	for _, p := range program.ours {
		if !strings.HasPrefix(p.ImportPath, rpcPath) {
			continue
		}
		pkg, err := program.Import(p.ImportPath)
		check(t, err)

		for _, name := range pkg.Scope().Names() {
			c, ok := pkg.Scope().Lookup(name).(*types.Const)
			if ok && strings.HasPrefix(name, "Level") && name != "Level" {
				lines = append(lines, fmt.Sprintf("level %s: %s.%s", c.Val(), pkg.Name(), name))
			}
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
