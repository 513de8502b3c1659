package main

import (
	"cmp"
	"context"
	"crypto/tls"
	"fmt"
	"math"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/barrage-im/barrage/fleet/bench/crowd"
	"github.com/barrage-im/barrage/fleet/bench/ledger"
	"github.com/barrage-im/barrage/fleet/test/rig"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/client"
	"github.com/barrage-im/barrage/protocol/transport"
)

// checkedPrefix begins the names of the rooms and users whose history is checked.
const checkedPrefix = "checked-"

// final is the main part of "make test-final", which imitates the audience of a cup final. It overloads an edge with
// random loads, and checks that the edge stays up, keeps to its memory limit and loses no message.
func (s *suite) final(ctx context.Context) {
	seed := cmp.Or(s.seed, 1+rand.Uint64N(1e6))
	length := time.Duration(s.minutes * float64(time.Minute))
	title := fmt.Sprintf("A final of %v with SEED=%d, on an edge with %.2g CPUs and %d MiB.", length, seed, s.cpus, s.memoryMiB)
	fmt.Fprintln(s.stderr, title)

	var f figures
	f.column(barrage.name)
	ok := s.withLimited(ctx, barrage, s.memoryMiB<<20, func(l *limitedServer) {
		checked := rig.StartLoad(l.t, l.cluster, rig.LoadOptions{
			Rooms: 3, PerRoom: 6, Interval: 500 * time.Millisecond, Seed: seed, Prefix: checkedPrefix,
			Configure: func(c *client.Config) { c.JSON, c.Dialer = true, pinnedDialer{c.Endpoints[0], l.server.TLS} },
		})
		probes := l.probes()
		reconnectsBefore := l.coreReconnects()

		l.must(l.group.LimitCPU(s.cpus))
		episodes := drawEpisodes(seed, length, s.factor)
		finish := l.startEpisodes(episodes)
		measured := l.measureDuring(func() { l.supervise(&f, length, s.memoryMiB<<20) })
		f.cpus("", measured)
		l.checkEpisodes(&f, episodes, finish())

		l.checkProbes(&f, measured, probes...)
		l.checkHistory(&f, checked)
		l.joinAudience(crowd.View{Room: quietRoom, Viewers: 10}) // the edge accepts clients again
		l.wantZero(&f, "links to core that were lost", int64(l.coreReconnects()-reconnectsBefore))

		budget := int64(l.metric("barrage_edge_memory_budget_bytes")) >> 20
		f.count("memory budget that the edge has derived, MiB", budget)
		if budget == 0 || budget > s.memoryMiB {
			l.t.Errorf("the edge has a budget of %d MiB under a limit of %d", budget, s.memoryMiB)
		}
		l.logShed()
	})

	if !ok {
		f.annotate("**failed**")
	}
	f.print(s.stdout, title)
}

// A pinnedDialer keeps a client on its first edge. Otherwise it could move away from the overload.
type pinnedDialer struct {
	endpoint string
	tls      *tls.Config
}

func (d pinnedDialer) Dial(ctx context.Context, _ string) (client.Conn, error) {
	conn, err := transport.Dial(ctx, d.endpoint, transport.DialOptions{TLS: d.tls, Encoding: protocol.JSON})
	if err != nil {
		return nil, err
	}
	return conn, nil
}

// startEpisodes runs each episode at its time. finish ends them, and returns their tallies.
func (l *limitedServer) startEpisodes(episodes []episode) (finish func() []tally) {
	ctx, cancel := context.WithCancel(l.t.Context())
	tallies := make([]tally, len(episodes))
	var running sync.WaitGroup
	for i, e := range episodes {
		running.Go(func() {
			if ledger.Wait(ctx, e.start) != nil {
				return
			}

			ctx, cancel := context.WithTimeout(ctx, e.length)
			defer cancel()
			load := finalLoads[e.load]
			t := load.run(ctx, l, e)
			tallies[i] = t
			l.t.Logf("%v to %v, %s (%d): %d served, %d rejected, %d disconnected", e.start, e.start+e.length, load.name, e.size, t.served, t.rejected, t.dropped)
			l.logError(load.name, t.err)
		})
	}

	finish = func() []tally {
		cancel()
		running.Wait()
		return tallies
	}
	l.t.Cleanup(func() { finish() })
	return finish
}

// supervise checks that the edge stays alive, ready and within its memory limit.
func (l *limitedServer) supervise(f *figures, length time.Duration, limit int64) {
	var peak, sockets, unready int64
	for began := time.Now(); time.Since(began) < length; {
		m := l.peakMemory(time.Second)
		peak = max(peak, m.Total)
		sockets = max(sockets, m.Sockets)

		at := time.Since(began).Round(time.Second)
		for _, p := range l.cluster.All() {
			if !p.Running() {
				l.t.Fatalf("%s has ended after %v (%v); the edge had up to %d MiB", p.Name, at, p.State(), peak>>20)
			}
		}

		ctx, cancel := context.WithTimeout(l.t.Context(), rig.Timeout)
		if err := l.process.CheckReady(ctx); err != nil {
			unready++
			l.t.Logf("%v: the edge is not ready: %v", at, err)
		}
		cancel()
	}

	f.count("peak memory with sockets, MiB", peak>>20)
	f.count("peak memory of sockets, MiB", sockets>>20)
	if peak > limit { // cgroup v1 does not enforce the sum
		l.t.Errorf("the edge and its sockets had %d MiB, but the limit is %d", peak>>20, limit>>20)
	}
	l.wantZero(f, "failed readiness checks", unready)
}

func (l *limitedServer) checkEpisodes(f *figures, episodes []episode, tallies []tally) {
	var skipped int64
	for i, load := range finalLoads {
		var sum tally
		for j, t := range tallies {
			if episodes[j].load == i {
				sum.served += t.served
				sum.rejected += t.rejected
				sum.dropped += t.dropped
				sum.messages += t.messages
				skipped += t.skipped
			}
		}

		f.text(load.name+": served; rejected; disconnected", fmt.Sprintf("%d; %d; %d", sum.served, sum.rejected, sum.dropped))
		if sum.messages == 0 {
			l.t.Errorf("the load %q had no message stored or delivered, so it has tested nothing", load.name)
		}
	}
	l.wantZero(f, "messages that viewers missed without a gap", skipped)
}

func (l *limitedServer) checkProbes(f *figures, p period, probes ...namedProbe) {
	for _, probe := range probes {
		outcome := probe.Between(p.from, p.to)
		l.logError(probe.name, outcome.Err)
		l.wantAtLeast(f, probe.name+", % at the first try", outcome.Percent(), 99)
	}
}

func (l *limitedServer) checkHistory(f *figures, checked *rig.Load) {
	report := checked.Finish(l.t)
	sent := checked.Sent.Load()
	acked := checked.Acked.Load()
	f.text("SDK clients: sent; acknowledged; delivered; gaps", fmt.Sprintf("%d; %d; %d; %d", sent, acked, report.Deliveries, report.Gaps))
	f.count("SDK clients: violations", int64(len(report.Violations)))
	if 100*acked < 99*sent {
		l.t.Errorf("only %d of %d messages of SDK clients were acknowledged, want 99 %%: %q", acked, sent, checked.Refusals())
	}
}

func (l *limitedServer) wantZero(f *figures, name string, n int64) {
	f.count(name, n)
	if n != 0 {
		l.t.Errorf("%s: %d, want 0", name, n)
	}
}

func (l *limitedServer) wantAtLeast(f *figures, name string, value, least float64) {
	f.add(name, value, 1)
	if value < least || math.IsNaN(value) {
		l.t.Errorf("%s: %.1f, want at least %v", name, value, least)
	}
}

func (l *limitedServer) wantAtMost(f *figures, name string, value, most float64) {
	f.add(name, value, 2)
	if value > most || math.IsNaN(value) {
		l.t.Errorf("%s: %.2f, want at most %v", name, value, most)
	}
}
