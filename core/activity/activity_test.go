package activity

import (
	"math"
	"strconv"
	"testing"
	"time"

	"github.com/barrage-im/barrage/core/room"
	"github.com/barrage-im/barrage/core/room/msglog"
	"github.com/barrage-im/barrage/protocol/rpc"
)

func TestBusyRoomsAreFoundAmongManyQuietOnes(t *testing.T) {
	var r Rooms
	const start = 1_000 * windowMS
	for ms := range int64(10_000) {
		e := &room.Effects{Time: start + ms, Blocks: []msglog.Block{{Room: "mod:hot", Count: 9}}}
		for i := range int64(20) {
			e.Blocks = append(e.Blocks, msglog.Block{Room: "r" + strconv.FormatInt(ms*20+i, 10), Count: 1})
		}
		e.Blocks = append(e.Blocks, msglog.Block{Room: "hot", Count: 2})
		if ms%4 == 0 {
			e.Blocks = append(e.Blocks, msglog.Block{Room: "warm", Count: 1})
		}
		r.Applied(e)
		if len(r.current) > maxCounted {
			t.Fatalf("%d rooms are counted", len(r.current))
		}
	}
	top := r.Busiest(start + 10_000)
	if len(top) != rpc.BusiestRooms || top[0].Room != "hot" || top[1].Room != "warm" ||
		math.Abs(top[0].MessagesPerS-2000) > 20 || math.Abs(top[1].MessagesPerS-250) > 5 {
		t.Errorf("the busiest are %v", top)
	}
	if top := r.Busiest(start + 10_000 + 2*windowMS); len(top) != 0 {
		t.Errorf("after the last message: %v", top)
	}
}

func TestOldReportsDoNotCount(t *testing.T) {
	var e Edges
	now := time.Now()
	for i := range uint64(maxReports + 1) {
		if err := e.Record(&rpc.EdgeActivity{Incarnation: i}, now); (err != nil) != (i == maxReports) {
			t.Fatalf("report %d: %v", i, err)
		}
	}
	later := now.Add(rpc.ActivityStale + time.Millisecond)
	if err := e.Record(&rpc.EdgeActivity{Incarnation: math.MaxUint64, Clients: 7}, later); err != nil {
		t.Fatal(err)
	}
	if got := e.Fresh(later.Add(time.Second)); len(got) != 1 || got[0].Clients != 7 || got[0].AgeMs != 1000 {
		t.Errorf("got %d reports, the first is %v", len(got), got[0])
	}
}

func BenchmarkAMillionRooms(b *testing.B) {
	names := make([]string, 1_000_000)
	for i := range names {
		names[i] = "live:" + strconv.Itoa(i)
	}
	var r Rooms
	e := &room.Effects{Blocks: []msglog.Block{{Count: 1}}}
	for i := 0; b.Loop(); i++ {
		e.Blocks[0].Room = names[i%len(names)]
		r.Applied(e)
	}
}
