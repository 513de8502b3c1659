package cmd

import (
	"context"
	"io"

	"github.com/barrage-im/barrage/filter/remote"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/rpc/operator"
)

// fetchState returns the state of the cluster.
func fetchState(ctx context.Context, o operator.Options, core rpc.OperatorClient) (*rpc.ControlState, error) {
	ctx, cancel := context.WithTimeout(ctx, o.Timeout)
	defer cancel()
	st, err := core.ClusterStatus(ctx, &rpc.StatusRequest{})
	return st.GetState(), err
}

func writeEdges(w io.Writer, views []remote.RolloutStatus) error {
	t := newTable(w, "EDGE", "REGION", "SET", "STATE", "VERSION", "MODE", "ENGINE", "WORDS", "PROBLEM")
	for _, v := range views {
		state := v.State
		if v.Wanted != v.Version && v.Wanted != 0 {
			state += " " + number(v.Wanted)
		}
		if v.Draining {
			state += ", draining"
		}
		t.row(v.Edge, v.Region, v.Set, state, number(v.Version), v.Mode, v.Engine, number(uint64(v.Words)), v.Problem)
	}
	return t.Flush()
}
