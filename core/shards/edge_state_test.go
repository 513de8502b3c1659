package shards

import (
	"testing"

	"github.com/barrage-im/barrage/protocol/rpc"
)

func TestChangesAreKeptUpToALimit(t *testing.T) {
	s := newState()
	var seen []*EdgeState
	put := func(edge *rpc.Edge) *EdgeState {
		s.put(&rpc.ControlState{Version: uint64(len(seen) + 1), Edges: []*rpc.Edge{edge}})
		state, _ := s.ForEdges()
		seen = append(seen, state)
		return state
	}
	for i := range uint64(maxChanges + 2) {
		put(&rpc.Edge{Incarnation: i + 1})
	}
	last := seen[len(seen)-1]
	if changes, kept := last.Since(seen[1]); !kept || len(changes) != maxChanges {
		t.Errorf("%d changes, kept: %t", len(changes), kept)
	}
	if _, kept := last.Since(seen[0]); kept {
		t.Error("more changes are kept than the limit allows")
	}
	reported := put(&rpc.Edge{Incarnation: maxChanges + 2, Sessions: 7, Filters: []*rpc.FilterReport{{Name: "f"}}})
	if changes, kept := reported.Since(last); !kept || len(changes) != 0 {
		t.Errorf("a filter report makes %d changes for edges", len(changes))
	}
}
