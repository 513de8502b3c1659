package serve

import (
	"context"
	"os"
	"sync"
	"time"

	"github.com/barrage-im/barrage/fleet/serve/enroll"
	"github.com/barrage-im/barrage/protocol/peer/addressbook"
	"github.com/barrage-im/barrage/protocol/peer/pki"
)

// askPeersTimeout is how long a core machine that does not respond delays a start or a step.
const askPeersTimeout = 3 * time.Second

// A peerCall sends a request to the core machine at an address.
type peerCall[T any] func(ctx context.Context, address string, pins enroll.Pins, caller *pki.Credentials) (T, error)

// askPeers calls core machines at once, and returns at most one response for each. book may be nil.
func askPeers[T any](ctx context.Context, m machine, book *addressbook.Book, advertised []string, call peerCall[T]) ([]T, error) {
	ca, err := os.ReadFile(m.keyPath(pki.FileCA))
	if err != nil {
		return nil, err
	}
	credentials, err := pki.Load(m.certificateDir(m.Role), nil)
	if err != nil {
		return nil, err
	}

	ctx, cancel := context.WithTimeout(ctx, askPeersTimeout)
	defer cancel()

	var mu sync.Mutex
	var responses []T
	var asking sync.WaitGroup
	for _, address := range advertised {
		candidates := []string{address}
		if book != nil {
			candidates = book.Expand(candidates)
		}

		var first sync.Once
		for _, candidate := range candidates {
			asking.Go(func() {
				response, err := call(ctx, candidate, enroll.PinsOf(ca), credentials)
				if err != nil {
					return
				}

				mu.Lock()
				defer mu.Unlock()
				first.Do(func() { responses = append(responses, response) })
			})
		}
	}
	asking.Wait()
	return responses, nil
}

// askForSettings is the settingsAsker of a running machine.
func (s *server) askForSettings(ctx context.Context, addresses, names []string) ([]map[string]enroll.HeardSettings, error) {
	call := func(ctx context.Context, address string, pins enroll.Pins, caller *pki.Credentials) (map[string]enroll.HeardSettings, error) {
		return enroll.PeerSettings(ctx, address, pins, caller, names)
	}
	return askPeers(ctx, s.m, s.addresses, addresses, call)
}
