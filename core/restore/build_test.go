package restore

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/barrage-im/barrage/core/control"
	"github.com/barrage-im/barrage/core/datadir"
	"github.com/barrage-im/barrage/core/machine"
	"github.com/barrage-im/barrage/core/machine/machinetest"
	"github.com/barrage-im/barrage/core/replica"
	"github.com/barrage-im/barrage/core/room/keyspace"
	"github.com/barrage-im/barrage/protocol/rpc"
)

func TestRestoredShardIsComparedWithItsSource(t *testing.T) {
	sanction := []byte{keyspace.Sanction, 1}
	block := []byte{keyspace.Block, 1}
	source := &machinetest.Memory{}
	keyspace.Put(source, sanction, []byte("ban"))
	keyspace.Put(source, block, []byte("hello"))

	part := &Part{}
	part.ID = 1
	if err := part.count(func(visit visitor) error { return machine.All(source, visit) }); err != nil {
		t.Fatal(err)
	}
	choice := Choice{ID: 1, Counts: part.Counts, history: part, settings: part}
	if err := compare(source, choice); err != nil {
		t.Fatalf("an exact copy: %v", err)
	}

	for name, change := range map[string]func(machine.Batch){
		"a changed sanction": func(b machine.Batch) { keyspace.Put(b, sanction, []byte("mute")) },
		"a changed message":  func(b machine.Batch) { keyspace.Put(b, block, []byte("hullo")) },
		"a missing message":  func(b machine.Batch) { b.Delete(block) },
	} {
		restored := source.Clone()
		change(restored)
		if compare(restored, choice) == nil {
			t.Errorf("a copy with %s was accepted", name)
		}
	}

	choice.Rooms++
	if compare(source, choice) == nil {
		t.Error("a copy with fewer rooms than planned was accepted")
	}
}

func TestRestoreFailsIfTheSourceChangesAfterPlanning(t *testing.T) {
	cfg := replicaConfig(&datadir.Member{Node: "n1", Cluster: "c", Shards: []uint32{1}}, t.TempDir())
	cfg.Address = "127.0.0.1:1" // nothing connects to it
	node, err := replica.Create(cfg, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	defer node.Close()

	emptied := &Part{source: &Source{}, read: func(visitor) error { return nil }}
	build := &Build{Plan: &Plan{Shards: []Choice{{settings: emptied}}}}
	_, err = build.fillRooms(t.Context(), node, Choice{ID: 1, Counts: Counts{Rooms: 1}, history: emptied, settings: emptied})
	if err == nil || !strings.Contains(err.Error(), "differs from its source") {
		t.Errorf("room shard: got %v, want an error about the difference", err)
	}

	changed := &Part{source: &Source{}, read: controlOf(t, "after")}
	if err := changed.count(controlOf(t, "before")); err != nil {
		t.Fatal(err)
	}
	build.Plan.Shards = []Choice{{Counts: changed.Counts, settings: changed}}
	err = build.fill(t.Context(), node, &datadir.Member{Node: "n1", Cluster: "c"})
	if err == nil || !strings.Contains(err.Error(), "differs from its source") {
		t.Errorf("control shard: got %v, want an error about the difference", err)
	}
}

// controlOf returns a function that reads the control shard of a new cluster.
func controlOf(t *testing.T, cluster string) func(visitor) error {
	t.Helper()
	placements := []*rpc.Placement{{Name: "default", Shards: []uint32{1}, Survive: "zone"}}
	command := &rpc.ControlCommand{Op: &rpc.ControlCommand_Init{Init: &rpc.Init{Cluster: cluster, Placements: placements}}}
	content := keyspace.Encode(&rpc.ControlEntry{TimeMs: 1, Commands: []*rpc.ControlCommand{command}})
	entry := machine.EndEntry(append(machine.BeginEntry(nil), content...), 0)

	store := &machinetest.Memory{}
	if _, err := control.New().Apply(1, entry, store); err != nil {
		t.Fatal(err)
	}
	return func(visit visitor) error { return machine.All(store, visit) }
}
