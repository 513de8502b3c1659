// Package auditlog keeps the audit records of control or of a room shard in memory, and decides which ones to evict.
//
// Each record belongs to a pool with its own limit, and to a source within that pool, such as a room. Eviction depends
// only on the records that are kept, so a replica that has loaded them decides like one that has applied them.
package auditlog

import (
	"slices"
	"sort"
	"strings"

	"github.com/barrage-im/barrage/protocol/rpc"
)

const (
	// PoolLimit bounds the records of one pool.
	PoolLimit = 10_000
	// shares sets a source's share of its pool: the pool's limit divided by this number. A source that exceeds its share
	// loses its records first. The number is fixed: if the pool were divided among all sources, rooms that ended long ago
	// would shrink the share of an active room to a single record.
	shares = 10
	// applicationPools is how many full pools all applications may have together.
	applicationPools = 5
)

// The names of pools are stored.
const (
	Staff = ""      // staff's changes, and all records from before rpc.LevelModeration
	Reads = "reads" // staff's reads of users' content
	Edges = "edges" // edges that attach and leave, as they do whenever the load changes

	applicationPrefix = "app:"
)

// An Owner says whose limits a record counts against. The zero value is the staff.
type Owner struct{ Pool, Source string }

// Application returns the owner of a moderation that does not come from the staff.
func Application(m *rpc.Moderate) Owner { return Owner{applicationPrefix + m.Application, m.Room} }

// A Log is a list of records whose indexes rise, with gaps. The zero value is empty.
type Log struct {
	all            records
	pools          map[string]*pool
	ofApplications int // the number of records in the pools of all applications
}

type pool struct {
	all     records
	sources map[string]records
	large   map[string]bool // the sources above their share; nil until the first eviction
}

// Add gives a record its index and owner, and returns the record that it has evicted, or nil. That is never r.
// level is that of the shard. limit is PoolLimit, except in tests.
func (l *Log) Add(r *rpc.AuditRecord, owner Owner, level uint32, limit int) (evicted *rpc.AuditRecord) {
	r.Index = l.lastIndex() + 1
	if level >= rpc.LevelModeration {
		r.Pool, r.Source = owner.Pool, owner.Source
	}
	l.Load(r)

	ownPool := l.pools[r.Pool]
	share := max(limit/shares, 1)
	aboveShare := len(ownPool.sources[r.Source]) > share
	if aboveShare && ownPool.large != nil {
		ownPool.large[r.Source] = true
	}

	// If the record's own pool has space, all applications together may still exceed their limit.
	fullPool := ownPool
	if len(ownPool.all) <= limit {
		if l.ofApplications <= applicationPools*limit {
			return nil
		}
		fullPool = l.largestApplication()
	}

	// A source that exceeds its share evicts its own records, so that it cannot displace those of others.
	if fullPool == ownPool && aboveShare {
		evicted = ownPool.sources[r.Source][0]
	} else {
		evicted = fullPool.victim(share)
	}
	l.remove(evicted)
	return evicted
}

// Load appends a stored record, and reports whether its index is in order.
func (l *Log) Load(r *rpc.AuditRecord) bool {
	if r.Index <= l.lastIndex() {
		return false
	}

	if l.pools == nil {
		l.pools = map[string]*pool{}
	}
	p := l.pools[r.Pool]
	if p == nil {
		p = &pool{sources: map[string]records{}}
		l.pools[r.Pool] = p
	}

	l.all = append(l.all, r)
	p.all = append(p.all, r)
	p.sources[r.Source] = append(p.sources[r.Source], r)
	if isApplication(r.Pool) {
		l.ofApplications++
	}
	return true
}

// List returns the records after index after, the oldest first, at most limit of them (0: all). Records are shared
// and never changed.
func (l *Log) List(after uint64, limit int) []*rpc.AuditRecord {
	out := l.all[l.all.upTo(after):]
	if limit > 0 && len(out) > limit {
		out = out[:limit]
	}
	return append([]*rpc.AuditRecord(nil), out...)
}

// Newest returns the last limit records of an owner, the oldest first.
func (l *Log) Newest(owner Owner, limit int) []*rpc.AuditRecord {
	p := l.pools[owner.Pool]
	if p == nil {
		return nil
	}
	ofSource := p.sources[owner.Source]
	return slices.Clone(ofSource[max(0, len(ofSource)-limit):])
}

// LargestPool returns the number of records in the largest pool.
func (l *Log) LargestPool() (n int) {
	for _, p := range l.pools {
		n = max(n, len(p.all))
	}
	return n
}

func (l *Log) lastIndex() uint64 {
	if len(l.all) == 0 {
		return 0
	}
	return l.all[len(l.all)-1].Index
}

func isApplication(pool string) bool { return strings.HasPrefix(pool, applicationPrefix) }

func (l *Log) largestApplication() *pool {
	largest := &pool{}
	for name, p := range l.pools {
		if isApplication(name) && p.all.larger(largest.all) {
			largest = p
		}
	}
	return largest
}

func (l *Log) remove(r *rpc.AuditRecord) {
	p := l.pools[r.Pool]
	l.all = l.all.without(r)
	p.all = p.all.without(r)
	p.sources[r.Source] = p.sources[r.Source].without(r)

	if len(p.sources[r.Source]) == 0 {
		delete(p.sources, r.Source)
	}
	if len(p.all) == 0 {
		delete(l.pools, r.Pool)
	}
	if isApplication(r.Pool) {
		l.ofApplications--
	}
}

// victim returns the oldest record of the largest source above its share, or else the oldest one of the pool.
func (p *pool) victim(share int) *rpc.AuditRecord {
	if p.large == nil {
		p.large = map[string]bool{}
		for name, ofSource := range p.sources {
			if len(ofSource) > share {
				p.large[name] = true
			}
		}
	}

	var largest records
	for name := range p.large {
		if ofSource := p.sources[name]; len(ofSource) <= share {
			delete(p.large, name)
		} else if ofSource.larger(largest) {
			largest = ofSource
		}
	}

	if largest == nil {
		return p.all[0]
	}
	return largest[0]
}

// records are sorted by index.
type records []*rpc.AuditRecord

// upTo counts the records up to an index.
func (rs records) upTo(index uint64) int {
	return sort.Search(len(rs), func(i int) bool { return rs[i].Index > index })
}

// larger reports whether rs has more records than other. In a tie the older list wins, so that the order of a map
// does not matter. rs must not be empty.
func (rs records) larger(other records) bool {
	return len(rs) > len(other) || len(rs) == len(other) && rs[0].Index < other[0].Index
}

func (rs records) without(r *rpc.AuditRecord) records {
	if rs[0] == r {
		rs[0] = nil
		return rs[1:]
	}
	end := rs.upTo(r.Index)
	return slices.Delete(rs, end-1, end)
}
