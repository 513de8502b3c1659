package admin

import (
	"context"
	"time"

	"github.com/barrage-im/barrage/protocol/rpc"
)

// awaitInterval is the interval between two readings of await. Each one queries every core node.
const awaitInterval = 200 * time.Millisecond

// status returns what the core nodes report now. It never falls back to an older status.
func (a *API) status(ctx context.Context) (*rpc.ClusterStatusResponse, error) {
	s := a.cluster.Refresh(ctx)
	if s.Err != nil {
		return nil, noStatus(s)
	}
	if s.State.GetCluster() == "" {
		return nil, notAMember()
	}
	return s.Response, nil
}

func notAMember() *Problem {
	return &Problem{Status: 503, Code: "unavailable", Message: "the core node is not a member of a cluster yet", Hint: "try again; its log has the reason"}
}

// await waits until a change shows in the status, because the node that responds may be behind
// the leader. The change has been made, so reaching the limit is not an error.
func (a *API) await(ctx context.Context, limit time.Duration, shows func(*rpc.ClusterStatusResponse) bool) {
	timeout := time.After(limit)
	for {
		if st, err := a.status(ctx); err == nil && shows(st) {
			return
		}
		select {
		case <-time.After(awaitInterval):
		case <-timeout:
			return
		case <-ctx.Done():
			return
		}
	}
}
