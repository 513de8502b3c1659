package msglog

import (
	"bytes"
	"errors"
	"testing"

	"github.com/barrage-im/barrage/core/room/keyspace"
	"github.com/barrage-im/barrage/core/room/txn/txntest"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// newLog returns a log with three messages in its open block, and a function that ends an entry.
func newLog(t *testing.T, p *rpc.Policy) (l *Log, endEntry func()) {
	t.Helper()
	tx, store := txntest.New()
	s, l := NewSet(tx, nil), &Log{}
	s.Create(l, "r")
	for _, text := range []string{"one", "two", "three"} {
		body := protocol.AppendBody(nil, "ann", "", "", text, nil)
		l.Append(s.HashKey([]byte("ann"), []byte(text)), protocol.BodyHash(body), nil, body)
	}
	return l, func() {
		t.Helper()
		s.CloseBlocks()
		budget := s.NewBudget()
		l.Maintain(p, &budget)
		l.EndEntry()
		s.WriteDeferred(store)
		if err := errors.Join(tx.Err(), l.CheckInvariants(store, p), Verify(store, nil, []byte{keyspace.Tombstone})); err != nil {
			t.Fatal(err)
		}
	}
}

func TestHistoryHidesTrimmedAndRetracted(t *testing.T) {
	p := rpc.EffectivePolicy(&rpc.Policy{RetainMessages: 3})
	l, endEntry := newLog(t, p)
	l.Retract(&rpc.Moderate{Actor: "bob"}, 2)
	endEntry()
	page, err := History(l.tx.Store, l.View(p), 0, 0, 0, false)
	if err != nil {
		t.Fatal(err)
	}
	if page.Start != 2 {
		t.Errorf("the page starts at %d, want 2", page.Start)
	}
	if bytes.Contains(page.Records, []byte("two")) {
		t.Errorf("the page has the retracted text: %q", page.Records)
	}
	if !bytes.Contains(page.Records, []byte("three")) {
		t.Errorf("the page lacks the third message: %q", page.Records)
	}
	if known, _ := l.Lookup(l.set.HashKey([]byte("ann"), []byte("one"))); known.Seq != 1 {
		t.Error("the key was trimmed with its message")
	}
}

func TestPinKeepsExpiredBlocks(t *testing.T) {
	p := rpc.EffectivePolicy(nil)
	l, endEntry := newLog(t, p)
	endEntry()
	l.Pin(1)
	l.tx.Time += int64(p.RetainAgeMs) + keyWindowMS
	endEntry()
	if l.First() != 4 || !l.HasBlocks() {
		t.Errorf("first %d, has blocks %t; want an empty history with blocks", l.First(), l.HasBlocks())
	}
	l.Unpin(3)
	endEntry()
	if l.HasBlocks() {
		t.Error("the blocks outlive their pin")
	}
}
