package outbox

import (
	"errors"
	"syscall"
	"testing"

	"github.com/barrage-im/barrage/core/machine"
	"github.com/barrage-im/barrage/core/machine/machinetest"
	"github.com/barrage-im/barrage/core/room/keyspace"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// truncated is the first byte of a longer varint.
var truncated = []byte{0x80}

var valueDamages = map[string]func(b machine.Batch, key []byte){
	"bad checksum": func(b machine.Batch, key []byte) { b.Set(key, []byte("damaged")) },
	"truncated":    func(b machine.Batch, key []byte) { keyspace.Put(b, key, truncated) },
}

// unreadableStore fails every read.
type unreadableStore struct{}

func (unreadableStore) Get([]byte) ([]byte, bool, error) { return nil, false, syscall.EIO }

func (unreadableStore) Scan(_, _ []byte, _ bool, _ func(key, value []byte) bool) error {
	return syscall.EIO
}

func TestDamageFailsSplit(t *testing.T) {
	if _, _, err := SplitRecord(&rpc.Cut{}, eventKey(0, 1), nil, truncated); !errors.Is(err, machine.ErrCorrupt) {
		t.Errorf("event: got %v, want %v", err, machine.ErrCorrupt)
	}

	for name, kind := range map[string]byte{"origins": keyspace.Origins, "numbers": keyspace.Numbers} {
		if _, err := new(StreamSplit).Add([]byte{kind}, truncated); !errors.Is(err, machine.ErrCorrupt) {
			t.Errorf("streamed %s: got %v, want %v", name, err, machine.ErrCorrupt)
		}
	}

	for name, damage := range valueDamages {
		o, _ := withWebhook(t)
		damage(o.tx.Batch, []byte{keyspace.Origins})

		if err := o.FinishSplit(o.tx.Store, &machinetest.Memory{}); !errors.Is(err, machine.ErrCorrupt) {
			t.Errorf("stored origins, %s: got %v, want %v", name, err, machine.ErrCorrupt)
		}
	}
}

func TestDamagedRecordIsNotRebased(t *testing.T) {
	for name, rebase := range map[string]func(key, content []byte, by uint64) ([]byte, bool){
		"numbers": RebaseNumbers,
		"cursors": RebaseCursors,
		"origins": RebaseOrigins,
		"event":   RebaseRecord,
	} {
		if _, ok := rebase(eventKey(0, 1)[1:], truncated, 100); ok {
			t.Errorf("%s: a truncated record was accepted", name)
		}
	}
}

// Without the shifts of earlier restores, events would get new ids, and receivers would handle them twice.
func TestUnreadableShiftsFailRestore(t *testing.T) {
	for name, damage := range valueDamages {
		o, _ := withWebhook(t)
		damage(o.tx.Batch, []byte{keyspace.Shifts})

		if o.StoreShift(100) == nil {
			t.Errorf("%s: the shifts were replaced", name)
		}
	}

	o, _ := withWebhook(t)
	o.tx.Store = unreadableStore{}
	if o.StoreShift(100) == nil {
		t.Error("the shifts were replaced after a failed read")
	}
}

func TestTruncatedErasureDoesNotLoad(t *testing.T) {
	o, _ := withWebhook(t)
	key := append(erasurePrefix("ann"), truncated...)

	if o.LoadErasure(key[1:], nil) {
		t.Error("a rule without its time was loaded")
	}
}

func TestNameIsNotDeliveredIfErasuresAreUnreadable(t *testing.T) {
	joined := &rpc.RoomEvent{Type: rpc.EventMemberJoined, Room: "r", User: "ann", Name: "Ann"}
	reader := &eventReader{store: unreadableStore{}, found: []*rpc.RoomEvent{joined}}

	if err := reader.eraseNames(&record{}); err == nil || err.Code != protocol.Unavailable {
		t.Errorf("got %v, want unavailable", err)
	}
}
