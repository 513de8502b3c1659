package room_test

import (
	"errors"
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
	r.must(1000, section(1, 1, 1, lease("e", 5000)))
	if r.Level() != 1 {
		t.Fatalf("a new shard is at level %d", r.Level())
	}
	if room.Known(raiseLevel(2)) {
		t.Error("an edge's command that stops replicas of the first release is accepted")
	}
	if e := r.must(1000, section(1, 1, 2, raiseLevel(2))); protocol.Code(e.Sections[0].Results[0].Code) != protocol.BadCommand || r.Level() != 1 {
		t.Errorf("an edge's command has raised the level: %v, level %d", e.Sections[0].Results, r.Level())
	}
	for _, level := range []uint32{2, 2, 1} { // a new leader may repeat the command
		if e := r.must(1000, section(0, 0, 1, raiseLevel(level))); e.Sections[0].Results[0].Code != 0 || r.Level() != 2 {
			t.Errorf("the leader raises the level to %d: %v, level %d", level, e.Sections[0].Results, r.Level())
		}
	}
	loaded := room.New(1)
	if err := loaded.Load(&r.store); err != nil || loaded.Level() != 2 || loaded.Time() != r.Time() {
		t.Errorf("loaded: %v, level %d, time %d", err, loaded.Level(), loaded.Time())
	}
}

func TestUnknownLevelStopsReplica(t *testing.T) {
	r := newReplica()
	r.must(1000, section(0, 0, 1, raiseLevel(2)))
	before := r.store.Clone()
	if _, err := r.apply(1000, section(0, 0, 1, tick(), raiseLevel(rpc.Level+1))); !errors.Is(err, machine.ErrNewer) || !before.Same(&r.store) {
		t.Errorf("Apply returned %v", err)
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
	r.must(1000, section(0, 0, 1, raiseLevel(rpc.Level)))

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
