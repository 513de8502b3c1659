package serve

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"github.com/barrage-im/barrage/fleet/serve/enroll"
	"github.com/barrage-im/barrage/fleet/serve/tokenkey"
	"github.com/barrage-im/barrage/protocol/peer/addressbook"
	"github.com/barrage-im/barrage/protocol/peer/pki"
)

// pullKeysEvery is how long a running machine may take to follow a step of a rotation.
const pullKeysEvery = 5 * time.Second

// A keyFollower keeps a machine's keys of one purpose at the highest version that a core machine has.
type keyFollower struct {
	*tokenkey.Store

	dir     string // the data directory
	log     *slog.Logger
	problem lastError

	addresses atomic.Pointer[addressbook.Book] // nil until the machine has started
}

func newKeyFollower(m machine, purpose tokenkey.Purpose, log *slog.Logger) *keyFollower {
	return &keyFollower{Store: m.keyStore(purpose), dir: m.dir, log: log.With("key", purpose.PrivateFile())}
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

// openRotation returns the fingerprints of the keys while a rotation is open.
func (f *keyFollower) openRotation() []string {
	keys, _ := f.Read() // pull reports the error
	return keys.Open()
}

// Rotate takes a step of a rotation. The previous step may have been taken on another machine.
func (f *keyFollower) Rotate(ctx context.Context, step tokenkey.Step, algorithm string) error {
	m, err := readMachine(f.dir)
	if err != nil {
		return err
	}
	offers, err := f.adoptNewest(ctx, m)
	if err != nil {
		return err
	}

	// A step gives this machine's keys the highest version, so all others copy them. If it has missed a rotation, that would bring
	// the withdrawn key back, and remove the present one. In any majority, one machine knows that rotation.
	responding := len(offers) + 1
	coreMachines := len(m.Peers) + 1
	if responding <= coreMachines/2 {
		return fmt.Errorf("it has the keys of only %d of %d core machines, so it may have missed a rotation; "+
			"check barrage status, and repeat this command on a machine that reaches most of them", responding, coreMachines)
	}

	if step == tokenkey.Add {
		if err := f.checkAgreement(offers); err != nil {
			return err
		}
	}
	return f.Apply(step, algorithm, time.Now())
}

// checkAgreement returns an error if the keys were edited by hand on only some core machines. A rotation would copy
// this machine's keys to all. That could bring a withdrawn key back, and remove the one that the back end uses.
func (f *keyFollower) checkAgreement(offers []keyOffer) error {
	own, err := f.Read()
	if err != nil {
		return err
	}
	ownKeys, err := own.Fingerprints()
	if err != nil {
		return err
	}
	slices.Sort(ownKeys)

	for _, offer := range offers {
		otherKeys, _ := offer.Fingerprints() // a damaged file has none
		slices.Sort(otherKeys)
		if offer.Version == own.Version && !slices.Equal(otherKeys, ownKeys) {
			return fmt.Errorf("the core machine at %s has other keys in %s: %v, and this one %v; "+
				"copy the right %[2]s and %[5]s to all core machines, send them SIGHUP, and repeat this command",
				offer.address, f.Purpose().PublicFile(), otherKeys, ownKeys, f.Purpose().PrivateFile())
		}
	}
	return nil
}

// A keyOffer has the keys of another core machine.
type keyOffer struct {
	tokenkey.Keys

	address string
}

// pull copies newer keys. An error is only logged, because status names a machine that stays behind.
func (f *keyFollower) pull(ctx context.Context) {
	m, err := readMachine(f.dir) // its list of peers changes
	if err == nil {
		_, err = f.adoptNewest(ctx, m)
	}
	f.problem.set(inSection("the keys for tokens cannot be updated", err), f.log)
}

// adoptNewest asks all other core machines at once, and copies the newest keys. It returns the offers of those that respond.
func (f *keyFollower) adoptNewest(ctx context.Context, m machine) ([]keyOffer, error) {
	if len(m.Peers) == 0 {
		return nil, nil
	}

	call := func(ctx context.Context, address string, pins enroll.Pins, caller *pki.Credentials) (keyOffer, error) {
		keys, err := enroll.TokenKeys(ctx, address, pins, caller, enroll.KeysRequest{Purpose: f.Purpose()})
		return keyOffer{keys, address}, err
	}
	offers, err := askPeers(ctx, m, f.addresses.Load(), m.Peers, call)
	if len(offers) == 0 {
		return nil, err
	}

	newest := slices.MaxFunc(offers, func(a, b keyOffer) int { return cmp.Compare(a.Version, b.Version) })
	return offers, f.Adopt(newest.Keys)
}
