// Package audit keeps a shard's log of what moderators and operators have changed.
package audit

import (
	"encoding/binary"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/core/machine/auditlog"
	"github.com/barrage-im/barrage/core/room/keyspace"
	"github.com/barrage-im/barrage/core/room/txn"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// maxDetail bounds the detail of a record, in bytes. Names and a reason always fit.
const maxDetail = 1 << 10

// A Log stores the audit records of a room shard.
type Log struct {
	Limit int // auditlog.PoolLimit, except in tests

	tx      *txn.Tx
	records auditlog.Log
}

// New returns an empty log.
func New(tx *txn.Tx) *Log { return &Log{Limit: auditlog.PoolLimit, tx: tx} }

// AddModeration records a moderation command that has changed something.
func (l *Log) AddModeration(m *rpc.Moderate) { l.Add(m, detail(m)) }

// Add records a moderation command with the given text. An operator's record counts against the limit of the staff, and
// any other against the limit of its application.
func (l *Log) Add(m *rpc.Moderate, text string) {
	if m.Rank == uint32(rpc.Rank_OPERATOR) {
		l.AddStaff(m.Actor, m.Action, text)
	} else {
		l.add(auditlog.Application(m), m.Actor, m.Action, text)
	}
}

// AddStaff records an action of the staff.
func (l *Log) AddStaff(actor, action, text string) { l.add(auditlog.Owner{}, actor, action, text) }

func (l *Log) add(owner auditlog.Owner, actor, action, text string) {
	if len(text) > maxDetail {
		text = strings.ToValidUTF8(text[:maxDetail], "") + "…"
	}

	r := &rpc.AuditRecord{TimeMs: l.tx.WallTimeMS(), Actor: actor, Action: action, Detail: text, Shard: l.tx.Shard}
	evicted := l.records.Add(r, owner, l.tx.Level, l.Limit)
	l.tx.Put(key(r.Index), keyspace.Encode(r))
	if evicted != nil {
		l.tx.Batch.Delete(key(evicted.Index))
	}
}

// List returns up to limit records (0: all) that follow the given index, oldest first. The caller must not change them.
func (l *Log) List(after uint64, limit int) []*rpc.AuditRecord { return l.records.List(after, limit) }

// LargestPool returns the number of records in the largest pool. The staff and each application have their own pool.
func (l *Log) LargestPool() int { return l.records.LargestPool() }

// Load loads a stored record, and reports whether it is valid.
func (l *Log) Load(k, v []byte) bool {
	r := &rpc.AuditRecord{}
	if len(k) != 8 || proto.Unmarshal(v, r) != nil || r.Index != binary.BigEndian.Uint64(k) {
		return false
	}
	return l.records.Load(r)
}

func key(index uint64) []byte { return binary.BigEndian.AppendUint64([]byte{keyspace.Audit}, index) }
