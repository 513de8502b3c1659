package admin

import (
	"hash/maphash"
	"net/netip"
	"sync"
	"time"

	"golang.org/x/time/rate"
)

const (
	// addressRate and addressBurst limit the requests of one address. Many clients
	// may share an address, and all of them may look for a new region at once.
	addressRate  = 50 // a second
	addressBurst = 500
	// rateSlots limits the memory. Addresses that share a slot share its rate.
	rateSlots = 4096
)

// rates limit requests by address.
type rates struct {
	seed  maphash.Seed
	mu    sync.Mutex // guards the field below
	slots [rateSlots]*rate.Limiter
}

func newRates() *rates { return &rates{seed: maphash.MakeSeed()} }

func (l *rates) allow(from netip.Addr, now time.Time) bool {
	if from.Is6() { // a client usually has a whole /64 network, which is 2^64 addresses
		p, _ := from.Prefix(64) // never fails for IPv6
		from = p.Addr()
	}
	i := maphash.Comparable(l.seed, from) % rateSlots
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.slots[i] == nil {
		l.slots[i] = rate.NewLimiter(addressRate, addressBurst)
	}
	return l.slots[i].AllowN(now, 1)
}
