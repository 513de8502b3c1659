package control

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/core/machine"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

func (c *Control) findNode(id string) (int, bool) {
	return slices.BinarySearchFunc(c.nodes, id, func(n *rpc.Node, id string) int { return cmp.Compare(n.Id, id) })
}

func (c *Control) putNode(actor string, n *rpc.Node) *protocol.Error {
	switch {
	case n.GetId() == "" || n.Address == "" || n.Region == "":
		return protocol.Errorf(protocol.BadArgument, "a node needs an id, an address and a region")
	case tooLong(n.Id, n.Address, n.Region, n.Version):
		return protocol.Errorf(protocol.BadArgument, "a node's fields must have at most %d bytes each", maxText)
	case n.Removed:
		return protocol.Errorf(protocol.BadArgument, "use remove_node to remove a node")
	}
	if err := c.checkLevel(n); err != nil {
		return err
	}

	i, exists := c.findNode(n.Id)
	switch {
	case exists && c.nodes[i].Removed:
		return protocol.Errorf(protocol.Forbidden, "node %s was removed, and its id cannot be used again: run barrage core set-aside, which keeps its data, and start it", n.Id)
	case exists && proto.Equal(c.nodes[i], n):
		return nil
	case exists:
		c.regionChanged(c.nodes[i].Region, n.Region)
		c.nodes[i] = n
	case len(c.nodes) >= MaxNodes:
		return protocol.Errorf(protocol.Overloaded, "the cluster has had %d nodes, including removed ones, which is the limit", MaxNodes)
	default:
		c.nodes = slices.Insert(c.nodes, i, n)
	}

	c.putMessage(append([]byte{keyNode}, n.Id...), n)
	c.nodeChanged(n)

	role := "learner"
	if n.Voter {
		role = "voter"
	}
	c.record(actor, "put_node", fmt.Sprintf("%s at %s in %s, %s, version %s", n.Id, n.Address, n.Region, role, n.Version))
	return nil
}

func (c *Control) removeNode(actor, id string) *protocol.Error {
	i, ok := c.findNode(id)
	if !ok {
		return protocol.Errorf(protocol.NotFound, "unknown node %.80q", id)
	}
	if c.nodes[i].Removed {
		return nil
	}

	n := proto.CloneOf(c.nodes[i])
	n.Removed = true
	n.Voter = false
	c.nodes[i] = n
	c.putMessage(append([]byte{keyNode}, n.Id...), n)
	c.nodeChanged(n)
	c.record(actor, "remove_node", id)
	return nil
}

func (c *Control) findEdge(incarnation uint64) (int, bool) {
	return slices.BinarySearchFunc(c.edges, incarnation, func(e *edge, i uint64) int { return cmp.Compare(e.Incarnation, i) })
}

// putEdge attaches an edge, or renews its lease. Other changes also increase the state's version, except for the
// number of sessions, which changes all the time.
func (c *Control) putEdge(actor string, e *rpc.Edge) *protocol.Error {
	switch {
	case e.GetIncarnation() == 0 || e.Name == "" || e.Region == "":
		return protocol.Errorf(protocol.BadArgument, "an edge needs an incarnation, a name and a region")
	case tooLong(e.Name, e.Region) || tooLong(e.Endpoints...) || len(e.Endpoints) > maxEndpoints:
		return protocol.Errorf(protocol.BadArgument,
			"an edge's fields must have at most %d bytes each, and it may have at most %d endpoints", maxText, maxEndpoints)
	}

	i, ok := c.findEdge(e.Incarnation)
	if !ok {
		if len(c.edges) >= MaxEdges {
			return protocol.Errorf(protocol.Overloaded, "%d edges are attached, which is the limit of a cluster", MaxEdges)
		}
		c.edges = slices.Insert(c.edges, i, &edge{})
	}

	previous := c.edges[i].Edge
	c.reportBytes -= reportsSize(previous.GetFilters())
	e.Filters = boundReports(e.Filters, maxAllReports-c.reportBytes)
	c.reportBytes += reportsSize(e.Filters)

	c.edges[i].Edge = e
	c.edges[i].until = c.time + leaseOf(e)
	c.nextExpiry = min(c.nextExpiry, c.edges[i].until)
	c.storeEdge(c.edges[i])
	c.rebuild = true

	if previous == nil || !sameEdge(previous, e) {
		detail := fmt.Sprintf("%s (%x) in %s at %s", e.Name, e.Incarnation, e.Region, strings.Join(e.Endpoints, " "))
		if e.Draining {
			detail += ", draining"
		}
		c.recordEdge(actor, "put_edge", detail)
	}

	if !sameReports(previous.GetFilters(), e.Filters) {
		c.changed = true // sent to readers, but not recorded: every push would fill the audit log
		c.recordRefusals(actor, previous, e)
	}
	return nil
}

// RenewalWait returns how long a PutEdge may be delayed, given control's current time. It is 0 unless the command only
// renews a lease. A draining edge is never delayed, because operators are watching its number of sessions.
func (c *Control) RenewalWait(e *rpc.Edge, now int64) time.Duration {
	i, ok := c.findEdge(e.GetIncarnation())
	if !ok || e.Draining || !sameEdge(c.edges[i].Edge, e) || !sameReports(c.edges[i].Filters, e.Filters) {
		return 0
	}
	if c.edges[i].GetLoad().GetBusy() != e.GetLoad().GetBusy() {
		return 0
	}
	return machine.RenewalWait(int64(e.TtlMs), c.edges[i].until-now)
}

// OverdueEdges returns the incarnations of the edges that have missed a renewal. An edge renews its lease after a third
// of it, so these are the ones with less than half left.
func (c *Control) OverdueEdges() (incarnations []uint64) {
	for _, e := range c.edges {
		if e.until-c.time < leaseOf(e.Edge)/2 {
			incarnations = append(incarnations, e.Incarnation)
		}
	}
	return incarnations
}

// leaseOf returns the length of an edge's lease, in milliseconds.
func leaseOf(e *rpc.Edge) int64 { return min(max(int64(e.TtlMs), minTTL), maxTTL) }

// sameEdge compares the fields that all readers must know, except for the reports.
func sameEdge(a, b *rpc.Edge) bool {
	return a.Name == b.Name && a.Region == b.Region && slices.Equal(a.Endpoints, b.Endpoints) &&
		a.TtlMs == b.TtlMs && a.Draining == b.Draining
}

func (c *Control) removeEdge(actor string, incarnation uint64, action string) {
	i, ok := c.findEdge(incarnation)
	if !ok {
		return
	}

	e := c.edges[i]
	c.reportBytes -= reportsSize(e.Filters)
	c.edges = slices.Delete(c.edges, i, i+1)
	c.batch.Delete(edgeKey(incarnation))
	c.recordEdge(actor, action, fmt.Sprintf("%s (%x) in %s", e.Name, e.Incarnation, e.Region))
}

// expire removes the edges whose lease has ended, the uploads that no set has used in time, the sanctions that have
// ended, and old disconnects.
func (c *Control) expire() {
	if c.time <= c.nextExpiry {
		return
	}

	c.nextExpiry = never
	for _, e := range slices.Clone(c.edges) {
		if c.time > e.until {
			c.removeEdge("control", e.Incarnation, "edge_lapsed")
		} else {
			c.nextExpiry = min(c.nextExpiry, e.until)
		}
	}

	c.expireUploads()
	c.expireDisconnects()
	c.expireSanctions()
	c.expireAnnouncements()
}

func tooLong(texts ...string) bool {
	return slices.ContainsFunc(texts, func(s string) bool { return len(s) > maxText })
}
