// Package clusterid lets a process name its cluster in every call to a core node. A
// certificate is not enough: a cluster that was created again has the same CA and
// the same names as the old one, but other data.
package clusterid

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"google.golang.org/grpc"
)

// Key is the key of the cluster's id in a call's metadata. Releases before level 3 do not
// send it.
const Key = "barrage-cluster"

// None is the id that a process names until it knows its cluster.
const None = "none"

// ErrOther is wrapped by every refusal of another cluster.
var ErrOther = errors.New("another cluster")

// A Pin remembers the cluster of a process. The zero value takes the first cluster that it
// is asked to accept.
type Pin struct {
	mu sync.Mutex // guards the field below
	id string
}

// ID returns the pinned cluster, or None.
func (p *Pin) ID() string {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.id == "" {
		return None
	}
	return p.id
}

// Accept pins a cluster that a core node has named, if it is the first one, the pinned
// one, or was renewed from the pinned one. Otherwise it returns ErrOther, wrapped.
func (p *Pin) Accept(id string, renewedFrom []string) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.id != "" && p.id != id && !slices.Contains(renewedFrom, p.id) {
		return fmt.Errorf("%w: the core node belongs to cluster %s, and this process to %s", ErrOther, id, p.id)
	}
	p.id = id
	return nil
}

// DialOption makes every call of a connection name the pinned cluster.
func (p *Pin) DialOption() grpc.DialOption { return grpc.WithPerRPCCredentials(naming{p}) }

// naming adds the cluster to a call's metadata.
type naming struct{ pin *Pin }

func (n naming) GetRequestMetadata(context.Context, ...string) (map[string]string, error) {
	return map[string]string{Key: n.pin.ID()}, nil
}

func (naming) RequireTransportSecurity() bool { return false }
