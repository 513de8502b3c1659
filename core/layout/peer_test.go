package layout

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/barrage-im/barrage/core/call"
)

// A namedPeer tells a test's request which node it is sent to.
type namedPeer struct {
	Peer
	name string
}

func TestCallFollowsElection(t *testing.T) {
	const election = 1500 * time.Millisecond
	for name, tt := range map[string]struct {
		silent, elected string
		least, most     time.Duration
	}{
		"the leader is partitioned": {silent: "c2", elected: "c3", least: election, most: election + electionPoll},
		"there is no leader":        {most: minBackoff},
		"nobody is elected":         {silent: "c2", least: call.Timeout, most: call.Timeout},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				ctx, cancel := context.WithTimeout(t.Context(), call.Timeout)
				defer cancel()
				began, nodes := time.Now(), []string{"c1", "c2", "c3"}
				request := followElection(len(nodes), func(ctx context.Context, p Peer) error {
					switch node := p.(namedPeer).name; {
					case node == tt.silent:
						<-ctx.Done()
						return ctx.Err()
					case node == tt.elected && time.Since(began) >= election:
						cancel()
						return nil
					}
					return errNotLeader
				})
				var calls sync.WaitGroup
				for i, node := range nodes {
					calls.Go(func() { _ = request(ctx, i, namedPeer{name: node}) })
				}
				calls.Wait()
				if took := time.Since(began); took < tt.least || took > tt.most {
					t.Errorf("the call took %v, want %v to %v", took, tt.least, tt.most)
				}
			})
		})
	}
}
