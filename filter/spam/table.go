package spam

import (
	"math"
	"sync"
	"sync/atomic"
)

// A table keeps counts for a while, by hash. A hash has its place in one bucket, which is one cache line.
type table struct {
	buckets []bucket // the length is a power of two
	locks   [256]sync.Mutex
}

type bucket [4]entry

type entry struct {
	until int64         // Unix milliseconds; after that the entry is free
	tag   atomic.Uint32 // atomic only for prefetch
	count counts
}

type counts [2]uint16

// The indexes in counts. The second element has a different use in each of a Checker's two tables.
const (
	checked = 0 // the messages that Checker.Check has counted on this edge
	seen    = 1 // in Checker.counts: the committed messages that Checker.Saw has counted, from all edges
	verdict = 1 // in Checker.keys: the bits of the rules that the key's first attempt broke
)

const maxCount = math.MaxUint16 - 1

func (c counts) larger() int { return int(max(c[checked], c[seen])) }

// place returns the index of the bucket for a hash, and the tag that identifies its entry there.
// The same hash has a separate entry for each window length.
func (t *table) place(hash uint64, windowMS int64) (at int, tag uint32) {
	hash = mix(hash^hash>>32, uint64(windowMS))
	return int(hash>>40) & (len(t.buckets) - 1), uint32(hash >> 8)
}

// prefetch makes the CPU load the bucket of a hash. Several such loads overlap, which they cannot do between locks.
func (t *table) prefetch(hash uint64, windowMS int64) {
	at, _ := t.place(hash, windowMS)
	t.buckets[at][0].tag.Load()
}

// lock returns the entry of a hash, which the caller may use until it unlocks. A new entry lasts for windowMS,
// and replaces a free one, or else the oldest of those with the lowest count.
func (t *table) lock(hash uint64, nowMS, windowMS int64) (*entry, *sync.Mutex) {
	at, tag := t.place(hash, windowMS)
	b := &t.buckets[at]
	lock := &t.locks[at%len(t.locks)]
	lock.Lock()

	weakest, lowest := 0, int64(math.MaxInt64)
	for i := range b {
		e := &b[i]
		worth := int64(0) // orders entries by count, then by remaining time; 0: free
		if e.until > nowMS {
			if e.tag.Load() == tag {
				return e, lock
			}
			worth = int64(e.count.larger())<<32 + e.until - nowMS
		}
		if worth < lowest {
			weakest, lowest = i, worth
		}
	}

	e := &b[weakest]
	e.tag.Store(tag)
	e.until = nowMS + windowMS
	e.count = counts{}
	return e, lock
}

// add adds n, which is 0 or 1, to the count with the index side (checked or seen). It returns the counts as they were before.
func (t *table) add(hash uint64, nowMS, windowMS int64, side int, n uint16) counts {
	e, lock := t.lock(hash, nowMS, windowMS)
	before := e.count
	e.count[side] = min(e.count[side]+n, maxCount)
	lock.Unlock()
	return before
}
