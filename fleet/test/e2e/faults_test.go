package e2e

import (
	"math/rand/v2"
	"os"
	"strconv"
	"testing"
	"time"

	"github.com/barrage-im/barrage/protocol/ops/need"
)

// seed returns the random seed for the faults of a run: BARRAGE_SEED, or the clock. It
// reproduces the faults and their timing, but not what the cluster is doing at those moments.
func seed(t *testing.T) uint64 {
	t.Helper()
	s := uint64(time.Now().UnixNano())
	if text := os.Getenv("BARRAGE_SEED"); text != "" {
		var err error
		if s, err = strconv.ParseUint(text, 10, 64); err != nil {
			t.Fatalf("BARRAGE_SEED: %v", err)
		}
	}
	t.Logf("BARRAGE_SEED=%d", s)
	return s
}

// between is a random time in a range.
func between(source *rand.Rand, least, most time.Duration) time.Duration {
	return least + time.Duration(source.Int64N(int64(most-least)))
}

// progress waits until n more messages were acknowledged: the cluster works.
func (l *load) progress(t *testing.T, n int64) time.Duration {
	t.Helper()
	start, from := time.Now(), l.acked.Load()
	for l.acked.Load() < from+n {
		if time.Since(start) > settle {
			for _, p := range l.cluster.all() {
				t.Logf("%s: metrics and goroutines are in %s", p.name, p.examine(t.Context()))
			}
			t.Fatalf("only %d messages were acknowledged within %s after the fault", l.acked.Load()-from, settle)
		}
		time.Sleep(20 * time.Millisecond) // real processes, real time
	}
	return time.Since(start)
}

// 200 publishers in 50 rooms pipeline and retry blindly while the leader, a
// follower, an edge and then all cores at once are killed and started again.
// What the clients saw proves C1 and C2 (docs/internals/fault-search.md).
func TestNothingIsLostDoubledOrReorderedUnderKills(t *testing.T) {
	need.Tier(t, need.Smoke)
	t.Parallel()
	s := seed(t)
	source := rand.New(rand.NewPCG(s, 1))
	c := startCluster(t, clusterOptions{shards: 8})
	l := startLoad(t, c, loadOptions{rooms: 50, perRoom: 4, pause: 200 * time.Millisecond, seed: s})
	l.progress(t, 500)

	restart := func(what string, victims ...*process) {
		time.Sleep(between(source, 200*time.Millisecond, time.Second)) // when the fault comes
		for _, p := range victims {
			p.kill()
		}
		away := between(source, 500*time.Millisecond, 3*time.Second)
		time.Sleep(away) // how long they are down
		launch(t, victims...)
		t.Logf("%s: away for %v, then 500 acknowledgements in %v", what, away.Round(time.Millisecond), l.progress(t, 500).Round(time.Millisecond))
	}
	leader := c.leader(t)
	restart("kill -9 the leader", c.cores[leader])
	restart("kill -9 a follower", c.cores[(c.leader(t)+1+source.IntN(coreCount-1))%coreCount])
	restart("kill -9 an edge", c.edges[source.IntN(edgeCount)])
	restart("kill -9 all cores at once", c.cores...)

	l.finish(t)
}
