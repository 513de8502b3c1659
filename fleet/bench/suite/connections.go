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

func (s *suite) join(ctx context.Context) {
	edge := column{"CPU-µs, edge or peer", 0, func(r result) float64 { return r.CPUPerJoin[0] }}
	cores := column{"CPU-µs, three core nodes", 0, func(r result) (sum float64) {
		for _, v := range r.CPUPerJoin[1:] {
			sum += v
		}
		return sum
	}}

	connectTo := func(urls func(*cluster) []string) func(*cluster) []string {
		return func(c *cluster) []string { return c.flags(urls(c)[:1], slices.Concat(c.Edges[:1], c.Cores)) }
	}
	secure := connectTo(func(c *cluster) []string { return c.wss })
	plain := connectTo(func(c *cluster) []string { return c.ws })

	clients := min(s.idle, 2000) // handshakes are slow
	const brief = " --warmup 300ms --duration 1ms"
	const idle = "idle --settle 0s --encoding json --compress "
	pair := func(detail, load string) []*trial {
		return []*trial{
			s.own("Barrage"+detail, fresh, idle+load+brief, secure),
			s.secure("centrifuge"+detail, "centrifuge --json --token --rate 0 "+load+brief),
		}
	}

	trials := slices.Concat(pair(", rooms of 1,000", crowdFlags(clients, 1000)), pair(", rooms of 1,000, resumed sessions", crowdFlags(clients, 1000)+" --resume-tls"),
		pair(", rooms of 10", crowdFlags(clients, 10)), []*trial{
			s.secure("uWebSockets, rooms of 1,000, no token", "uwebsockets --rate 0 "+crowdFlags(clients, 1000)+brief),
			s.own("Barrage, rooms of 1,000, without TLS", fresh, idle+crowdFlags(clients, 1000)+brief, plain),
		})

	s.inTurns(ctx, trials...)
	s.table("Connect and join: "+count(clients, "client")+" over wss with an Ed25519 token, 32 at a time, into new rooms.", trials, edge, cores)
}

func (s *suite) idleMemory(ctx context.Context) {
	resident := column{"resident KB a connection", 1, func(r result) float64 { return r.RSSPerConnection / 1e3 }}
	load := crowdFlags(s.idle, 1000) + " --duration 13s"
	plain := append([]*trial{s.own("Barrage edge", fresh, "idle --settle 0s "+load, toEdge)}, s.webPeers(load+" --rate 0")...)
	secure := append([]*trial{s.own("Barrage edge, TLS", fresh, "idle --settle 0s "+load, overTLS)}, s.securePeers(", TLS", load+" --rate 0")...)

	for range s.rounds {
		for _, trials := range [][]*trial{plain, secure} {
			var all sync.WaitGroup // most of the time is waiting, so they run together
			for _, t := range trials {
				all.Go(func() { s.once(ctx, t) })
			}
			all.Wait()
		}
	}

	s.table(count(s.idle, "idle WebSocket connection")+" in rooms of 1,000, on a new server, 14 s after the last join.", slices.Concat(plain, secure), resident)
}

var heapLine = regexp.MustCompile(`heap and stacks: (\d+) bytes`)

// quic takes its figures from a test, which can read the heap without its garbage.
func (s *suite) quic(ctx context.Context) {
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

	const own = "-run=^TestIdleQUICConnectionIsBounded$/"
	const bare = "-bench=^BenchmarkIdleBareQUIC$/"
	quic := test("Barrage, QUIC", own+"^quic$")
	web := test("Barrage, WebTransport", own+"^wt$")
	trials := []*trial{quic, web}
	if s.peers != "none" {
		trials = append(trials, test("quic-go alone", "-run=^$", bare+"^quic$"), test("webtransport-go alone", "-run=^$", bare+"^wt$"))
	}

	s.inTurns(ctx, trials...)
	s.table("An idle connection over QUIC, in the server's transport. nats-server and centrifuge have no QUIC, so the peers are "+
		"the libraries that Barrage uses, with the same QUIC settings and one goroutine that reads.", trials, heap)
}

func (s *suite) storm(ctx context.Context) {
	own := s.own("Barrage, "+count(s.members, "member"), usual, fmt.Sprintf("storm --members %d --rate 20", s.members), toEdge)
	peer := s.peer("centrifuge, "+count(s.members, "member"), 0, fmt.Sprintf("centrifuge --storm --members %d --rate 20", s.members))
	s.inTurns(ctx, own, peer)
	// With a gap, a loss or a duplicate, the trial has failed and the row says so.
	s.table("All members are cut off at once while 20 messages/s are sent; each resumes from its position. "+
		"Neither server uses TLS. centrifuge has its history in memory and checks no token.", []*trial{own, peer},
		column{"all up to date after ms", 0, func(r result) float64 { return r.Storm.LiveMS }})
}
