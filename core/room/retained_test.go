package room_test

import (
	"fmt"
	"testing"

	"github.com/barrage-im/barrage/protocol/rpc"
)

func TestRetainedPredictsTrimming(t *testing.T) {
	for _, p := range []*rpc.Policy{{RetainMessages: 7}, {RetainBytes: 300}, {RetainAgeMs: 950}, {RetainMessages: 20, RetainBytes: 200, RetainAgeMs: 1500}} {
		r := newReplica()
		r.must(1000, fromEdge(laneAt{edge: 1, generation: 1, first: 1}, lease("e", 60_000)))
		for i := range uint64(30) {
			r.must(1000+100*int64(i), fromEdge(laneAt{edge: 1, generation: 1, first: 2 + i}, publish("a", "ann", fmt.Sprint(i), "hello")))
		}
		predicted, err := r.ListRetained("", 1)[0].Under(&r.store, rpc.EffectivePolicy(p), 4000)
		p.Pattern = "*"
		r.must(4000, fromLeader(policies(1, p)), fromEdge(laneAt{edge: 1, generation: 1, first: 32}, publish("a", "ann", "29", "hello"))) // a duplicate only touches the room
		if info, _ := r.Info("a"); err != nil || info.First == 1 || predicted != info.Head+1-info.First {
			t.Errorf("%v: predicted %d messages (%v), and %d to %d are left", p, predicted, err, info.First, info.Head)
		}
	}
}
