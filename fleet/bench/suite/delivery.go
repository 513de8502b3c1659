package main

import (
	"context"
	"fmt"
)

// afterFirstPing delays a measurement, because nats-server pings each connection two
// seconds after it has connected.
const afterFirstPing = "--warmup 2500ms"

// toEdge connects to the edge of the leaders' region, and measures it alone.
func toEdge(c *cluster) []string { return c.flags(c.ws[:1], c.Edges[:1]) }

// webPeers makes the trials of two WebSocket servers without TLS.
func (s *suite) webPeers(load string) []*trial {
	return []*trial{s.peerTrial("nats-server", allCPUs, "nats "+load), s.peerTrial("centrifuge", allCPUs, "centrifuge "+load)}
}

// quietRoomTable measures the latency of delivery in a room with few messages.
func (s *suite) quietRoomTable(ctx context.Context) {
	var trials []*trial
	for i, name := range []string{"member at the leader's edge", "member at a follower's edge"} {
		trials = append(trials, s.barrageTrial("Barrage, "+name, sharedCluster, "fanout --members 1 --rate 5 --publish-only", func(c *cluster) []string {
			return append(c.flags(c.ws[i:i+1], nil), "--publish-server", c.ws[0])
		}))
	}

	const load = "nats --servers 3 --members 1 --rate 5"
	trials = append(trials, s.peerTrial("nats-server, member at the publisher's server", allCPUs, load), s.peerTrial("nats-server, member at another server", allCPUs, load, "--remote"))

	s.runInTurns(ctx, trials...)
	s.printTable("A quiet room (5 messages/s, published at the leader's edge): from publish to delivery. "+
		"nats-server is a cluster of three that stores nothing.", trials, deliveryP50, deliveryP99)
}

// scaleTable checks whether a delivery costs the same on ten edges as on one.
func (s *suite) scaleTable(ctx context.Context) {
	const roomsPerEdge = 10 // rooms for each edge
	ownTrial := func(edges int, detail, flags string) *trial {
		return s.barrageTrial("Barrage, "+count(edges, "edge")+", "+count(edges*roomsPerEdge, "room")+detail, setup{shards: 1, edges: edges, fresh: true},
			fmt.Sprintf("fanout --rooms %d --connections %d --members 20 --rate 5 --publish-only --parallel 256 %s", edges*roomsPerEdge, edges, flags),
			func(c *cluster) []string { return c.flags(c.ws, c.Edges) })
	}
	nats := func(servers int, detail, flags string) *trial {
		return s.peerTrial("nats-server, "+count(servers, "server")+", "+count(servers*roomsPerEdge, "room")+detail, allCPUs,
			fmt.Sprintf("nats --servers %d --rooms %d --members 20 --rate %d %s %s", servers, servers*roomsPerEdge, 5*servers*roomsPerEdge, afterFirstPing, flags))
	}

	trials := []*trial{
		ownTrial(1, "", ""), ownTrial(10, ", each room on one edge", ""), ownTrial(10, ", each room on all edges", "--scatter"),
		nats(1, "", ""), nats(10, ", each room on one server", ""), nats(10, ", each room on all servers", "--scatter"),
	}

	s.runInTurns(ctx, trials...)
	s.printTable("Ten times the members and rooms on ten times the edges: rooms of 20 members with 5 messages/s each; CPU time of all edges. "+
		"nats-server stores nothing.",
		trials, perDelivery, deliveryP50, deliveryP99)
}
