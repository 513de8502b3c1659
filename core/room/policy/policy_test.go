package policy

import (
	"testing"

	"github.com/barrage-im/barrage/core/room/keyspace"
	"github.com/barrage-im/barrage/core/room/txn/txntest"
	"github.com/barrage-im/barrage/protocol/rpc"
)

func TestTableIgnoresOlderVersion(t *testing.T) {
	tx, _ := txntest.New()
	table := New(tx)
	for _, version := range []uint32{2, 1} {
		table.Set(keyspace.Encode(&rpc.Policies{Version: uint64(version), Policies: []*rpc.Policy{{Pattern: "live:*", PublishRate: version}}}))
	}
	table = New(tx)
	txntest.Load(t, tx, keyspace.Policies, table.Load)
	if p := table.Match("live:1"); p.PublishRate != 2 || p.Fingerprint == table.Match("other").Fingerprint {
		t.Errorf("policy %v, want the rate 2 and its own fingerprint", p)
	}
}

func TestBucketHasAllowanceForPriority(t *testing.T) {
	p := &rpc.Policy{PublishRate: 10, PublishBurst: 1}
	b := NewBucket(p, 0)
	b.Take(p, 0, rpc.PriorityChat)
	b = UnpackBucket(b.Pack())
	if chat, reserved := b.Take(p, 40, rpc.PriorityChat), b.Take(p, 40, rpc.PriorityReserved); chat != 60 || reserved != 0 {
		t.Errorf("chat waits %d ms and a reserved kind %d, want 60 and 0", chat, reserved)
	}
}
