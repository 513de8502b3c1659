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
// follow it for good, so at a member's address it displaces all members. At another address it may be a rehearsal: see Source.
type Restore struct {
	Address string   // of the restored node
	Members []string // the addresses of the old cluster's members
	// Cluster is the restored cluster's ID, once other nodes have joined it. They may have reused the old addresses.
	Cluster string
}

// Check returns a Conflict if the restored node takes a member's address while any member is running. A nil dial means TCP.
//
// The member may belong to any cluster but r.Cluster. The sources do not know the id of one that an earlier restore has made
// from them.
func (r Restore) Check(ctx context.Context, dial dialer.Dial, override Override) error {
	// A member may have got the address after the backup, or have it under another name.
	addresses := r.Members
	if !slices.Contains(addresses, r.Address) {
		if !port.RunsAt(ctx, dial, r.Address, nil) {
			return ctx.Err()
		}
		addresses = append(slices.Clip(addresses), r.Address)
	}
	running := RunningAt(ctx, dial, addresses, nil)
	if r.Cluster != "" {
		joined := RunningAt(ctx, dial, running, []string{r.Cluster})
		running = slices.DeleteFunc(running, func(address string) bool { return slices.Contains(joined, address) })
	}

	// An interrupted probe does not show that a member is gone.
	if err := ctx.Err(); err != nil {
		return err
	}
	if !slices.ContainsFunc(running, func(address string) bool { return !slices.Contains(override, address) }) {
		return nil
	}

	return &Conflict{fmt.Sprintf("the restored node would take the member's address %s, but that cluster is still running at %s, and may have newer data. "+
		"To replace one lost node, restore nothing: start it without data, and it copies from the others. "+
		"To rehearse, advertise another address. "+
		"To replace the whole cluster, stop these nodes first, or add --displace %s",
		r.Address, strings.Join(running, ", "), strings.Join(running, ","))}
}

// RunningAt returns the sorted addresses at which a member of one of some clusters is running. Without any clusters, all count.
func RunningAt(ctx context.Context, dial dialer.Dial, addresses, clusters []string) (running []string) {
	var mu sync.Mutex // guards running
	var probes sync.WaitGroup
	for _, address := range addresses {
		probes.Go(func() {
			if port.RunsAt(ctx, dial, address, clusters) {
				mu.Lock()
				defer mu.Unlock()
				running = append(running, address)
			}
		})
	}
	probes.Wait()

	slices.Sort(running)
	return running
}
