package main

import "context"

// afterFirstPing delays a measurement, because nats-server pings each connection two
// seconds after it has connected.
const afterFirstPing = "--warmup 2500ms"

// toEdge connects to the edge of the leaders' region, and measures it alone.
func toEdge(c *cluster) []string { return c.flags(c.ws[:1], c.Edges[:1]) }

// webPeers makes the trials of two WebSocket servers without TLS.
func (s *suite) webPeers(load string) []*trial {
	return []*trial{s.peerTrial("nats-server", "nats "+load), s.peerTrial("centrifuge", "centrifuge "+load)}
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
	trials = append(trials, s.peerTrial("nats-server, member at the publisher's server", load), s.peerTrial("nats-server, member at another server", load, "--remote"))

	s.runInTurns(ctx, trials...)
	s.printTable("A quiet room (5 messages/s, published at the leader's edge): from publish to delivery. "+
		"nats-server is a cluster of three that stores nothing.", trials, deliveryP50, deliveryP99)
}
