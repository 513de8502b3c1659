package claim

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/barrage-im/barrage/protocol/peer/dialer"
)

// How long the result of a Source's probe is used. After a refusal, edges should soon get in if the old cluster has stopped.
// After a success, each must have time for its next attempt.
const (
	runningValidFor = 2 * time.Second
	goneValidFor    = 30 * time.Second
)

var errProbing = errors.New("this is a restored copy of your cluster, and it is checking whether that still runs")

// A Source is the cluster that a node's cluster was restored from, if the restore has not taken the address of one of its members.
// It may be a rehearsal then. Edges may still know the node's address, for example that of a retired machine, and would follow
// it for good.
//
// A Source probes only when it is asked, so a cluster that has moved for good does not keep dialling its old addresses.
type Source struct {
	ctx       context.Context //nolint:containedctx // the node's lifetime; probes outlive the calls that start them
	addresses []string        // of its members
	clusters  []string        // the IDs that they may have
	dial      dialer.Dial
	probes    sync.WaitGroup

	mu         sync.Mutex // guards the fields below
	probing    bool
	result     error
	validUntil time.Time
}

// NewSource returns a Source whose probes end with ctx.
func NewSource(ctx context.Context, addresses, clusters []string, dial dialer.Dial) *Source {
	return &Source{ctx: ctx, addresses: addresses, clusters: clusters, dial: dial}
}

// CheckGone returns an error unless no member of the old cluster is running. It does not block, so the caller must try again.
func (s *Source) CheckGone() error {
	if len(s.addresses) == 0 {
		return nil
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	if time.Now().Before(s.validUntil) {
		return s.result
	}

	if !s.probing {
		s.probing = true
		s.probes.Go(s.probe)
	}
	if s.result != nil {
		return s.result
	}
	return errProbing
}

// Running probes the old cluster, and returns the addresses of its members that are running.
func (s *Source) Running(ctx context.Context) []string {
	return RunningAt(ctx, s.dial, s.addresses, s.clusters)
}

func (s *Source) probe() {
	running := s.Running(s.ctx)

	s.mu.Lock()
	defer s.mu.Unlock()
	s.probing = false
	switch {
	case s.ctx.Err() != nil:
	case len(running) > 0:
		s.result = fmt.Errorf("this is a restored copy of your cluster, which is still running at %s", strings.Join(running, ", "))
		s.validUntil = time.Now().Add(runningValidFor)
	default:
		s.result = nil
		s.validUntil = time.Now().Add(goneValidFor)
	}
}

// Wait waits for the last probe. There must be no further calls of CheckGone.
func (s *Source) Wait() { s.probes.Wait() }
