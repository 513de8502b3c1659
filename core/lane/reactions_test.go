package lane

import (
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/core/replica"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

func reaction(t *testing.T) []byte {
	t.Helper()
	b, err := proto.Marshal(&rpc.Command{Op: &rpc.Command_React{React: &rpc.React{Room: "lobby"}}})
	if err != nil {
		t.Fatal(err)
	}
	return b
}

func TestReactionsStayOutOfALogOfLevel1(t *testing.T) {
	command := reaction(t)
	p := &rpc.Proposal{Shard: 1, Generation: 1, First: 1, Commands: rpc.PackCommands(command)}
	if _, _, err := checkProposal(7, p, &replica.Shard{}); status.Code(err) != codes.FailedPrecondition {
		t.Errorf("the proposal was answered with %v", err)
	}
}

func TestReactionBeforeItsLevelResetsOnlyItsLane(t *testing.T) {
	react := rpc.PackCommands(reaction(t))
	other := laneKey{edge: key.edge, shard: 2}
	for stream, forward := range map[string]bool{"attach": true, "relay": false} {
		l := newLanes(testRouter(t), forward, 1000)
		l.add(other, pendingProposal{generation: 1, first: 1, count: 1})
		for _, generation := range []uint64{2, 2, 1} { // the first reset also covers the other two
			if err := l.propose(t.Context(), key.edge, &rpc.Proposal{Shard: key.shard, Generation: generation, First: 1, Commands: react}); err != nil {
				t.Fatalf("the %s has ended: %v", stream, err)
			}
		}
		want := &rpc.LaneReset{Shard: key.shard, Generation: 2, Code: uint32(protocol.Unavailable), RetryAfterMs: uint64(resetWaitMax.Milliseconds())}
		if got := l.out.take(nil); len(got) != 1 || !proto.Equal(got[0].reset, want) {
			t.Errorf("%s: got %+v, want only %v", stream, got, want)
		}
		if len(l.byKey[other].pending) != 1 {
			t.Errorf("%s: another lane has lost its proposal", stream)
		}
	}
}
