package msglog

import (
	"errors"
	"slices"
	"testing"

	"github.com/barrage-im/barrage/core/machine"
	"github.com/barrage-im/barrage/core/room/keyspace"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// Skipping such a record would show a message that was removed.
func TestDamagedRemovalStopsReads(t *testing.T) {
	for name, keyOf := range map[string]func(path string) []byte{
		"tombstone": func(path string) []byte { return tombstoneKey(path, 2) },
		"purge":     func(path string) []byte { return purgeKey(path, "ann") },
	} {
		policy := rpc.EffectivePolicy(&rpc.Policy{})
		l, endEntry := newLog(t, policy)
		endEntry()
		l.tx.Batch.Set(keyOf(l.path), []byte("damaged"))

		if _, err := History(l.tx.Store, l.View(policy), 0, 0, 0, false); err == nil || err.Code != protocol.Corrupt {
			t.Errorf("history with a damaged %s: got %v, want corrupt", name, err)
		}

		_, err := ReadHidden(l.tx.Store, l.View(policy))
		wantCorrupt(t, "ReadHidden with a damaged "+name, err)

		l.rewriteBlocks(1, l.head, eraseBytes)
		wantCorrupt(t, "erasing with a damaged "+name, l.tx.Err())
	}
}

func TestMalformedBlockIsCorruptDespiteItsChecksum(t *testing.T) {
	hashes := make([]byte, blockRecord)
	key := blockKey("r", 1)
	open := func(content []byte) (block, error) {
		return openBlock(key, machine.EndValue(key, append(machine.BeginValue(nil), content...)))
	}

	for name, content := range map[string][]byte{
		"short header":   make([]byte, blockHeaderSize-1),
		"no records":     blockInfo{first: 1}.appendStart(nil),
		"missing hashes": append(blockInfo{first: 1, count: 2}.appendStart(nil), hashes...),
		"another seq":    append(blockInfo{first: 2, count: 1}.appendStart(nil), hashes...),
	} {
		if _, err := open(content); !errors.Is(err, machine.ErrCorrupt) {
			t.Errorf("%s: got %v, want %v", name, err, machine.ErrCorrupt)
		}
	}

	b, err := open(append(blockInfo{first: 1, count: 1}.appendStart(nil), hashes...))
	if err != nil {
		t.Fatal(err)
	}
	if err := new(sizedBlock).describe(b); !errors.Is(err, machine.ErrCorrupt) {
		t.Errorf("a missing record: got %v, want %v", err, machine.ErrCorrupt)
	}
}

// reopen decodes the stored record of a log.
func reopen(t *testing.T, l *Log) (*Log, error) {
	t.Helper()
	key := append([]byte{keyspace.Room}, l.name...)
	value, _, err := l.tx.Store.Get(key)
	if err != nil {
		t.Fatal(err)
	}
	return Open(key, value)
}

func TestRoomWithImpossibleRangeIsCorrupt(t *testing.T) {
	for name, damage := range map[string]func(*Log){
		"history from 0":         func(l *Log) { l.first = 0 },
		"history after the head": func(l *Log) { l.first = l.head + 2 },
		"keys from 0":            func(l *Log) { l.keys.first = 0 },
		"keys after the head":    func(l *Log) { l.keys.first = l.head + 2 },
	} {
		l, endEntry := newLog(t, rpc.EffectivePolicy(&rpc.Policy{}))
		endEntry()
		l.storesExtent = false // the extent has its own check
		damage(l)
		l.storeRecord(l.tx.Batch)

		if _, err := reopen(t, l); !errors.Is(err, machine.ErrCorrupt) {
			t.Errorf("%s: got %v, want %v", name, err, machine.ErrCorrupt)
		}
	}
}

func TestRoomWithoutItsLastBlockDoesNotLoad(t *testing.T) {
	l, endEntry := newLog(t, rpc.EffectivePolicy(&rpc.Policy{}))
	endEntry()
	l.tx.Batch.Delete(blockKey(l.path, 1))
	stored, err := reopen(t, l)
	if err != nil {
		t.Fatal(err)
	}

	if err := NewSet(l.tx, nil).LoadBlocks(slices.Values([]*Log{stored})); !errors.Is(err, machine.ErrCorrupt) {
		t.Errorf("got %v, want %v", err, machine.ErrCorrupt)
	}
}

func TestVerifyFindsBlockWithoutRoom(t *testing.T) {
	l, endEntry := newLog(t, rpc.EffectivePolicy(&rpc.Policy{}))
	endEntry()
	l.tx.Batch.Delete(append([]byte{keyspace.Room}, l.name...))

	if err := Verify(l.tx.Store, nil, nil); !errors.Is(err, machine.ErrCorrupt) {
		t.Errorf("got %v, want %v", err, machine.ErrCorrupt)
	}
}
