// Package txntest lets tests drive one component of a room shard.
package txntest

import (
	"fmt"
	"testing"

	"github.com/barrage-im/barrage/core/machine"
	"github.com/barrage-im/barrage/core/machine/machinetest"
	"github.com/barrage-im/barrage/core/room/keyspace"
	"github.com/barrage-im/barrage/core/room/txn"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// New returns an entry at time 1000 and the newest level, whose writes go directly into an empty store.
func New() (*txn.Tx, *machinetest.Memory) {
	store := &machinetest.Memory{}
	return &txn.Tx{Shard: 1, Store: store, Batch: store, Index: 1, Time: 1000, Level: rpc.Level}, store
}

// Load passes the stored keys of a kind to a component, as a restart does.
func Load(t testing.TB, tx *txn.Tx, kind byte, load func(key, content []byte) bool) {
	t.Helper()
	err := keyspace.Scan(tx.Store, kind, func(key, value []byte) error {
		content, err := machine.OpenValue(key, value)
		if err == nil && !load(key[1:], content) {
			err = fmt.Errorf("stored key %q is invalid", key)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
}
