// Package audit keeps a shard's log of what moderators and operators have changed.
package audit

import (
	"encoding/binary"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/core/room/container"
	"github.com/barrage-im/barrage/core/room/keyspace"
	"github.com/barrage-im/barrage/core/room/txn"
	"github.com/barrage-im/barrage/protocol/rpc"
)

const (
	// MaxRecords bounds the records of a shard's audit log; the oldest are deleted.
	MaxRecords = 10_000
	// maxDetail bounds the detail of a record, in bytes. Names and a reason always fit.
	maxDetail = 1 << 10
)

// A Log holds the newest audit records, with consecutive indexes.
type Log struct {
	Limit int // MaxRecords, except in tests

	tx      *txn.Tx
	records container.Queue[*rpc.AuditRecord]
}

// New returns an empty log.
func New(tx *txn.Tx) *Log { return &Log{Limit: MaxRecords, tx: tx} }

// AddModeration records a moderation command that has changed something.
func (l *Log) AddModeration(m *rpc.Moderate) { l.Add(m.Actor, m.Action, detail(m)) }

// Add records an action.
func (l *Log) Add(actor, action, text string) {
	next := uint64(1)
	if n := l.records.Len(); n > 0 {
		next = (*l.records.At(n - 1)).Index + 1
	}
	if len(text) > maxDetail {
		text = strings.ToValidUTF8(text[:maxDetail], "") + "…"
	}
	r := &rpc.AuditRecord{Index: next, TimeMs: l.tx.Day(), Actor: actor, Action: action, Detail: text, Shard: l.tx.Shard}
	l.records.Push(r)
	l.tx.Put(key(next), keyspace.Encode(r))
	if over := l.records.Len() - l.Limit; over > 0 {
		for i := range over {
			l.tx.Batch.Delete(key((*l.records.At(i)).Index))
		}
		l.records.Pop(over)
	}
}

// List returns the records after index after, the oldest first, at most limit of them (0: all). Records are shared
// and never changed.
func (l *Log) List(after uint64, limit int) []*rpc.AuditRecord {
	n := l.records.Len()
	if n == 0 {
		return nil
	}
	from := 0
	if first := (*l.records.At(0)).Index; after >= first {
		from = int(min(after-first+1, uint64(n)))
	}
	if limit <= 0 || limit > n-from {
		limit = n - from
	}
	return append([]*rpc.AuditRecord(nil), l.records.Items()[from:][:limit]...)
}

// Load loads a stored record, and reports whether it is valid.
func (l *Log) Load(k, v []byte) bool {
	r := &rpc.AuditRecord{}
	if len(k) != 8 || proto.Unmarshal(v, r) != nil || r.Index != binary.BigEndian.Uint64(k) {
		return false
	}
	if n := l.records.Len(); n > 0 && (*l.records.At(n - 1)).Index+1 != r.Index {
		return false
	}
	l.records.Push(r)
	return true
}

func key(index uint64) []byte { return binary.BigEndian.AppendUint64([]byte{keyspace.Audit}, index) }
