package txn

import (
	"errors"
	"fmt"
	"testing"

	"github.com/barrage-im/barrage/core/machine"
	"github.com/barrage-im/barrage/core/machine/machinetest"
	"github.com/barrage-im/barrage/core/room/keyspace"
)

func TestOverlayShowsOwnWrites(t *testing.T) {
	store := &machinetest.Memory{}
	keyspace.Put(store, []byte("va"), []byte{1})
	keyspace.Put(store, []byte("vc"), []byte{3})
	tx := &Tx{Store: store, Batch: &machinetest.Memory{}}
	tx.Remove([]byte("va"))
	tx.Write([]byte("vb"), []byte{2})
	if got := fmt.Sprintf("%s", tx.KeysAfter([]byte("v"), 5)); got != "[b c]" || tx.ReadNumber([]byte("vb")) != 2 || !tx.Urgent {
		t.Errorf("keys %s, urgent %t; want [b c] and an urgent write", got, tx.Urgent)
	}
	if tx.HasKey('v', func(name string) bool { return name == "a" }) {
		t.Error("a removed key was found")
	}
	store.Set([]byte("vc"), []byte("damaged"))
	tx.Read([]byte("vc"))
	if !errors.Is(tx.Err(), machine.ErrCorrupt) {
		t.Errorf("error %v after a damaged value", tx.Err())
	}
}
