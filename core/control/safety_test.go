package control_test

import (
	"errors"
	"testing"

	"github.com/barrage-im/barrage/core/control"
	"github.com/barrage-im/barrage/core/machine"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// These records have a valid checksum, as after a bug in the code that wrote them.
func TestMalformedRecordsAreNotLoaded(t *testing.T) {
	for _, key := range []string{"m", "i", "p", "na", "e12345678", "a12345678", "va", "k", "x", "X", "ua", "M", "s", "w", "o", "y", "b1"} {
		r := newReplica()
		r.must(t, 1000, initCluster())
		r.store.Set([]byte(key), machine.EndValue([]byte(key), append(machine.BeginValue(nil), 0xff)))

		if err := r.Load(&r.store); !errors.Is(err, machine.ErrCorrupt) {
			t.Errorf("record %q: got %v, want %v", key, err, machine.ErrCorrupt)
		}
	}
}

// A commit replaces a shard for good, so only the recovery that has the reservation may make it.
func TestRecoveryNeedsItsReservation(t *testing.T) {
	r := newReplica()
	r.must(t, 1000, initCluster(), putNode(levelNode("n1", rpc.Level, nil)))
	for level := uint32(2); level <= rpc.LevelRecovery; level++ {
		r.must(t, 1000, raiseLevel(level))
	}
	next := control.NextShard(r.State())
	reserve := func(shard uint32) *rpc.RecoveryStep {
		return &rpc.RecoveryStep{Step: &rpc.RecoveryStep_Reserve{Reserve: shard}}
	}
	commit := func(from, to uint32, node string) *rpc.RecoveryStep {
		return &rpc.RecoveryStep{Node: node, Step: &rpc.RecoveryStep_Commit{Commit: &rpc.Cut{Id: 1, From: from, To: to, Recovery: true}}}
	}

	for _, tc := range []struct {
		name     string
		step     *rpc.RecoveryStep
		accepted bool
	}{
		{"reserve a shard in use", reserve(2), false},
		{"reserve", reserve(next), true},
		{"abort", &rpc.RecoveryStep{Step: &rpc.RecoveryStep_Abort{Abort: next}}, true},
		{"commit after the abort", commit(1, next, "n1"), false},
		{"commit into the control shard", commit(1, 0, "n1"), false},
		{"reserve again", reserve(next + 1), true},
		{"commit on an unknown node", commit(1, next+1, "n9"), false},
		{"commit for an unknown shard", commit(99, next+1, "n1"), false},
		{"commit", commit(1, next+1, "n1"), true},
		{"repeat the commit", commit(1, next+1, "n1"), true},
	} {
		got := codes(r.must(t, 1000, &rpc.ControlCommand{Op: &rpc.ControlCommand_RecoveryStep{RecoveryStep: tc.step}}))
		if (got == "ok") != tc.accepted {
			t.Fatalf("%s: got %s, want it accepted: %t", tc.name, got, tc.accepted)
		}
	}
}
