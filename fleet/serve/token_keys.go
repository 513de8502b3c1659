package serve

import (
	"context"
	"log/slog"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/barrage-im/barrage/fleet/serve/enroll"
	"github.com/barrage-im/barrage/fleet/serve/tokenkey"
	"github.com/barrage-im/barrage/protocol/peer/addressbook"
	"github.com/barrage-im/barrage/protocol/peer/pki"
)

const (
	// pullKeysEvery is how long a running machine may take to follow a step of a rotation.
	pullKeysEvery = 5 * time.Second
	// pullKeysTimeout is how long a core machine that does not respond delays a start or a step.
	pullKeysTimeout = 3 * time.Second
)

// A keyFollower keeps a machine's keys for chat tokens at the highest version that a core machine has.
type keyFollower struct {
	*tokenkey.Store

	dir     string // the data directory
	log     *slog.Logger
	problem lastError

	addresses atomic.Pointer[addressbook.Book] // nil until the machine has started
}

func newKeyFollower(m machine, log *slog.Logger) *keyFollower {
	return &keyFollower{Store: tokenkey.NewStore(m.path(keysDir), m.Role == pki.Core), dir: m.dir, log: log}
}

// run follows the core machines until ctx ends, and calls reload after the accepted keys have changed.
func (f *keyFollower) run(ctx context.Context, reload func()) {
	tick := time.NewTicker(pullKeysEvery)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
			f.pull(ctx)
		case <-f.Changed():
			f.log.Info("the keys for tokens have changed; reloading them")
			reload()
		}
	}
}

// rotate takes a step of a rotation. The previous step may have been taken on another machine.
func (f *keyFollower) rotate(ctx context.Context, step tokenkey.Step) error {
	f.pull(ctx)
	return f.Apply(step, time.Now())
}

// pull copies newer keys. An error is only logged, because status names a machine that stays behind.
func (f *keyFollower) pull(ctx context.Context) {
	newest, err := f.fetchNewest(ctx)
	if newest != nil {
		err = f.Adopt(*newest)
	}
	f.problem.set(inSection("the keys for tokens cannot be updated", err), f.log)
}

// fetchNewest asks all other core machines at once. It returns nil if none responds.
func (f *keyFollower) fetchNewest(ctx context.Context) (newest *tokenkey.Keys, _ error) {
	m, err := readMachine(f.dir) // its list of peers changes
	if err != nil || len(m.Peers) == 0 {
		return nil, err
	}
	ca, err := os.ReadFile(m.keyPath(pki.FileCA))
	if err != nil {
		return nil, err
	}
	credentials, err := pki.Load(m.certificateDir(m.Role), nil)
	if err != nil {
		return nil, err
	}

	ctx, cancel := context.WithTimeout(ctx, pullKeysTimeout)
	defer cancel()
	peers := m.Peers
	if addresses := f.addresses.Load(); addresses != nil {
		peers = addresses.Expand(peers)
	}

	offers := make([]*tokenkey.Keys, len(peers))
	var asking sync.WaitGroup
	for i, address := range peers {
		asking.Go(func() {
			if keys, err := enroll.TokenKeys(ctx, address, enroll.Pin(ca), credentials, ""); err == nil {
				offers[i] = &keys
			}
		})
	}
	asking.Wait()

	for _, offer := range offers {
		if offer != nil && (newest == nil || offer.Version > newest.Version) {
			newest = offer
		}
	}
	return newest, nil
}
