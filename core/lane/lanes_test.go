package lane

import (
	"context"
	"errors"
	"log/slog"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/barrage-im/barrage/core/replica"
	"github.com/barrage-im/barrage/core/room"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// levelOne is a node whose shards stay at level 1.
type levelOne struct{}

func (levelOne) Open(uint32) *replica.Shard                  { return &replica.Shard{} }
func (levelOne) Leader(uint32) (id, address string, ok bool) { return "", "", false }

func testRouter(t *testing.T) *Router {
	return NewRouter(t.Context(), Config{Shards: levelOne{}}, slog.New(slog.DiscardHandler), prometheus.NewRegistry())
}

// testLanes are the lanes of a stream without a node. Tests add the pending proposals themselves.
func testLanes(t *testing.T, limit int) *lanes {
	return newLanes(testRouter(t), true, limit)
}

func (l *lanes) add(key laneKey, f pendingProposal) {
	l.mu.Lock()
	defer l.mu.Unlock()
	ln := l.laneLocked(key)
	ln.pending = append(ln.pending, f)
	l.bytes += f.cost
}

func results(generation, first uint64, n int) *rpc.ProposalResults {
	r := &rpc.ProposalResults{Shard: 1, Generation: generation, First: first}
	for range n {
		r.Results = append(r.Results, &rpc.Result{})
	}
	return r
}

var key = laneKey{edge: 7, shard: 1}

func TestResultsThatContinueLeaveTogether(t *testing.T) {
	l := testLanes(t, 1000)
	for i := range uint64(3) {
		l.add(key, pendingProposal{generation: 1, first: 1 + 2*i, count: 2, cost: 10})
	}
	l.respond(key, results(1, 1, 2))
	l.respond(key, results(1, 3, 4)) // for two proposals that were merged in the relay
	got := l.out.take(nil)
	mustEqual(t, "number of responses", len(got), 1)
	mustEqual(t, "first ordinal", got[0].results.GetFirst(), 1)
	mustEqual(t, "number of results", len(got[0].results.GetResults()), 6)
	mustEqual(t, "cost", got[0].cost, 30)
}

func TestResultsOfAGenerationThatWasResetAreDropped(t *testing.T) {
	l := testLanes(t, 1000)
	l.add(key, pendingProposal{generation: 1, first: 1, count: 2, cost: 10})
	l.reset(key, 1, protocol.NoLeader, resetWait())
	l.reset(key, 1, protocol.NoLeader, resetWait()) // reported only once
	l.respond(key, results(1, 1, 2))
	l.add(key, pendingProposal{generation: 2, first: 1, count: 1, cost: 10})
	l.respond(key, results(1, 1, 1))
	l.respond(key, results(2, 1, 1))
	got := l.out.take(nil)
	mustEqual(t, "number of responses", len(got), 2)
	mustEqual(t, "generation of the reset", got[0].reset.GetGeneration(), 1)
	mustEqual(t, "generation of the results", got[1].results.GetGeneration(), 2)
	if w := got[0].reset.GetRetryAfterMs(); w < 50 || w > 200 {
		t.Fatalf("the edge must wait %d ms, want 50 to 200", w)
	}
	l.release(got[0].cost + got[1].cost)
	if l.bytes != 0 {
		t.Fatalf("%d bytes were not released", l.bytes)
	}
}

func TestOutcomesOfAnEdgeBatch(t *testing.T) {
	done := &room.Effects{EdgeBatches: []room.EdgeBatchResult{{}, {Results: results(1, 1, 2).Results}}}
	fenced := &room.Effects{EdgeBatches: []room.EdgeBatchResult{{Reset: protocol.Fenced}}}
	for name, c := range map[string]struct {
		i       int
		effects any
		err     error
		want    protocol.Code
	}{
		"applied":   {1, done, nil, protocol.OK},
		"fenced":    {0, fenced, nil, protocol.Fenced},
		"unknown":   {0, nil, replica.ErrUnknown, protocol.NoLeader},
		"follower":  {0, nil, replica.ErrNotLeader, protocol.NotLeader},
		"disk full": {0, nil, replica.ErrDiskFull, protocol.DiskFull},
		"overload":  {0, nil, replica.ErrOverloaded, protocol.Overloaded},
	} {
		l := testLanes(t, 1000)
		l.add(key, pendingProposal{generation: 1, first: 1, count: 2, cost: 10})
		l.applied(key, 1, 1, 2, nil, c.i, c.effects, c.err)
		got := l.out.take(nil)
		mustEqual(t, name+": number of responses", len(got), 1)
		mustEqual(t, name+": has results", got[0].results != nil, c.want == protocol.OK)
		mustEqual(t, name+": code of the reset", protocol.Code(got[0].reset.GetCode()), c.want)
	}
}

func TestStreamWithTooMuchUnansweredIsNotRead(t *testing.T) {
	l := testLanes(t, 100)
	l.add(key, pendingProposal{generation: 1, first: 1, count: 1, cost: 90})
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := l.wait(ctx, 20); !errors.Is(err, context.Canceled) {
		t.Fatalf("did not wait: %v", err)
	}
	waited := make(chan error, 1)
	go func() { waited <- l.wait(t.Context(), 20) }()
	l.respond(key, results(1, 1, 1))
	select {
	case err := <-waited:
		t.Fatal("the budget was released before the answer was sent", err)
	default:
	}
	l.release(l.out.take(nil)[0].cost)
	if err := <-waited; err != nil {
		t.Fatal(err)
	}
	if err := l.wait(t.Context(), 1000); err != nil {
		t.Fatalf("a single proposal did not fit: %v", err)
	}
}

func TestLanesOverALostRelayAreReset(t *testing.T) {
	l := testLanes(t, 1000)
	lost, kept := &relay{address: "a"}, &relay{address: "b"}
	other := laneKey{edge: 7, shard: 2}
	l.add(key, pendingProposal{generation: 3, first: 1, count: 1, cost: 1, via: lost})
	l.add(other, pendingProposal{generation: 4, first: 1, count: 1, cost: 1, via: kept})
	l.add(laneKey{edge: 7, shard: 3}, pendingProposal{generation: 5, first: 1, count: 1, cost: 1})
	l.resetVia(func(via *relay) bool { return via == lost }, 0)
	got := l.out.take(nil)
	mustEqual(t, "number of responses", len(got), 1)
	mustEqual(t, "shard of the reset", got[0].reset.GetShard(), 1)
	mustEqual(t, "generation of the reset", got[0].reset.GetGeneration(), 3)
}
