package replica

import (
	"errors"
	"testing"

	"github.com/barrage-im/barrage/core/machine"
	"github.com/barrage-im/barrage/core/machine/machinetest"
	"github.com/barrage-im/barrage/core/replica/store"
	"github.com/barrage-im/barrage/core/room"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// faultyRooms is the real machine, except that one step of a split fails.
type faultyRooms struct {
	*room.Shard
	failing string
}

func (f faultyRooms) Divide(split *rpc.Cut, key, value []byte) (parent, child []byte, err error) {
	if f.failing == "Divide" {
		return nil, nil, errInjected
	}
	return f.Shard.Divide(split, key, value)
}

func (f faultyRooms) FinishSplit(r machine.Reader, parent, child machine.Batch) error {
	if f.failing == "FinishSplit" {
		return errInjected
	}
	return f.Shard.FinishSplit(r, parent, child)
}

func (f faultyRooms) LoadDivided(parentState machine.Reader, child machine.Machine, childState machine.Reader) error {
	if f.failing == "LoadDivided" {
		return errInjected
	}
	return f.Shard.LoadDivided(parentState, child, childState)
}

// idleRooms returns an idle replica of shard 1 with a room on each side of splitOff.
func idleRooms(t *testing.T, failing string) *idleReplica {
	t.Helper()
	r := &idleReplica{t: t, cluster: newCluster(t, withRooms)}
	r.host = r.cluster.must(r.cluster.open("a", "", func(cfg *Config) {
		cfg.Machine = func(shard uint32) machine.Machine {
			if shard == 1 {
				return faultyRooms{room.New(shard), failing}
			}
			return room.New(shard)
		}
	}))
	r.Shard = r.host.Shard(1)

	eventually(t, "the first verification", r.verified.Load)

	raiseLevel := &rpc.Command{Op: &rpc.Command_RaiseLevel{RaiseLevel: &rpc.RaiseLevel{Level: rpc.Level}}}
	r.wantError(r.applyBatch(commands(0, 0, raiseLevel)), nil)
	r.wantError(r.applyBatch(publishes(1, "text", "away", "stay")), nil)
	return r
}

func (r *idleReplica) applyBatch(batch []byte) error {
	return r.applyEntry(r.appendEntry(string(room.AppendEntry(nil, 1, batch))))
}

func (r *idleReplica) applySplit() error {
	cmd := &rpc.CutShard{Cut: splitOff, FirstIndex: minStart, Members: []*rpc.ShardMember{{Id: "a", Address: r.node.cfg.Address, Voter: true}}}
	return r.applyBatch(commands(0, 0, &rpc.Command{Op: &rpc.Command_CutShard{CutShard: cmd}}))
}

func TestFailedSplitKeepsTheWholeState(t *testing.T) {
	t.Parallel()
	for failing, want := range map[string]error{"Divide": errInjected, "FinishSplit": errInjected, "LoadDivided": errInjected, "disk": ErrDiskFull} {
		t.Run(failing, func(t *testing.T) {
			r := idleRooms(t, failing)
			r.node.disk.stopped.Store(failing == "disk")

			r.wantError(r.applySplit(), want)

			if at, _ := r.node.store.Position(1); at.Generation != 0 {
				t.Error("the shard has switched to an incomplete copy")
			}
		})
	}
}

func TestSplitDoesNotReviveADeletedChild(t *testing.T) {
	t.Parallel()
	r := idleRooms(t, "")
	_, err := r.node.OpenShard(2)
	r.wantError(errors.Join(err, r.node.DeleteShard(2)), nil)

	r.wantError(r.applySplit(), nil)

	if empty, _ := r.node.store.Empty(store.ShardRange(2)); !empty {
		t.Error("the split has written to the deleted shard")
	}

	// A child is opened in the background, with changing held.
	eventually(t, "the node to finish its work", func() bool { return r.node.Scrub(t.Context()) == nil })
	r.node.changing.Lock()
	defer r.node.changing.Unlock()
	if r.node.Shard(2) != nil {
		t.Error("the deleted shard is open again")
	}
}

// A copy overwrites the shard's next generation, and the keys of the child.
func TestEarlyCopyBeginsOnlyWhenItIsSafe(t *testing.T) {
	t.Parallel()
	r := idleRooms(t, "")
	wantNoCopy := func(when string, split *rpc.Cut) {
		t.Helper()
		_, _ = r.PrepareSplit(split)

		r.unstored.mu.Lock()
		defer r.unstored.mu.Unlock()
		if r.unstored.copy != nil {
			t.Fatalf("a copy has begun %s", when)
		}
	}

	wantNoCopy("for another shard", &rpc.Cut{Id: 1, From: 3, To: 2})
	wantNoCopy("into the shard itself", &rpc.Cut{Id: 1, From: 1, To: 1})
	wantNoCopy("into the control shard", &rpc.Cut{Id: 1, From: 1, To: 0})

	r.wantError(r.setRestoring(true), nil)
	wantNoCopy("while a snapshot is installed", splitOff)
	r.wantError(r.setRestoring(false), nil)

	r.wantError(r.applySplit(), nil)
	wantNoCopy("after the split", splitOff)
}

func TestEarlyCopyRepeatsDeletionsOnBothSides(t *testing.T) {
	t.Parallel()
	parent := &machinetest.Memory{}
	for _, key := range []string{"a", "b1", "b2", "kept"} {
		parent.Set([]byte(key), nil)
	}
	child := parent.Clone()
	copied := copiedKeys{&splitCopy{parent: parent, child: child, writesChild: true, complete: true}}

	copied.Delete([]byte("a"))
	copied.DeleteRange([]byte("b"), []byte("c"))

	if parent.Len() != 1 || child.Len() != 1 {
		t.Errorf("the parent has %d keys and the child %d, want 1 each", parent.Len(), child.Len())
	}
}

func TestEarlyCopyIsDroppedIfItMissesAWrite(t *testing.T) {
	t.Parallel()
	r := idleRooms(t, "Divide")
	r.wantError(r.beginCopy(r.machine.(machine.Splitting), splitOff), nil)
	r.unstored.copy.complete = true
	r.wantError(r.applyBatch(publishes(1, "later", "away")), nil)

	r.wantError(r.storeApplied(), nil)

	if r.unstored.copy != nil {
		t.Error("the copy is kept")
	}
}
