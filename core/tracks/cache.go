// Package tracks schedules a node's reads of tracks, and keeps the catalogs of the tracks that were read last. Package
// core/room/track decides what a read returns.
//
// A track has one read at a time, and the tracks share the store's scheduler slots. So a read waits only briefly for
// other tracks, however large or popular they are.
package tracks

import (
	"container/list"
	"context"
	"hash/maphash"
	"io"
	"sync"

	"github.com/barrage-im/barrage/core/call"
	"github.com/barrage-im/barrage/core/machine"
	"github.com/barrage-im/barrage/core/room/track"
)

// A Shard is a replica that has tracks.
type Shard interface {
	ID() uint32
	Reader() (machine.Reader, io.Closer)
}

// A Cache has the catalogs of a node. It has no goroutines.
type Cache struct {
	// Set by NewCache, never changed.
	slots    call.Slots // for using the store
	maxBytes int

	mu      sync.Mutex // guards the fields below
	entries map[key]*entry
	idle    list.List // of the *entry without users; the front was used last
	bytes   int       // the size of the idle catalogs
}

type key struct {
	shard uint32
	room  string
}

type entry struct {
	key     key
	lock    call.Slots // guards catalog
	catalog *track.Catalog

	// Guarded by Cache.mu.
	users int
	idle  *list.Element // nil while there are users
}

// NewCache returns a cache. reads is the number of reads that may use the store at once. maxBytes bounds the catalogs that
// are not in use, but the most recent one is kept whatever its size.
func NewCache(reads, maxBytes int) *Cache {
	return &Cache{slots: make(call.Slots, reads), maxBytes: maxBytes, entries: map[key]*entry{}}
}

// Read calls f with the catalog of a track. The reader takes its snapshot when it is first used, and fails once ctx has
// ended. The error is a gRPC status.
func (c *Cache) Read(ctx context.Context, shard Shard, room string, f func(*track.Catalog, machine.Reader)) (err error) {
	e := c.acquire(key{shard.ID(), room})
	defer c.release(e)

	if err := e.lock.Acquire(ctx); err != nil {
		return err
	}
	defer e.lock.Release()

	r := &fairReader{ctx: ctx, shard: shard, slots: c.slots}
	defer func() { err = r.close() }()
	f(e.catalog, r)
	return nil
}

func (c *Cache) acquire(k key) *entry {
	c.mu.Lock()
	defer c.mu.Unlock()
	e := c.entries[k]
	if e == nil {
		e = &entry{key: k, lock: make(call.Slots, 1), catalog: track.NewCatalog(maphash.MakeSeed())}
		c.entries[k] = e
	} else if e.idle != nil {
		c.removeIdle(e)
	}
	e.users++
	return e
}

func (c *Cache) release(e *entry) {
	c.mu.Lock()
	defer c.mu.Unlock()
	e.users--
	if e.users > 0 {
		return
	}

	e.idle = c.idle.PushFront(e)
	c.bytes += e.catalog.Bytes()
	for c.bytes > c.maxBytes && c.idle.Len() > 1 {
		oldest, _ := c.idle.Back().Value.(*entry)
		c.removeIdle(oldest)
		delete(c.entries, oldest.key)
	}
}

func (c *Cache) removeIdle(e *entry) {
	c.idle.Remove(e.idle)
	c.bytes -= e.catalog.Bytes()
	e.idle = nil
}
