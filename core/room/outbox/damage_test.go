package outbox

import (
	"testing"

	"github.com/barrage-im/barrage/core/machine"
	"github.com/barrage-im/barrage/core/room/audit"
	"github.com/barrage-im/barrage/core/room/keyspace"
	"github.com/barrage-im/barrage/core/room/msglog"
	"github.com/barrage-im/barrage/core/room/txn/txntest"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// withWebhook returns an empty outbox that has one webhook.
func withWebhook(t *testing.T) (*Outbox, *rpc.Webhook) {
	t.Helper()
	tx, _ := txntest.New()
	o := New(tx, audit.New(tx))
	webhook := &rpc.Webhook{Name: "w", Events: []string{rpc.EventMessagePublished}}
	if code := o.SetWebhooks(keyspace.Encode(&rpc.Webhooks{Version: 1, Webhooks: []*rpc.Webhook{webhook}})); code != protocol.OK {
		t.Fatal(code)
	}
	return o, webhook
}

// The events behind a cursor are deleted, although another replica could deliver them.
func TestCursorDoesNotPassDamage(t *testing.T) {
	damaged := []byte("damaged")
	event := &record{room: "r", occupied: true}

	for name, damage := range map[string]func(b machine.Batch, next uint64){
		"numbers": func(b machine.Batch, _ uint64) { b.Set([]byte{keyspace.Numbers}, damaged) },
		"origins": func(b machine.Batch, _ uint64) { b.Set([]byte{keyspace.Origins}, damaged) },
		"event":   func(b machine.Batch, next uint64) { b.Set(eventKey(0, next), damaged) },
		"gap":     func(b machine.Batch, next uint64) { keyspace.Put(b, eventKey(0, next+1), event.append(nil)) },
	} {
		o, webhook := withWebhook(t)
		next := o.queues[0].next()
		damage(o.tx.Batch, next)

		_, cursor, err := Events(o.tx.Store, o.tx.Shard, webhook, 0, next-1, Retention{})
		if err == nil || err.Code != protocol.Corrupt {
			t.Errorf("%s: got %v, want corrupt", name, err)
		}
		if cursor != next-1 {
			t.Errorf("%s: the cursor is %d, want %d", name, cursor, next-1)
		}
	}
}

func TestInconsistentEventDoesNotLoad(t *testing.T) {
	tx, _ := txntest.New()
	logs := map[string]*msglog.Log{"r": {}}
	msglog.NewSet(tx, nil).Create(logs["r"], "r")
	epoch := logs["r"].Epoch()
	encode := func(room string, epoch uint64) []byte {
		return (&record{room: room, epoch: epoch, first: 1, count: 1}).append(nil)
	}

	for name, tc := range map[string]struct {
		gap     uint64
		content []byte
		want    bool
	}{
		"intact":        {content: encode("r", epoch), want: true},
		"after a gap":   {content: encode("r", epoch), gap: 1},
		"truncated":     {content: encode("r", epoch)[:3]},
		"unknown room":  {content: encode("other", epoch)},
		"another epoch": {content: encode("r", epoch+1)},
	} {
		o, _ := withWebhook(t)
		key := eventKey(0, o.queues[0].next()+tc.gap)
		if got := o.LoadRecord(key[1:], tc.content, func(room string) *msglog.Log { return logs[room] }); got != tc.want {
			t.Errorf("%s: loaded is %t, want %t", name, got, tc.want)
		}
	}
}

func TestInconsistentWebhookDoesNotLoad(t *testing.T) {
	o, webhook := withWebhook(t)
	cursors := make([]byte, rpc.EventQueues)

	if o.LoadCursors([]byte("other"), cursors) {
		t.Error("the cursors of an unknown webhook were loaded")
	}
	if o.LoadCursors([]byte(webhook.Name), cursors[1:]) {
		t.Error("too few cursors were loaded")
	}
	if o.LoadWebhooks(nil, []byte{0xff}) {
		t.Error("a malformed table was loaded")
	}
}
