package serve

import (
	"context"
	"fmt"
	"time"

	"github.com/barrage-im/barrage/protocol/rpc"
)

// checkEdgesEvery is the time between two looks at the keys that the edges report.
const checkEdgesEvery = 500 * time.Millisecond

// awaitStatus waits for a status that passes a check. Each attempt gets a new one, because a machine that has just failed counts
// as serving until its lease ends. If ctx ends, also during a call, the error is that of the last check.
func awaitStatus(ctx context.Context, core rpc.OperatorClient, check func(*rpc.ClusterStatusResponse) error) (*rpc.ClusterStatusResponse, error) {
	var waitingFor error
	for {
		status, err := core.ClusterStatus(ctx, &rpc.StatusRequest{})
		if err != nil && waitingFor == nil {
			return nil, err
		}

		if err == nil {
			waitingFor = check(status)
		}
		if waitingFor == nil {
			return status, nil
		}
		if !sleep(ctx, checkEdgesEvery) {
			return nil, fmt.Errorf("%w; then repeat this command", waitingFor)
		}
	}
}
