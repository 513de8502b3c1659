package outbox

import (
	"testing"

	"github.com/barrage-im/barrage/core/room/audit"
	"github.com/barrage-im/barrage/core/room/keyspace"
	"github.com/barrage-im/barrage/core/room/msglog"
	"github.com/barrage-im/barrage/core/room/txn/txntest"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

func TestRecordPinsLogUntilDelivered(t *testing.T) {
	tx, store := txntest.New()
	o, w := New(tx, audit.New(tx)), &rpc.Webhook{Name: "w", Events: []string{rpc.EventMessagePublished}}
	if code := o.SetWebhooks(keyspace.Encode(&rpc.Webhooks{Version: 1, Webhooks: []*rpc.Webhook{w}})); code != protocol.OK {
		t.Fatal(code)
	}
	logs, l := msglog.NewSet(tx, nil), &msglog.Log{}
	logs.Create(l, "r")
	l.Append(msglog.KeyHash{}, 0, nil, protocol.AppendBody(nil, "ann", "", "", "hello", nil))
	blocks := logs.CloseBlocks()
	o.AddRoom(&Room{}, Change{Log: l, Block: &blocks[0]})
	logs.WriteDeferred(store)

	queue := uint32(QueueOf("r"))
	batches, cursor, err := Events(store, tx.Shard, w, queue, 0, Retention{})
	if err != nil || len(batches) != 1 || batches[0].Events[0].User != "ann" {
		t.Fatalf("batches %v, error %v; want ann's message", batches, err)
	}
	for _, want := range []int{1, 0} {
		o.Trim(func(string) {})
		if pins, _ := l.Pins(); pins != want {
			t.Errorf("%d pins, want %d", pins, want)
		}
		o.Delivered(keyspace.Encode(&rpc.EventsDelivered{Cursors: []*rpc.EventsCursor{{Webhook: "w", Queue: queue, Cursor: cursor}}}))
	}
}
