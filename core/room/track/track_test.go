package track

import (
	"hash/maphash"
	"testing"

	"github.com/barrage-im/barrage/core/room/keyspace"
	"github.com/barrage-im/barrage/core/room/msglog"
	"github.com/barrage-im/barrage/core/room/txn/txntest"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/wire"
)

func TestReadOrdersByPosition(t *testing.T) {
	tx, store := txntest.New()
	logs, l, index := msglog.NewSet(tx, EntryOf), &msglog.Log{}, NewIndex(tx)
	logs.Create(l, "video")
	for i, at := range []uint32{900, 500, 100, 2000} {
		body := protocol.AppendDanmaku(protocol.AppendBody(nil, "ann", "", "", "x", nil), &wire.Danmaku{AtMs: at})
		l.Append(msglog.KeyHash{byte(i)}, protocol.BodyHash(body), nil, body)
		index.Add(l, &rpc.PublishView{Body: body})
	}
	l.Retract(&rpc.Moderate{Actor: "bob"}, 2)
	logs.CloseBlocks()
	logs.WriteDeferred(store)
	page, err := NewCatalog(maphash.MakeSeed()).Read(store, l.View(nil), 0, &rpc.TrackRequest{ToMs: 1000, Max: 10})
	if err != nil || len(page.Comments) != 2 || page.Comments[0].Seq != 3 || page.Comments[1].Seq != 1 {
		t.Errorf("page %v, error %v; want the seqs 3 and 1", page, err)
	}
	if err := msglog.Verify(store, EntryOf, []byte{keyspace.Comment, keyspace.Tombstone}); err != nil {
		t.Error(err)
	}
}
