package msglog

import (
	"errors"
	"fmt"
	"testing"

	"github.com/barrage-im/barrage/core/machine"
	"github.com/barrage-im/barrage/core/room/keyspace"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/wire"
)

// newLogOfBlocks returns a stored log with the messages 1 to 3 in one block, and 4 to 7 in a block each.
func newLogOfBlocks(t *testing.T) *Log {
	t.Helper()
	l, endEntry := newLog(t, rpc.EffectivePolicy(nil))
	endEntry()

	for l.head < 7 {
		text := fmt.Sprint("message ", l.head+1)
		body := protocol.AppendBody(nil, "ann", "", "", text, nil)
		l.tx.Index++
		l.Append(l.set.HashKey([]byte("ann"), []byte(text)), protocol.BodyHash(body), nil, body)
		endEntry()
	}
	return l
}

// blockDamages are the ways to damage a block of one message.
var blockDamages = map[string]func(l *Log, seq uint64){
	"missing":      func(l *Log, seq uint64) { l.tx.Batch.Delete(blockKey(l.path, seq)) },
	"bad checksum": func(l *Log, seq uint64) { l.tx.Batch.Set(blockKey(l.path, seq), []byte("damaged")) },
	"no record": func(l *Log, seq uint64) {
		header := blockInfo{first: seq, time: l.tx.Time, count: 1}.appendStart(nil)
		keyspace.Put(l.tx.Batch, blockKey(l.path, seq), append(header, make([]byte, blockRecord)...))
	},
}

func wantCorrupt(t *testing.T, operation string, err error) {
	t.Helper()
	refusal, _ := errors.AsType[*protocol.Error](err)
	if refusal != nil && refusal.Code == protocol.Corrupt {
		return
	}
	if !errors.Is(err, machine.ErrCorrupt) {
		t.Errorf("%s: got %v, want corrupt", operation, err)
	}
}

func TestDamagedBlockFailsReads(t *testing.T) {
	for name, damage := range blockDamages {
		// A binary search for the oldest message visits block 4, but not block 6.
		for _, seq := range []uint64{4, 6} {
			t.Run(fmt.Sprint(name, " at ", seq), func(t *testing.T) {
				l := newLogOfBlocks(t)
				store := l.tx.Store
				view := l.View(nil)
				damage(l, seq)

				_, err := ReadMessage(store, view, seq, l.tx.Time)
				wantCorrupt(t, "ReadMessage", err)
				wantCorrupt(t, "EachMessage", EachMessage(store, view, []uint64{1, seq}, func(*wire.Message) {}))

				ignore := func(uint64, protocol.RecordMark, []byte) {}
				wantCorrupt(t, "EachRecord across the block", EachRecord(store, view, 1, ignore))
				wantCorrupt(t, "EachRecord from the block", EachRecord(store, view, seq, ignore))

				// The end of a backlog of one byte is found by reading all blocks.
				view.backlog.bytes = 1
				_, _, err = HistoryAt(store, view, TimeQuery{Limit: 1})
				wantCorrupt(t, "HistoryAt with a backlog", err)

				smaller := rpc.EffectivePolicy(&rpc.Policy{RetainBytes: l.bytes - 1})
				_, countErr := l.Retained().Under(store, smaller, l.tx.Time)
				wantCorrupt(t, "Under", countErr)
			})
		}
	}
}

func TestDamagedBlockFailsSearchByTime(t *testing.T) {
	for _, name := range []string{"missing", "bad checksum"} {
		l := newLogOfBlocks(t)
		blockDamages[name](l, 4)

		_, _, err := HistoryAt(l.tx.Store, l.View(nil), TimeQuery{Limit: 1})
		wantCorrupt(t, name, err)
	}
}

func TestUndecodableMessageIsCorrupt(t *testing.T) {
	l := newLogOfBlocks(t)
	key := blockKey(l.path, 4)
	content, err := keyspace.Read(l.tx.Store, key)
	if err != nil {
		t.Fatal(err)
	}

	// The checksum and the length of the record stay valid.
	_, message, _, _ := protocol.NextRecord(content[blockHeaderSize+blockRecord:])
	clear(message)
	keyspace.Put(l.tx.Batch, key, content)

	_, refusal := ReadMessage(l.tx.Store, l.View(nil), 4, l.tx.Time)
	wantCorrupt(t, "ReadMessage", refusal)
}

func TestDamagedBlockFailsErasing(t *testing.T) {
	for name, damage := range blockDamages {
		for place, seqs := range map[string]pass{
			"start":  {from: 5, to: 7},
			"middle": {from: 1, to: 7},
			"end":    {from: 5, to: 5},
		} {
			l := newLogOfBlocks(t)
			damage(l, 5)

			l.rewriteBlocks(seqs.from, seqs.to, eraseBytes)
			wantCorrupt(t, name+" at the "+place+" of a pass", l.tx.Err())
		}
	}
}
