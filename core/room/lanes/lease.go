package lanes

import (
	"maps"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/core/machine"
	"github.com/barrage-im/barrage/core/room/keyspace"
	"github.com/barrage-im/barrage/core/room/txn"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// splitTTL is the least lease of a lane whose generation a split has ended, in ms. Its edge cannot reach the new shard
// until control has published the route, and control may have to elect a leader first.
const splitTTL = 30_000

// DecodeLease decodes a Lease command. It returns nil if that is invalid.
func DecodeLease(body []byte) *rpc.Lease {
	lease := &rpc.Lease{}
	if proto.Unmarshal(body, lease) != nil || len(lease.Edge) > protocol.MaxName || len(lease.Region) > protocol.MaxName {
		return nil
	}
	return lease
}

func (l *Lane) renew(lease *rpc.Lease) {
	l.name = lease.Edge
	l.region = lease.Region
	l.ttl = min(max(int64(lease.TtlMs), minTTL), maxTTL)
}

// extend renews a lane's lease for its ttl, from now on.
func (t *Table) extend(l *Lane) {
	l.leaseEnd = t.tx.Time + l.ttl
	if l.nextOrdinal == ended {
		l.leaseEnd = max(l.leaseEnd, t.tx.Time+splitTTL)
	}
	t.nextLeaseEnd = min(t.nextLeaseEnd, l.leaseEnd)

	if !l.dirty {
		l.dirty = true
		t.dirty = append(t.dirty, l)
	}
}

// RenewalWait returns how long the renewal of an edge's lease may wait at the shard's time now.
func (t *Table) RenewalWait(edge uint64, now int64) time.Duration {
	l := t.byEdge[edge]
	if l == nil {
		return 0
	}
	return machine.RenewalWait(l.ttl, l.leaseEnd-now)
}

// Expire removes the lanes whose lease has expired. It calls leave for each of their rooms, by name.
func (t *Table) Expire(leave func(l *Lane, room string)) {
	if t.tx.Time <= t.nextLeaseEnd {
		return
	}

	t.nextLeaseEnd = txn.Never
	for _, edge := range slices.Sorted(maps.Keys(t.byEdge)) {
		l := t.byEdge[edge]
		if t.tx.Time <= l.leaseEnd {
			t.nextLeaseEnd = min(t.nextLeaseEnd, l.leaseEnd)
			continue
		}

		for _, room := range slices.Sorted(maps.Keys(l.rooms)) {
			leave(l, room)
		}
		t.releaseAll(l)
		t.tx.Batch.Delete(keyspace.EdgeKey(keyspace.Lane, edge))
		delete(t.byEdge, edge)
	}
}

// RenewAll extends every lease, because no edge could renew its lease during an election.
func (t *Table) RenewAll() {
	for _, l := range t.sorted() {
		t.extend(l)
	}
}

// Renew applies an encoded rpc.Lease command.
func (t *Table) Renew(l *Lane, body []byte) protocol.Code {
	lease := DecodeLease(body)
	if lease == nil {
		return protocol.BadCommand
	}
	l.renew(lease)
	t.extend(l)
	return protocol.OK
}

// RevokeAll makes all leases expire with the next entry.
func (t *Table) RevokeAll() {
	for _, l := range t.byEdge {
		l.leaseEnd = 0
		t.nextLeaseEnd = 0
	}
}

// Due returns when Expire may have work.
func (t *Table) Due() int64 { return min(t.nextLeaseEnd+1, txn.Never) }
