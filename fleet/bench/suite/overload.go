package main

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/barrage-im/barrage/fleet/bench/crowd"
	"github.com/barrage-im/barrage/fleet/bench/ledger"
	"github.com/barrage-im/barrage/fleet/test/rig/cgroup"
)

// The tables in this file run a server under a CPU limit, give it more load than it can handle, and
// report what its users notice. The last argument of figures.add is the number of decimals.

const (
	sampledRate  = 5000   // messages per second in sampledRoom
	liveRate     = 450    // messages per second in liveRoom, just below the default limit
	reactionRate = 200    // per second; any rate above 2 makes the edge push the totals twice a second
	phoneRate    = 10_000 // bytes per second of a slow reader
	resumeFrom   = 100    // the position of resuming clients
	resumeBehind = 500    // the messages that they have missed

	// maxPublishers bounds the connections of a flood. Only the floods for other servers reach it,
	// because those servers do not limit the frame rate of a connection.
	maxPublishers = 400
	// drainTimeout bounds the wait for the responses to a flood that has ended.
	drainTimeout = 15 * time.Second
)

// scaled applies --scale to a number of clients.
func (s *suite) scaled(n int) int { return max(1, int(float64(n)*s.factor)) }

// periods returns a multiple of --seconds.
func (s *suite) periods(n int) time.Duration { return time.Duration(n*s.seconds) * time.Second }

// compare measures a new server of each system, and prints one table.
func (s *suite) compare(ctx context.Context, title string, measure func(*limitedServer, *figures), systems ...system) {
	var f figures
	for _, sys := range systems {
		if sys == barrage || s.peers != "none" {
			s.measureColumn(ctx, &f, sys.name, sys, measure)
		}
	}
	f.print(s.stdout, title)
}

func (s *suite) measureColumn(ctx context.Context, f *figures, head string, sys system, measure func(*limitedServer, *figures)) {
	f.column(head)
	ok := s.withLimited(ctx, sys, chartMemory, func(l *limitedServer) {
		f.annotate(l.version)
		reconnectsBefore := l.coreReconnects()
		measure(l, f)

		if !l.process.Running() {
			f.annotate(fmt.Sprintf("(%v)", l.process.State()))
		}
		if sys == barrage {
			f.add("links to core that were lost", l.coreReconnects()-reconnectsBefore, 0)
			l.logShed()
		}
	})
	if !ok {
		f.annotate("**failed**")
	}
}

// coreReconnects returns how often an edge has reconnected to core.
func (l *limitedServer) coreReconnects() float64 {
	if l.system != barrage {
		return 0
	}
	return l.metric("barrage_edge_core_reconnects_total")
}

// logShed logs the edge's non-zero counters of shed work and closed connections.
func (l *limitedServer) logShed() {
	for _, line := range append(l.metrics("barrage_edge_shed_total"), l.metrics("barrage_edge_closed_total")...) {
		if !strings.HasSuffix(line, " 0") {
			l.t.Logf("%s", line)
		}
	}
}

// floodRooms returns a room for each of n publishers.
func floodRooms(n int) (rooms []string) {
	for i := range n {
		rooms = append(rooms, fmt.Sprint("flood-", i))
	}
	return rooms
}

// overloadPublishers finds a server's peak rate of acknowledged messages (its goodput), and then
// offers three and ten times as much.
func (s *suite) overloadPublishers(ctx context.Context) {
	cpus := s.cpus / 5 // so that the generator can offer ten times the capacity
	title := fmt.Sprintf("Publishers beyond the capacity of %.2g CPUs, and other users meanwhile. The peers store nothing.", cpus)
	s.compare(ctx, title, func(l *limitedServer, f *figures) {
		probes := l.probes()
		peak, peakPeriod := s.peakGoodput(l, cpus)
		f.add("peak goodput, messages/s", peak, 0)
		f.cpus("peak: ", peakPeriod)

		// A latency is normal up to twice the idle median, or up to 100 ms if that is more.
		idle := l.measureDuring(func() { l.wait(time.Second) })
		idleMedianMS := probes[0].Between(idle.from, idle.to).Latency.P50
		normalLatency := max(100*time.Millisecond, time.Duration(2*float64(time.Millisecond)*idleMedianMS))

		for _, multiple := range []float64{3, 10} {
			prefix := fmt.Sprintf("%.0f ×: ", multiple)
			floodPeriod, goodput := s.flood(l, f, prefix, cpus, multiple*peak)
			f.add(prefix+"goodput, % of the peak", 100*goodput/peak, 0)

			var recovery time.Duration
			for _, probe := range probes {
				outcome := probe.Between(floodPeriod.from, floodPeriod.to)
				l.logError(prefix+probe.name, outcome.Err)
				f.add(prefix+probe.name+", % at the first try", outcome.Percent(), 0)
				f.add(prefix+probe.name+", p99 ms", outcome.Latency.P99, 0)
				recovery = max(recovery, probe.Recovery(floodPeriod.to, normalLatency))
			}
			f.add(prefix+"s until these are normal again", recovery.Seconds(), 1)
		}
	}, barrage, centrifuge, nats)
}

// connectFlood connects publishers at full speed, and then limits the server.
func (l *limitedServer) connectFlood(n int, cpus float64) *crowd.Publishers {
	l.must(l.group.LimitCPU(1))
	p := l.publishers(l.server, n, floodRooms(n)...)
	l.must(l.group.LimitCPU(cpus))
	return p
}

// peakGoodput returns the highest rate of acknowledged messages, and the period in which it was
// reached. It tries two limits for the unanswered messages of a publisher.
func (s *suite) peakGoodput(l *limitedServer, cpus float64) (peak float64, best period) {
	const unlimited = 1e8
	pubs := l.connectFlood(64, cpus)
	defer pubs.Close()

	for _, maxUnanswered := range []int{16, 128} {
		stop := pubs.Offer(unlimited, maxUnanswered)
		l.wait(warmup)
		before := pubs.Acked.Load()
		p := l.measureDuring(func() { l.wait(s.periods(1) * 3 / 5) })
		if rate := float64(pubs.Acked.Load()-before) / p.seconds(); rate > peak {
			peak = rate
			best = p
		}
		stop()
	}

	if peak == 0 {
		l.t.Fatalf("no publish was acknowledged")
	}
	l.require("all publishes are answered", func() bool { return pubs.Unanswered() == 0 })
	return peak, best
}

// flood offers a rate, and then leaves the server time to recover.
func (s *suite) flood(l *limitedServer, f *figures, prefix string, cpus, rate float64) (p period, goodput float64) {
	n := min(crowd.ConnectionsFor(rate), maxPublishers)
	pubs := l.connectFlood(n, cpus)
	defer pubs.Close()

	began := time.Now()
	stop := pubs.Offer(rate, crowd.MaxUnanswered)
	l.wait(warmup)
	ackedBefore := pubs.Acked.Load()
	rejectedBefore := pubs.Rejected.Load()
	p = l.measureDuring(func() { l.wait(s.periods(2)) })
	stop()

	goodput = float64(pubs.Acked.Load()-ackedBefore) / p.seconds()
	f.text(prefix+"offered/s; connections", number(rate, 0)+"; "+number(n, 0))
	f.add(prefix+"sent/s", float64(pubs.Sent.Load())/time.Since(began).Seconds(), 0)
	f.add(prefix+"rejected/s", float64(pubs.Rejected.Load()-rejectedBefore)/p.seconds(), 0)
	f.count(prefix+"publishers disconnected", pubs.Dropped.Load())
	f.cpus(prefix, p)

	drained := "over " + number(drainTimeout.Seconds(), 0)
	if l.pollUntil(drainTimeout, func() bool { return pubs.Unanswered() == 0 }) {
		drained = number(time.Since(p.to).Seconds(), 1)
	}
	f.text(prefix+"s until the publishers have all answers", drained)

	// Let the probes observe the recovery, until at least 3 s after the flood.
	l.wait(max(time.Second, time.Until(p.to.Add(3*time.Second))))
	return p, goodput
}

// overloadSampled measures how far viewers fall behind in a room that delivers a sample of its messages.
func (s *suite) overloadSampled(ctx context.Context) {
	viewers := s.scaled(12_000)
	title := fmt.Sprintf("%s with reactions, %s messages/s and `deliver_rate: 20`, on %.2g CPUs. The peers do not sample.",
		count(viewers, "viewer"), number(sampledRate, 0), s.cpus)
	s.compare(ctx, title, func(l *limitedServer, f *figures) {
		audience := l.joinAudience(crowd.View{Room: sampledRoom, Viewers: viewers, Reactions: reactionRate})
		l.must(l.group.LimitCPU(s.cpus))
		feed := l.feed(sampledRoom, sampledRate)
		start := ledger.Now()
		reactionsBefore := l.metric("barrage_edge_reactions_total")

		var ages []string
		p := l.measureDuring(func() {
			for range 5 {
				var worst time.Duration
				l.pollUntil(s.periods(1), func() bool {
					worst = max(worst, audience.Age(start))
					return false // keep sampling for the whole period
				})
				ages = append(ages, number(worst.Seconds(), 1))
			}
		})

		f.add("messages stored/s", float64(feed.Acked.Load())/p.seconds(), 0)
		f.text(fmt.Sprintf("highest age of a viewer's newest message in each %d s, s", s.seconds), strings.Join(ages, ", "))
		f.add("age on delivery, p99 s", audience.Delays.Take().P99/1e3, 1)
		f.add("reactions/s", (l.metric("barrage_edge_reactions_total")-reactionsBefore)/p.seconds(), 0)
		f.count("viewers disconnected", audience.Dropped.Load())
		f.cpus("", p)
	}, barrage)
}

// overloadSlow measures the memory that slow readers cost, and their effect on healthy readers.
func (s *suite) overloadSlow(ctx context.Context) {
	// The flush window grows with a room's members. With fewer healthy readers, the slow ones would
	// lengthen it merely by joining.
	const healthyReaders = 400
	readers := s.scaled(5000)
	title := fmt.Sprintf("%s at %d KB/s and %d healthy ones, %d messages/s, on %.2g CPUs. centrifuge has `WriteDelay` 200ms.",
		count(readers, "slow reader"), phoneRate/1000, healthyReaders, liveRate, s.cpus)
	s.compare(ctx, title, func(l *limitedServer, f *figures) {
		// First measure the healthy readers alone.
		healthy := l.joinAudience(crowd.View{Room: liveRoom, Viewers: healthyReaders})
		l.must(l.group.LimitCPU(s.cpus))
		feed := l.feed(liveRoom, liveRate)
		l.wait(2 * warmup)
		healthy.Delays.Take() // discard the delays of the warm-up
		l.wait(s.periods(1) * 3 / 5)
		delaysAlone := healthy.Delays.Take()
		before := l.memory()
		feed.Close()

		// Let the slow readers join while the server has a whole CPU, and measure again.
		l.must(l.group.LimitCPU(1))
		slow := l.joinAudience(crowd.View{Room: liveRoom, Viewers: readers, ReadRate: phoneRate})
		l.must(l.group.LimitCPU(s.cpus))
		idle := l.memory()
		healthy.Delays.Take()
		feed = l.feed(liveRoom, liveRate)
		var peak cgroup.Memory
		p := l.measureDuring(func() { peak = l.peakMemory(s.periods(8)) }) // by default, longer than a heartbeat and its timeout

		kbPerReader := func(bytes int64) float64 { return float64(bytes) / 1e3 / float64(readers) }
		f.add("messages accepted/s", float64(feed.Acked.Load())/p.seconds(), 0)
		f.add("KB a slow reader, with sockets", kbPerReader(peak.Process+peak.Sockets-before.Process-before.Sockets), 0)
		f.add("of these, in sockets", kbPerReader(peak.Sockets-before.Sockets), 0)
		f.add("of these, before the first message", kbPerReader(idle.Process-before.Process), 0)
		f.count("slow readers disconnected", slow.Dropped.Load())
		f.add("% with a message or a gap in the last 10 s", 100*float64(slow.Served(10*time.Second))/float64(readers), 1)
		f.add("age of their newest message, s", slow.Age(ledger.Now()-int64(time.Since(p.from))).Seconds(), 0)

		delaysMeanwhile := healthy.Delays.Take()
		f.text("healthy readers alone, p50; p99 ms", number(delaysAlone.P50, 0)+"; "+number(delaysAlone.P99, 0))
		f.text("healthy readers meanwhile, p50; p99 ms", number(delaysMeanwhile.P50, 0)+"; "+number(delaysMeanwhile.P99, 0))
		f.count("healthy readers disconnected", healthy.Dropped.Load())
		f.cpus("", p)
		if l.system == barrage { // a slow reader notices late that it was disconnected
			f.add("readers that the edge no longer has", float64(readers+healthyReaders)-l.metric("barrage_edge_connections"), 0)
		}
		l.checkComplete(healthy, slow)
	}, barrage, batchingCentrifuge, nats)
}

// peakMemory returns the highest usage within d, or until the server is killed.
func (l *limitedServer) peakMemory(d time.Duration) (peak cgroup.Memory) {
	l.pollUntil(d, func() bool {
		if m := l.memory(); m.Total > peak.Total {
			peak = m
		}
		return !l.process.Running()
	})
	return peak
}

func (l *limitedServer) checkComplete(audiences ...*crowd.Audience) {
	for _, audience := range audiences {
		if n := audience.Skipped.Load(); n > 0 {
			l.t.Errorf("viewers have missed %d messages without a gap", n)
		}
	}
}

// overloadResume measures many clients that ask for the same missed messages at once.
func (s *suite) overloadResume(ctx context.Context) {
	clients := s.scaled(1500)
	title := fmt.Sprintf("%s resume %d messages behind, on an edge with %.2g CPUs that does not have the room. The peers have no separate store.",
		count(clients, "client"), resumeBehind, s.cpus)
	s.compare(ctx, title, func(l *limitedServer, f *figures) {
		const head = resumeFrom + resumeBehind
		feed := l.publishers(l.feeder, 1, liveRoom)
		feed.Burst(head)
		l.require("the messages are stored", func() bool { return feed.Acked.Load() == head })

		start := make(chan struct{})
		audience := l.watch(crowd.View{Room: liveRoom, Viewers: clients, Since: resumeFrom, Start: start})
		l.require("all have connected", func() bool { return audience.Connects.Load() >= int64(clients) })

		l.must(l.group.LimitCPU(s.cpus))
		p := l.measureDuring(func() {
			close(start)
			l.require("all have caught up", func() bool { return audience.Complete() && audience.Reached(head) == clients })
		})

		f.add("reads from core", l.metric("barrage_edge_history_reads_total"), 0)
		f.add("messages a client", float64(audience.Messages.Load())/float64(clients), 0)
		f.count("gaps", audience.Gaps.Load())
		f.add("KB a client, with the handshake", float64(audience.Received())/1e3/float64(clients), 0)
		f.add("s until all have caught up", p.seconds(), 1)
		f.cpus("", p)
		l.checkComplete(audience)
	}, barrage)
}

// overloadArrivals compares the rate of joins in a wave of clients with the rate without overload.
func (s *suite) overloadArrivals(ctx context.Context) {
	clients := s.scaled(12_000)
	orderlyClients := s.scaled(1500)
	title := fmt.Sprintf("%s arrive within %.1f s, on %.2g CPUs. nats-server checks no token.", count(clients, "client"), float64(clients)/crowd.WaveRate, s.cpus)
	s.compare(ctx, title, func(l *limitedServer, f *figures) {
		probe := l.quietProbe()
		readers := l.joinAudience(crowd.View{Room: quietRoom, Viewers: 1})
		l.must(l.group.LimitCPU(s.cpus))

		var orderly, wave *crowd.Audience
		p := l.measureDuring(func() { orderly = l.joinAudience(crowd.View{Room: liveRoom + "-before", Viewers: orderlyClients}) })
		unloadedRate := float64(orderlyClients) / p.seconds()
		f.add("unloaded: joins/s, 32 at a time", unloadedRate, 0)
		f.cpus("unloaded: ", p)
		orderly.Close()
		l.wait(warmup)

		readers.Delays.Take() // discard the delays before the wave
		p = l.measureDuring(func() {
			wave = l.watch(crowd.View{Room: liveRoom, Viewers: clients, Wave: true})
			began := time.Now()
			timeout := time.Duration(1.5*float64(clients)/unloadedRate+10) * time.Second
			l.pollUntil(timeout, func() bool { return wave.Joined.Load() >= int64(clients)*9/10 })
			f.add("joins/s until 90 % have joined, % of unloaded", 100*float64(wave.Joined.Load())/time.Since(began).Seconds()/unloadedRate, 0)
			l.pollUntil(timeout, wave.Complete) // the last ones are in the SDK's longest backoff
		})

		joined := float64(wave.Joined.Load() - wave.Dropped.Load() + wave.Resumed.Load())
		f.add("% joined", 100*joined/float64(clients), 2)
		f.add("after s", p.seconds(), 1)
		f.add("joins/s, % of unloaded", 100*joined/p.seconds()/unloadedRate, 0)
		f.count("failed attempts", wave.Retries.Load())

		o := probe.Between(p.from, p.to)
		l.logError(probe.name, o.Err)
		f.add("connected clients: acknowledgement, p99 ms", o.Latency.P99, 0)
		f.add("connected clients: delivery, p99 ms", readers.Delays.Take().P99, 0)
		f.cpus("", p)
	}, barrage, centrifuge, nats)
}
