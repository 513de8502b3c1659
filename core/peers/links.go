package peers

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc"

	"github.com/barrage-im/barrage/protocol/rpc"
)

const (
	// testEvery is the time between two tests of the links. It is as long as a test may take.
	testEvery = 2 * time.Second
	// PaddingBytes is more than one Ethernet packet holds.
	PaddingBytes = 1500
	// silentAfter is how many tests in a row a peer must fail. One may fail because this process was paused.
	silentAfter = 2
)

// Links finds the members that do not respond to this node. Raft's heartbeats and the voters' probes are small, and have connections
// of their own. So it calls each member over the connection that carries real requests, and then with a request that fills a packet.
type Links struct {
	pool *Pool
	// padded has connections only for the large request. If that is lost, everything behind it on its connection waits.
	padded    *Pool
	lastHeard func(id string) time.Time

	mu       sync.Mutex          // guards the field below
	failures map[string]failures // of the peers that have failed the last test, by id
}

// failures counts the last tests in a row that a peer has failed.
type failures struct {
	all        int
	whileHeard int // the last of them, during which it has answered probes
}

// NewLinks returns the links of a pool. Run closes the connections that it opens. lastHeard returns when a peer has last answered a probe.
func NewLinks(pool *Pool, lastHeard func(id string) time.Time) *Links {
	return &Links{pool: pool, padded: NewPool(pool.shards, pool.creds, pool.dial, pool.log, pool.opts...), lastHeard: lastHeard}
}

// Run tests the links until ctx ends.
func (l *Links) Run(ctx context.Context) {
	tick := time.NewTicker(testEvery)
	defer tick.Stop()
	defer l.padded.Close()

	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}

		began := time.Now()
		l.padded.Prune(l.pool.shards.State())

		var failedSmall []string
		var small sync.WaitGroup
		small.Go(func() { failedSmall = testMembers(ctx, l.pool, 0) })
		failedLarge := testMembers(ctx, l.padded, PaddingBytes)
		small.Wait()

		l.record(slices.Concat(failedSmall, failedLarge), began)
	}
}

// testMembers returns the members that do not respond over a pool's connections.
func testMembers(ctx context.Context, pool *Pool, padding int) (failed []string) {
	request := &rpc.ClockRequest{Padding: make([]byte, padding)}
	_, failed = CallOthers(ctx, pool, func(ctx context.Context, peer rpc.PeerClient) (*rpc.ClockResponse, error) {
		// The call waits for its connection, so that a backoff after the peer's restart does not count as a failure.
		return peer.Clock(ctx, request, grpc.WaitForReady(true))
	})
	return failed
}

// record notes which peers have failed a test.
func (l *Links) record(failed []string, began time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()

	next := map[string]failures{}
	for _, id := range failed {
		count := failures{all: l.failures[id].all + 1}
		if l.lastHeard(id).After(began) {
			count.whileHeard = l.failures[id].whileHeard + 1
		}
		next[id] = count
	}
	l.failures = next
}

// SilentPeers returns the members that have failed the last tests, sorted by id.
func (l *Links) SilentPeers() (silent []*rpc.SilentPeer) {
	l.mu.Lock()
	defer l.mu.Unlock()

	for _, id := range slices.Sorted(maps.Keys(l.failures)) {
		// A peer that stops or starts answers probes during one failed test, but not during two.
		if count := l.failures[id]; count.all >= silentAfter {
			silent = append(silent, &rpc.SilentPeer{Id: id, AnswersProbes: count.whileHeard >= silentAfter})
		}
	}
	return silent
}
