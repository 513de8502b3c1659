package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"time"

	"github.com/barrage-im/barrage/fleet/bench/crowd"
	"github.com/barrage-im/barrage/fleet/bench/dialect"
	"github.com/barrage-im/barrage/fleet/test/rig"
	"github.com/barrage-im/barrage/fleet/test/rig/link"
	"github.com/barrage-im/barrage/protocol/ops/proc"
	"github.com/barrage-im/barrage/protocol/token"
)

// A venue is a cluster with an audience. Each of its edges has a generator process.
type venue struct {
	*cluster
	links      *link.Link // between all edges and core
	addresses  []string   // of the edges
	perEdge    int        // viewers
	generators []*crowd.Process

	chat, spam *crowd.Publishers
	backEnd    crowd.BackEnd
	moderated  int64 // retractions and purges, each of which has a seq

	parts    []part
	idleRSS  uint64 // of the edges
	fullRSS  uint64 // of the edges, with all viewers
	coreRSS  uint64 // of the leader, with all viewers
	sessions int64  // as the edges count them
	last     crowd.Status
}

// A part has the costs of a part of a show, or the counters from which they are calculated.
type part struct {
	name                   string
	length                 time.Duration
	coreCPU, edgeCPU       time.Duration
	bytes, pages, messages int64
	entries                int64 // of the Raft logs
}

func (s *suite) startVenue(t rig.T, edges, perEdge int) *venue {
	c := &cluster{Cluster: rig.NewCluster(t, s.barrage), setup: setup{shards: 1}}
	v := &venue{cluster: c, links: link.New(0), perEdge: perEdge}
	ctx, cancel := context.WithTimeout(t.Context(), startTimeout)
	defer cancel()

	c.TokenTTL = 24 * time.Hour
	c.startCores(t)
	c.SetPolicies(t, overloadPolicies()...)
	rig.Eventually(t, ctx, "form the cluster", func() error { return c.formed(ctx) })

	api := rig.FreeAddress(t)
	for i := range edges {
		address := rig.FreeAddress(t)
		flags := []string{"--region", fmt.Sprint("r", i%nodes+1), "--listen-http", address, "--core-age", "24h"}
		if i == 0 {
			flags = append(flags, "--listen-api", api, "--listen-api-plain")
		}

		core := forward(t, v.links, c.Addresses[i%nodes])
		edge := c.NewEdge(t, fmt.Sprint("e", i+1), []string{core}, flags...)
		edge.Start(t)
		c.Edges = append(c.Edges, edge)
		v.addresses = append(v.addresses, address)
	}
	for _, edge := range c.Edges {
		rig.WaitReady(t, edge)
	}

	server := crowd.Server{Address: v.addresses[0], Dialect: dialect.Barrage, Token: c.Token}
	connect := func(n int) *crowd.Publishers {
		p, err := crowd.Connect(t.Context(), server, n, liveRoom)
		must(t, err)
		t.Cleanup(p.Close)
		return p
	}
	v.chat = connect(chatters)
	v.spam = connect(1)
	v.backEnd = crowd.BackEnd{URL: "http://" + api, Token: c.Sign(t, "shop", moderatorClaims(token.Speak))}
	return v
}

func must(t rig.T, err error) {
	if err != nil {
		t.Fatalf("%v", err)
	}
}

func (v *venue) viewers() int64 { return int64(v.perEdge * len(v.Edges)) }

func (v *venue) admitViewers(t rig.T, lag time.Duration) {
	program, err := os.Executable()
	must(t, err)
	for _, address := range v.addresses {
		cfg := crowd.LeanConfig{Address: address, KeyFile: v.KeyFile, Room: liveRoom, Viewers: v.perEdge, VideoLag: lag}
		generator, err := crowd.StartLean(exec.CommandContext(t.Context(), program, viewersCommand), cfg)
		must(t, err)
		t.Cleanup(generator.Close)
		v.generators = append(v.generators, generator)
	}
}

// moderate purges the spam, retracts the messages before it, and bans some users.
func (v *venue) moderate(t rig.T) {
	actions := []string{fmt.Sprintf(`{"action":"purge","user":%q}`, v.spam.User())}
	for i := range sanctions {
		actions = append(actions,
			fmt.Sprintf(`{"action":"retract","seq":%d}`, v.head()-spamLines-uint64(i)),
			fmt.Sprintf(`{"action":"ban","user":"troll%d"}`, i))
	}

	for _, action := range actions {
		ctx, cancel := context.WithTimeout(t.Context(), rig.Timeout)
		rig.Eventually(t, ctx, action, func() error { return v.backEnd.Moderate(ctx, liveRoom, action) })
		cancel()
	}
	v.moderated += 1 + sanctions
}

// head returns the newest seq that was acknowledged.
func (v *venue) head() uint64 { return uint64(v.chat.Acked.Load() + v.spam.Acked.Load() + v.moderated) }

// status returns the sum over the generators.
func (v *venue) status(t rig.T) (sum crowd.Status) {
	for i, generator := range v.generators {
		s := generator.Status()
		if s.Ended || !v.Edges[i].Running() {
			t.Fatalf("the edge %s or its generator has ended:\n%s", v.Edges[i].Name, v.Edges[i].Tail(8))
		}

		if i == 0 || s.Position < sum.Position {
			sum.Position = s.Position
		}
		sum.Joined += s.Joined
		sum.Resumed += s.Resumed
		sum.Retries += s.Retries
		sum.Pages += s.Pages
		sum.Filling += s.Filling
		sum.Unfilled += s.Unfilled
		sum.Skipped += s.Skipped
		sum.Gaps += s.Gaps
	}
	v.last = sum
	return sum
}

func (v *venue) counters(t rig.T) part {
	return part{
		coreCPU:  usageOf(t, v.Cores...).CPU,
		edgeCPU:  usageOf(t, v.Edges...).CPU,
		bytes:    v.links.Received() + v.links.Sent(),
		pages:    v.status(t).Pages,
		messages: int64(v.head()),
		entries:  int64(metricOf(t, v.Cores[0], "barrage_replica_apply_seconds_count")),
	}
}

// since returns the differences between two readings of the counters.
func (p part) since(before part) part {
	p.coreCPU -= before.coreCPU
	p.edgeCPU -= before.edgeCPU
	p.bytes -= before.bytes
	p.pages -= before.pages
	p.messages -= before.messages
	p.entries -= before.entries
	return p
}

func usageOf(t rig.T, processes ...*rig.Process) proc.Usage {
	var ids []int
	for _, p := range processes {
		ids = append(ids, p.PID())
	}
	usage, err := proc.Read(ids)
	must(t, err)
	return usage
}

// takeCensus records the connections and the memory while all viewers are in the room.
func (v *venue) takeCensus(t rig.T) {
	v.fullRSS = usageOf(t, v.Edges...).RSS
	v.coreRSS = usageOf(t, v.Cores[0]).RSS
	for _, edge := range v.Edges {
		v.sessions += int64(metricOf(t, edge, "barrage_edge_connections"))
	}
	if v.sessions < v.viewers() {
		t.Errorf("the edges have %d connections, want %d viewers", v.sessions, v.viewers())
	}
}

// checkLinks fails if an edge has left its link, which counts the bytes, for another address of core.
func (v *venue) checkLinks(t rig.T) {
	for _, edge := range v.Edges {
		if n := strings.Count(edge.Output(t), "connected to core"); n != 1 {
			t.Errorf("%s has connected to core %d times, so the bytes are incomplete; repeat the run on a less busy machine", edge.Name, n)
			return
		}
	}
}

func (v *venue) report(f *figures) {
	f.column(fmt.Sprintf("%s on %s", count(int(v.viewers()), "viewer"), count(len(v.Edges), "edge")))
	for _, p := range v.parts {
		f.text(p.name+": s; messages; log entries; pages", fmt.Sprintf("%.0f; %d; %d; %s", p.length.Seconds(), p.messages, p.entries, number(int(p.pages), 0)))
		f.add(p.name+coreCPURow, p.coreCPU.Seconds(), 2)
		f.add(p.name+coreBytesRow, float64(p.bytes)/1e3, 0)
		f.add(p.name+": CPU-s of the edges", p.edgeCPU.Seconds(), 1)
	}

	f.count("connections that the edges hold", v.sessions)
	f.add("KB of the edges for each viewer", (float64(v.fullRSS)-float64(v.idleRSS))/1e3/float64(v.viewers()), 1)
	f.add("MB of core's leader", float64(v.coreRSS)/1e6, 0)
	f.text("failed attempts; resumes; gaps; fills that failed", fmt.Sprintf("%d; %d; %d; %d", v.last.Retries, v.last.Resumed, v.last.Gaps, v.last.Unfilled))
}

const (
	coreCPURow   = ": CPU-s of core"
	coreBytesRow = ": KB between core and the edges"
)

// reportGrowth adds a column that compares core's costs, and returns an error if they have grown too much.
func reportGrowth(f *figures, small, large *venue) (err error) {
	f.column("factor")
	for i, p := range large.parts {
		cpu := p.coreCPU.Seconds() / small.parts[i].coreCPU.Seconds()
		bytes := float64(p.bytes) / float64(small.parts[i].bytes)
		f.add(p.name+coreCPURow, cpu, 2)
		f.add(p.name+coreBytesRow, bytes, 2)
		if max(cpu, bytes) > maxGrowth {
			err = errors.Join(err, fmt.Errorf("%s: core's CPU time grows by a factor of %.2f and its bytes by %.2f, want at most %v", p.name, cpu, bytes, maxGrowth))
		}
	}
	return err
}
