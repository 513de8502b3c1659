package sharedport

import (
	"maps"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/barrage-im/barrage/edge-node/limit"
)

const (
	// maxAddresses bounds the addresses that are remembered. The one that was used least recently is dropped.
	maxAddresses = 1024

	// A handshake with priority costs its address one credit, which it gets back if a back end uses the connection. So
	// viewers behind the same NAT or proxy cannot all go first. maxCredit is enough for a pool that fills at once.
	maxCredit = 256
	// creditRate, per second, pays for the spare connections of pools, and for health checks.
	creditRate = 5
)

// addresses are those from which back ends have called. Any goroutine may use them.
type addresses struct {
	mu    sync.Mutex
	byKey map[string]*address // by limit.AddressKey
}

type address struct {
	calledAt time.Time
	credit   float64 // at creditAt
	creditAt time.Time
}

func newAddresses(keys []string, now time.Time) *addresses {
	a := &addresses{byKey: map[string]*address{}}
	for _, key := range keys[:min(len(keys), maxAddresses)] {
		a.byKey[key] = &address{calledAt: now, credit: maxCredit, creditAt: now}
	}
	return a
}

// add records the first call of a back end on a connection.
func (a *addresses) add(peer net.Addr, now time.Time) {
	key := limit.AddressKey(peer)
	a.mu.Lock()
	defer a.mu.Unlock()

	if known := a.byKey[key]; known != nil {
		known.calledAt = now
		known.credit = min(known.credit+1, maxCredit)
		return
	}

	if len(a.byKey) == maxAddresses {
		delete(a.byKey, slices.MinFunc(slices.Collect(maps.Keys(a.byKey)), func(x, y string) int {
			return a.byKey[x].calledAt.Compare(a.byKey[y].calledAt)
		}))
	}
	a.byKey[key] = &address{calledAt: now, credit: maxCredit, creditAt: now}
}

func (a *addresses) has(peer net.Addr) bool {
	key := limit.AddressKey(peer)
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.byKey[key] != nil
}

// takeCredit reports whether a handshake from peer has priority.
func (a *addresses) takeCredit(peer net.Addr, now time.Time) bool {
	key := limit.AddressKey(peer)
	a.mu.Lock()
	defer a.mu.Unlock()

	known := a.byKey[key]
	if known == nil {
		return false
	}

	known.credit = min(known.credit+creditRate*now.Sub(known.creditAt).Seconds(), maxCredit)
	known.creditAt = now
	if known.credit < 1 {
		return false
	}
	known.credit--
	return true
}

func (a *addresses) list() []string {
	a.mu.Lock()
	defer a.mu.Unlock()
	return slices.Sorted(maps.Keys(a.byKey))
}
