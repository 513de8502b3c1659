package members

import (
	"context"
	"time"

	"github.com/barrage-im/barrage/core/call"
	"github.com/barrage-im/barrage/core/control"
)

// otherIDsBackoff is the wait between two attempts of RemoveOtherIDs.
const otherIDsBackoff = time.Second

// RemoveOtherIDs joins again if the cluster has another ID of this node, which its own log did not show at the start. A
// start without the volume leaves such an ID behind. It returns when there is none, or ctx ends.
func (m *Manager) RemoveOtherIDs(ctx context.Context, cluster string) {
	for {
		catchUpCtx, cancel := context.WithTimeout(ctx, call.Timeout)
		err := m.cfg.CatchUp(catchUpCtx)
		cancel()

		if err == nil {
			var others []string // from the replica, because Set.State follows it only a moment later
			m.shards.ViewControl(func(c *control.Control) { others = otherIDs(c.State(), m.shards.Self()) })

			if len(others) == 0 || !m.Member() { // a node that is being removed must not add itself again
				return
			}
			_ = m.Join(ctx, cluster, nil) // control's leader logs why it has failed
		}

		select {
		case <-ctx.Done():
			return
		case <-time.After(otherIDsBackoff):
		}
	}
}
