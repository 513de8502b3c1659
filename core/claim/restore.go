package claim

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/barrage-im/barrage/core/port"
	"github.com/barrage-im/barrage/protocol/peer/dialer"
)

// A Restore is the claim of a restored cluster on the place of the one that it comes from. Edges that reach a restored cluster
// follow it for good, so at a member's address it displaces all members. At another address it is a rehearsal, and displaces none.
type Restore struct {
	Address  string   // of the restored node
	Members  []string // the addresses of the old cluster's members
	Clusters []string // the IDs that those members may have; empty: any
}

// Check returns a Conflict if the restored node takes a member's address while any member is running. A nil dial means TCP.
func (r Restore) Check(ctx context.Context, dial dialer.Dial, override Override) error {
	if !slices.Contains(r.Members, r.Address) {
		return nil
	}

	var mu sync.Mutex // guards running
	var running []string
	var probes sync.WaitGroup
	for _, address := range r.Members {
		probes.Go(func() {
			if port.RunsAt(ctx, dial, address, r.Clusters) {
				mu.Lock()
				defer mu.Unlock()
				running = append(running, address)
			}
		})
	}
	probes.Wait()

	// An interrupted probe does not show that a member is gone.
	if err := ctx.Err(); err != nil {
		return err
	}
	if !slices.ContainsFunc(running, func(address string) bool { return !slices.Contains(override, address) }) {
		return nil
	}

	slices.Sort(running)
	return &Conflict{fmt.Sprintf("the restored node would take the member's address %s, but that cluster is still running at %s, and may have newer data. "+
		"To replace one lost node, restore nothing: start it without data, and it copies from the others. "+
		"To rehearse, advertise another address. "+
		"To replace the whole cluster, stop these nodes first, or add --displace %s",
		r.Address, strings.Join(running, ", "), strings.Join(running, ","))}
}
