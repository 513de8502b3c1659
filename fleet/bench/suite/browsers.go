package main

import (
	"context"
	"fmt"
	"slices"
	"time"
)

// asBrowsers makes members connect as browsers do. Only they receive messages.
const asBrowsers = " --encoding json --compress --publish-only"

// overTLS connects to the edge of the leaders' region with wss, and measures it alone.
func overTLS(c *cluster) []string { return c.flags(c.wss[:1], c.Edges[:1]) }

// secure makes a trial of a peer with TLS.
func (s *suite) secure(name, load string) *trial { return s.peer(name, 0, load, "--tls", s.webTLS()) }

// securePeers makes the trials of the three WebSocket servers. detail follows their names.
func (s *suite) securePeers(detail, load string) []*trial {
	return []*trial{
		s.secure("uWebSockets"+detail, "uwebsockets "+load),
		s.secure("centrifuge"+detail, "centrifuge --json "+load),
		s.secure("nats-server"+detail, "nats "+load+" "+afterFirstPing),
	}
}

func (s *suite) delayedCentrifuge(detail, load string, delay time.Duration) *trial {
	return s.secure(fmt.Sprintf("centrifuge%s, `WriteDelay` %v", detail, delay), fmt.Sprintf("centrifuge --json --delay %v %s", delay, load))
}

// windowed makes a trial in rooms with this flush_window.
func (s *suite) windowed(detail, load, window string) *trial {
	return s.own("Barrage"+detail+", `flush_window: "+window+"`", usual, "fanout --room "+roomsWithWindow(window)+" "+load+asBrowsers, overTLS)
}

func (s *suite) fanout(ctx context.Context) {
	atRate := func(perSecond int) (detail, load string, own *trial) {
		detail = fmt.Sprintf(", %d messages/s", perSecond)
		load = fmt.Sprintf("--members %d --rate %d", s.members, perSecond)
		return detail, load, s.own("Barrage"+detail, usual, "fanout "+load+asBrowsers, overTLS)
	}

	detail, load, own := atRate(10)
	single := s.windowed(detail, load, "off")
	trials := slices.Concat([]*trial{own, single, s.own("Barrage"+detail+", `off`, binary without TLS", usual,
		"fanout --publish-only --room "+roomsWithWindow("off")+" "+load, toEdge)}, s.securePeers(detail, load))

	detail, load, own = atRate(20)
	trials = append(trials, own, s.secure("uWebSockets"+detail, "uwebsockets "+load), s.delayedCentrifuge(detail, load, 200*time.Millisecond))

	detail, load, own = atRate(500)
	trials = append(trials, own, s.windowed(detail, load, "short"), s.secure("uWebSockets"+detail, "uwebsockets "+load),
		s.delayedCentrifuge(detail, load, 200*time.Millisecond), s.delayedCentrifuge(detail, load, 50*time.Millisecond)) // on two CPUs, nats-server falls behind for good

	s.inTurns(ctx, trials...)
	s.table("One room of "+count(s.members, "member")+", JSON over wss, texts of 128 B. Barrage compresses batches; the peers do not, which costs them less.",
		trials, perDelivery, deliveryP50, deliveryP99, wireBytes)
}

func (s *suite) small(ctx context.Context) {
	load := fmt.Sprintf("--rooms %d --members 10", s.members)
	own := s.own("Barrage, acknowledgement included", fresh, "fanout --rate 1 --parallel 256 "+load+asBrowsers, overTLS)
	trials := append([]*trial{own}, s.securePeers("", fmt.Sprintf("%s --rate %d", load, s.members))...)

	s.inTurnsAlone(ctx, trials...)
	s.table(fmt.Sprintf("%s rooms of 10 members, %[1]s messages/s of 128 B in all, JSON over wss.", number(s.members, 0)),
		trials, perDelivery, deliveryP50, deliveryP99)
}

func (s *suite) bytes(ctx context.Context) {
	// The marker takes the place of a display name. Each message of a batch has another sender.
	load := fmt.Sprintf("fanout --members %d --rate 20 --size 85 --publishers 20 --publish-only --duration 3s", s.members)
	row := func(name, flags string) *trial { return s.own(name, usual, load+" "+flags, overTLS) }
	trials := []*trial{
		row("JSON, compressed (browsers)", "--encoding json --compress"),
		row("JSON", "--encoding json"),
		row("binary", ""),
		row("JSON, `flush_window: off`", "--encoding json --compress --room "+roomsWithWindow("off")),
	}

	s.inTurns(ctx, trials...)
	s.table("Chat messages of 56 B and a marker of 29 B, 20 a second, to "+count(s.members, "member")+" over wss.", trials, wireBytes)
}

func (s *suite) udp(ctx context.Context) {
	const load = "--members 300 --rate 10"
	over := func(name string, urls func(*cluster) []string) *trial {
		return s.own("Barrage, "+name, usual, "fanout --publish-only --room "+roomsWithWindow("off")+" "+load, func(c *cluster) []string {
			return c.flags(urls(c)[:1], c.Edges[:1])
		})
	}

	trials := []*trial{
		over("wss", func(c *cluster) []string { return c.wss }),
		over("QUIC", func(c *cluster) []string { return c.quic }),
		over("WebTransport", func(c *cluster) []string { return c.web }),
		s.secure("quic-go, alone", "quic "+load),
	}

	s.inTurns(ctx, trials...)
	s.table("One room of 300 members, 10 binary messages/s of 128 B, with `flush_window: off`.", trials, perDelivery, deliveryP50, deliveryP99)
}

// large checks the formulas of docs/guide/sizing.md, which use the costs of the other tables.
func (s *suite) large(ctx context.Context) {
	members := 10 * s.members
	row := func(rooms, perSecond int) *trial {
		return s.own(fmt.Sprintf("%s of %s, %d messages/s each", count(rooms, "room"), number(members/rooms, 0), perSecond), fresh,
			fmt.Sprintf("fanout --rooms %d --members %d --rate %d --warmup 3s", rooms, members/rooms, perSecond)+asBrowsers, overTLS)
	}
	trials := []*trial{row(10, 2), row(1, 20)}

	s.inTurns(ctx, trials...)
	s.table("One edge with "+count(members, "member")+", JSON over wss, texts of 128 B.", trials,
		column{"CPUs", 2, func(r result) float64 { return r.ServerCPUSeconds / r.Seconds }},
		column{"MB/s to members", 1, func(r result) float64 { return r.BytesPerDelivery * r.DeliveredPerSecond / 1e6 }},
		column{"resident MB", 0, func(r result) float64 { return float64(r.ServerRSS) / 1e6 }},
		deliveryP50, deliveryP99)
}
