// Package claim has the rule that nothing displaces a living member: a name, an address or a copy of a directory is no proof
// that its owner is gone. Starts, joins and restores ask it before they take a member's place.
//
// See docs/adr/0102-nothing-displaces-a-living-member.md.
package claim

import (
	"cmp"
	"fmt"
	"net"
	"slices"

	"github.com/barrage-im/barrage/core/shards"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// A Conflict refuses a newcomer, because it would displace a member that is running. Its text says who that is, and what to do.
type Conflict struct{ Reason string }

func (c *Conflict) Error() string { return c.Reason }

// Override has the addresses of the members that an operator allows a newcomer to displace. It names addresses, so that a
// setting that is left behind, or copied to another machine, has no effect on any other member.
type Override []string

// Validate returns an error if an entry is not an address.
func (o Override) Validate() error {
	for _, address := range o {
		if host, port, err := net.SplitHostPort(address); err != nil || host == "" || port == "" {
			return fmt.Errorf("displace %q: use the host:port of the running member, as barrage core status shows it", address)
		}
	}
	return nil
}

// Successor returns the ID of the running member that the cluster has admitted to replace the member id, or "". The member id
// is not a newcomer then, and must not be advised to displace the other.
func Successor(id string, state *rpc.ControlState, running []*rpc.NodeStatus) string {
	if shards.NodeOf(state, id) == nil {
		return ""
	}

	for _, status := range running {
		other := status.GetNode().GetId()

		// The IDs of one name differ only in their number, so a longer one is a later one.
		isLater := cmp.Or(cmp.Compare(len(other), len(id)), cmp.Compare(other, id)) > 0
		if isLater && shards.BaseName(other) == shards.BaseName(id) && shards.NodeOf(state, other) != nil {
			return other
		}
	}
	return ""
}

// IsRemoved reports whether a cluster has removed the member id. That cannot take anybody's place, because IDs are never reused.
func IsRemoved(id string, state *rpc.ControlState) bool {
	return slices.ContainsFunc(state.GetNodes(), func(n *rpc.Node) bool { return n.GetId() == id && n.GetRemoved() })
}

// CheckName returns a Conflict if a member with a name is running. running has the statuses of the processes that respond to a
// node of the cluster, without the newcomer's own.
func CheckName(name string, state *rpc.ControlState, running []*rpc.NodeStatus, override Override) error {
	for _, status := range running {
		member := shards.NodeOf(state, status.GetNode().GetId())
		if member == nil || shards.BaseName(member.GetId()) != name || slices.Contains(override, member.GetAddress()) {
			continue
		}

		return &Conflict{fmt.Sprintf("core node %s is already running at %s, so this process may not take its place. "+
			"If this is a test machine or a copy, stop it. "+
			"To replace that node, stop it first and then restart this one, or restart this one with --displace %[2]s",
			member.GetId(), member.GetAddress())}
	}
	return nil
}
