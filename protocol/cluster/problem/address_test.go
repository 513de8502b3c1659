package problem

import (
	"testing"
	"time"

	"github.com/barrage-im/barrage/protocol/rpc"
)

func TestBrokenAddressIsListedOnce(t *testing.T) {
	for name, c := range map[string]struct {
		hasWorked []bool // for each node that reports the address of n2
		want      int
	}{
		"it has stopped working for one node": {[]bool{true}, 1},
		"two nodes are behind one NAT":        {[]bool{false}, 0},
		"it has never worked for any node":    {[]bool{false, false}, 1},
		"it has worked for only one":          {[]bool{false, true}, 1},
	} {
		st := cluster("abc", 0)
		for i, hasWorked := range c.hasWorked {
			report := &rpc.ProblemReport{Source: CoreNodeSource + "n2", Problems: []*rpc.Problem{OfAddress("n2:7000", hasWorked)}}
			st.Nodes[i].KnownProblems.Reports = []*rpc.ProblemReport{report}
		}

		if got := List(st, time.Unix(1000, 0)); len(got) != c.want {
			t.Errorf("%s: got %v, want %d problems", name, got, c.want)
		}
	}
}
