package room_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/barrage-im/barrage/core/room"
	"github.com/barrage-im/barrage/protocol/rpc"
)

func traced(edge, generation, first uint64, traces []*rpc.Trace, commands ...[]byte) []byte {
	return room.AppendEdgeBatch(nil, edge, generation, first, room.AppendTraces(rpc.PackCommands(commands...), traces))
}

// The block shows its readers which messages are traced. The state must be the same as without traces.
func TestTracesReachReadersAndChangeNothing(t *testing.T) {
	commands := [][]byte{lease("e", 5000), publish("a", "u", "1", "x"), publish("b", "u", "1", "x"), publish("a", "u", "2", "y"), publish("a", "u", "1", "x")}
	plain, with := newReplica(), newReplica()
	plain.must(1000, fromEdge(laneAt{edge: 1, generation: 1, first: 1}, commands...))
	e := with.must(1000, traced(1, 1, 1, []*rpc.Trace{
		{Ordinal: 1, Context: []byte("lease")},
		{Ordinal: 3, Context: []byte("b1")},
		{Ordinal: 4, Context: []byte("a2")},
		{Ordinal: 5, Context: []byte("again")},
		{Ordinal: 99, Context: []byte("none")},
		{Ordinal: 2, Context: make([]byte, 1000)},
	}, commands...))
	var got []string
	for _, b := range e.Blocks {
		for _, m := range b.Traces {
			got = append(got, fmt.Sprintf("%s %d %s", b.Room, m.GetSeq(), m.GetContext()))
		}
	}
	if want := []string{"a 2 a2", "b 1 b1"}; !slices.Equal(got, want) {
		t.Errorf("traced: %q, want %q", got, want)
	}
	if !with.store.Same(&plain.store) {
		t.Error("the stored state differs")
	}
	if e := with.must(1000, fromEdge(laneAt{edge: 1, generation: 1, first: 6}, publish("a", "u", "3", "z"))); len(e.Blocks[0].Traces) != 0 {
		t.Error("the next block has traces of the previous one")
	}
}
