package room_test

import (
	"errors"
	"fmt"
	"maps"
	"testing"

	"github.com/barrage-im/barrage/core/machine"
	"github.com/barrage-im/barrage/core/room"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

func raiseLevel(level uint32) []byte {
	return encode(&rpc.Command{Op: &rpc.Command_RaiseLevel{RaiseLevel: &rpc.RaiseLevel{Level: level}}})
}

func TestLeaderRaisesTheLevel(t *testing.T) {
	r := newReplica()
	r.must(1000, fromEdge(laneAt{edge: 1, generation: 1, first: 1}, lease("e", 5000)))
	if r.Level() != 1 {
		t.Fatalf("a new shard is at level %d", r.Level())
	}
	if room.Known(raiseLevel(2)) {
		t.Error("an edge's command that stops replicas of the first release is accepted")
	}

	effects := r.must(1000, fromEdge(laneAt{edge: 1, generation: 1, first: 2}, raiseLevel(2)))
	checkEqual(t, "result of an edge's command", protocol.Code(effects.EdgeBatches[0].Results[0].Code), protocol.BadCommand)
	checkEqual(t, "level after an edge's command", r.Level(), 1)

	for _, level := range []uint32{2, 2, 1} { // a new leader may repeat the command
		effects = r.must(1000, fromLeader(raiseLevel(level)))
		checkEqual(t, fmt.Sprint("result of a raise to ", level), protocol.Code(effects.EdgeBatches[0].Results[0].Code), protocol.OK)
		checkEqual(t, fmt.Sprint("level after a raise to ", level), r.Level(), 2)
	}

	loaded := room.New(1)
	if err := loaded.Load(&r.store); err != nil {
		t.Fatal(err)
	}
	checkEqual(t, "loaded level", loaded.Level(), 2)
	checkEqual(t, "loaded time", loaded.Time(), r.Time())
}

func TestUnknownLevelStopsReplica(t *testing.T) {
	r := newReplica()
	r.must(1000, fromLeader(raiseLevel(2)))
	before := r.store.Clone()

	_, err := r.apply(1000, fromLeader(tick(), raiseLevel(rpc.Level+1)))
	if !errors.Is(err, machine.ErrNewer) {
		t.Errorf("Apply returned %v, want %v", err, machine.ErrNewer)
	}
	if key := before.Diff(&r.store); key != nil {
		t.Errorf("the refused entry has changed the key %q", key)
	}

	key := []byte{'m', byte(rpc.Level + 1)}
	r.store.Set(key, machine.EndValue(key, machine.BeginValue(nil)))
	if err := room.New(1).Load(&r.store); !errors.Is(err, machine.ErrNewer) {
		t.Errorf("loading a state of a newer level returned %v", err)
	}
}

func TestLevelIsReadFirst(t *testing.T) {
	r := newReplica()
	for _, key := range [][]byte{[]byte("block"), {'m'}, {'m', byte(rpc.Level + 1)}} {
		r.store.Set(key, machine.EndValue(key, append(machine.BeginValue(nil), "a new format"...)))
	}

	if err := room.New(1).Load(&r.store); !errors.Is(err, machine.ErrNewer) {
		t.Errorf("Load returned %v, want %v", err, machine.ErrNewer)
	}
	// A snapshot is verified before it is loaded.
	if err := room.New(1).Verify(&r.store); !errors.Is(err, machine.ErrNewer) {
		t.Errorf("Verify returned %v, want %v", err, machine.ErrNewer)
	}
}

// Release 0.4.0 reads the clock and then the level. It calls any other form of them corrupt.
func TestClockAndLevelKeepTheirForm(t *testing.T) {
	r := newReplica()
	r.must(1000, fromLeader(raiseLevel(rpc.Level)))

	got := map[string]string{}
	err := machine.Each(&r.store, 'm', 'n', func(key, value []byte) error {
		content, err := machine.OpenValue(key, value)
		got[string(key)] = string(content)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}

	want := map[string]string{"m": "\xe8\x07", string([]byte{'m', byte(rpc.Level)}): ""}
	if !maps.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
