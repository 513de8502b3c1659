package main

import (
	"context"
	"fmt"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"sync"
)

// crowdFlags returns the flags for that many connections in rooms of this size.
func crowdFlags(connections, size int) string {
	return fmt.Sprintf("--rooms %d --members %d", connections/size, size)
}

// joinTable measures the CPU time of connecting and joining a room.
func (s *suite) joinTable(ctx context.Context) {
	// CPUPerJoin has an entry for each measured process: first the edge, then the core nodes.
	edgeCPU := column{"CPU-µs, edge or peer", 0, func(r result) float64 { return r.CPUPerJoin[0] }}
	coreCPU := column{"CPU-µs, three core nodes", 0, func(r result) (sum float64) {
		for _, v := range r.CPUPerJoin[1:] {
			sum += v
		}
		return sum
	}}

	// connectTo connects the clients to the first edge, and measures that edge and all core nodes.
	connectTo := func(urls func(*cluster) []string) func(*cluster) []string {
		return func(c *cluster) []string { return c.flags(urls(c)[:1], slices.Concat(c.Edges[:1], c.Cores)) }
	}
	secure := connectTo(func(c *cluster) []string { return c.wss })
	plain := connectTo(func(c *cluster) []string { return c.ws })

	clients := min(s.idleConnections, 2000) // handshakes are slow
	const brief = " --warmup 300ms --duration 1ms"
	const idle = "idle --settle 0s --encoding json --compress "
	barrageAndCentrifuge := func(detail, load string) []*trial {
		return []*trial{
			s.barrageTrial("Barrage"+detail, freshCluster, idle+load+brief, secure),
			s.securePeerTrial("centrifuge"+detail, "centrifuge --json --token --rate 0 "+load+brief),
		}
	}

	trials := slices.Concat(
		barrageAndCentrifuge(", rooms of 1,000", crowdFlags(clients, 1000)),
		barrageAndCentrifuge(", rooms of 1,000, resumed sessions", crowdFlags(clients, 1000)+" --resume-tls"),
		barrageAndCentrifuge(", rooms of 10", crowdFlags(clients, 10)),
		[]*trial{
			s.securePeerTrial("uWebSockets, rooms of 1,000, no token", "uwebsockets --rate 0 "+crowdFlags(clients, 1000)+brief),
			s.barrageTrial("Barrage, rooms of 1,000, without TLS", freshCluster, idle+crowdFlags(clients, 1000)+brief, plain),
		},
	)

	s.runInTurns(ctx, trials...)
	s.printTable("Connect and join: "+count(clients, "client")+" over wss with an Ed25519 token, 32 at a time, into new rooms.", trials, edgeCPU, coreCPU)
}

// idleMemory measures the memory of an idle WebSocket connection, with and without TLS.
func (s *suite) idleMemory(ctx context.Context) {
	resident := column{"resident KB a connection", 1, func(r result) float64 { return r.RSSPerConnection / 1e3 }}
	load := crowdFlags(s.idleConnections, 1000) + " --duration 13s"
	plain := append([]*trial{s.barrageTrial("Barrage edge", freshCluster, "idle --settle 0s "+load, toEdge)}, s.webPeers(load+" --rate 0")...)
	secure := append([]*trial{s.barrageTrial("Barrage edge, TLS", freshCluster, "idle --settle 0s "+load, overTLS)}, s.securePeers(", TLS", load+" --rate 0")...)

	for range s.rounds {
		for _, trials := range [][]*trial{plain, secure} {
			var all sync.WaitGroup // most of the time is waiting, so they run together
			for _, t := range trials {
				all.Go(func() { s.runOnce(ctx, t) })
			}
			all.Wait()
		}
	}

	s.printTable(count(s.idleConnections, "idle WebSocket connection")+" in rooms of 1,000, on a new server, 14 s after the last join.", slices.Concat(plain, secure), resident)
}

var heapLine = regexp.MustCompile(`heap and stacks: (\d+) bytes`)

// quicMemoryTable measures the memory of an idle QUIC connection. It takes the figures from a Go test,
// which can measure the heap without its garbage.
func (s *suite) quicMemoryTable(ctx context.Context) {
	heap := column{"heap and stacks, KB a connection", 1, func(r result) float64 { return r.KB }}
	test := func(name string, flags ...string) *trial {
		return &trial{name: name, run: func(ctx context.Context) (result, error) {
			args := append([]string{"test", "./protocol/transport", "-vet=off", "-count=1", "-v"}, flags...)
			cmd := exec.CommandContext(ctx, "go", args...)
			cmd.Env = append(cmd.Environ(), "BARRAGE_TIERS=all")
			text, err := cmd.CombinedOutput()
			if err != nil {
				return result{}, fmt.Errorf("go test (run the suite from the top of the tree): %w\n%s", err, text)
			}

			found := heapLine.FindSubmatch(text)
			if found == nil {
				return result{}, fmt.Errorf("the test printed no line %q:\n%s", heapLine, text)
			}
			size, err := strconv.ParseFloat(string(found[1]), 64)
			return result{KB: size / 1e3}, err
		}}
	}

	const barrageTest = "-run=^TestIdleQUICConnectionIsBounded$/"
	const libraryBenchmark = "-bench=^BenchmarkIdleBareQUIC$/"
	quic := test("Barrage, QUIC", barrageTest+"^quic$")
	web := test("Barrage, WebTransport", barrageTest+"^wt$")
	trials := []*trial{quic, web}
	if s.peers != "none" {
		trials = append(trials, test("quic-go alone", "-run=^$", libraryBenchmark+"^quic$"), test("webtransport-go alone", "-run=^$", libraryBenchmark+"^wt$"))
	}

	s.runInTurns(ctx, trials...)
	s.printTable("An idle connection over QUIC, in the server's transport. nats-server and centrifuge have no QUIC, so the peers are "+
		"the libraries that Barrage uses, with the same QUIC settings and one goroutine that reads.", trials, heap)
}

// stormTable measures how long members need to catch up after all were disconnected at once.
func (s *suite) stormTable(ctx context.Context) {
	own := s.barrageTrial("Barrage, "+count(s.members, "member"), sharedCluster, fmt.Sprintf("storm --members %d --rate 20", s.members), toEdge)
	peer := s.peerTrial("centrifuge, "+count(s.members, "member"), fmt.Sprintf("centrifuge --storm --members %d --rate 20", s.members))
	s.runInTurns(ctx, own, peer)
	// With a gap, a loss or a duplicate, the trial has failed and the row says so.
	s.printTable("All members are disconnected at once while 20 messages/s are sent; each resumes from its position. "+
		"Neither server uses TLS. centrifuge has its history in memory and checks no token.", []*trial{own, peer},
		column{"all up to date after ms", 0, func(r result) float64 { return r.Storm.LiveMS }})
}
