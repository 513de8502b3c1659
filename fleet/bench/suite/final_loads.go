package main

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/barrage-im/barrage/fleet/bench/crowd"
)

// A finalLoad is a kind of load in "make test-final". Different kinds run at the same time, but one
// kind never overlaps itself. Together they stay below 20,000 connections.
type finalLoad struct {
	name string
	size int // the most clients; for publishers, messages per second
	// run returns when ctx ends. It must not use l.t, because loads run concurrently.
	run func(ctx context.Context, l *limitedServer, e episode) tally
}

var finalLoads = []finalLoad{
	{"publishers", 150_000, func(ctx context.Context, l *limitedServer, e episode) tally {
		return offer(ctx, l.server, float64(e.size), floodRooms(maxPublishers)...)
	}},
	{"sampled viewers", 6000, func(ctx context.Context, l *limitedServer, e episode) tally {
		a := crowd.Watch(ctx, l.server, crowd.View{Room: sampledRoom, Viewers: e.size, Wave: true, Reactions: reactionRate})
		offer(ctx, l.feeder, sampledRate, sampledRoom)
		return tallyOf(ctx, a)
	}},
	{"slow readers", 5000, func(ctx context.Context, l *limitedServer, e episode) tally {
		a := crowd.Watch(ctx, l.server, crowd.View{Room: liveRoom, Viewers: e.size, Wave: true, ReadRate: phoneRate})
		offer(ctx, l.feeder, liveRate, liveRoom)
		return tallyOf(ctx, a)
	}},
	{"resumes", 1500, func(ctx context.Context, l *limitedServer, e episode) tally {
		room := fmt.Sprint("resume-", e.start.Milliseconds())
		feed, err := crowd.Connect(ctx, l.feeder, 1, room)
		if err != nil {
			return tally{err: err}
		}
		defer feed.Close()

		feed.Burst(resumeFrom + resumeBehind)
		for feed.Unanswered() > 0 {
			time.Sleep(20 * time.Millisecond)
		}
		return tallyOf(ctx, crowd.Watch(ctx, l.server, crowd.View{Room: room, Viewers: e.size, Since: resumeFrom, Wave: true}))
	}},
	{"arrivals", 6000, func(ctx context.Context, l *limitedServer, e episode) tally {
		// They share a room with checked clients.
		return tallyOf(ctx, crowd.Watch(ctx, l.server, crowd.View{Room: checkedPrefix + "room-0", Viewers: e.size, Wave: true, Video: liveVideo}))
	}},
}

// A tally is what a load has achieved.
type tally struct {
	served   int64 // successful joins or publishes
	rejected int64 // failed attempts
	dropped  int64 // lost connections
	messages int64 // messages that were stored or delivered
	skipped  int64 // messages that viewers missed without being told of a gap
	err      error // the first error of any client
}

// offer publishes to the rooms at a total rate per second, and blocks until ctx ends.
func offer(ctx context.Context, at crowd.Server, rate float64, rooms ...string) tally {
	p, err := crowd.Connect(ctx, at, crowd.ConnectionsFor(rate), rooms...)
	if err != nil {
		return tally{err: err}
	}

	p.Offer(rate, crowd.MaxUnanswered)
	<-ctx.Done()
	p.Close()
	return tally{served: p.Acked.Load(), messages: p.Acked.Load(), rejected: p.Rejected.Load(), dropped: p.Dropped.Load(), err: p.Err()}
}

// tallyOf lets an audience watch until ctx ends. Then it closes the audience, and returns its counts.
func tallyOf(ctx context.Context, a *crowd.Audience) tally {
	<-ctx.Done()
	a.Close()
	return tally{a.Joined.Load(), a.Retries.Load(), a.Dropped.Load(), a.Messages.Load(), a.Skipped.Load(), a.Err()}
}

// An episode is one occurrence of a load.
type episode struct {
	load          int // index in finalLoads
	start, length time.Duration
	size          int
}

// drawEpisodes returns the episodes of a seed, in the order of their starts. Each load occurs
// within the first minute.
func drawEpisodes(seed uint64, length time.Duration, scale float64) (episodes []episode) {
	const shortest = 20 * time.Second
	for i, load := range finalLoads {
		source := rand.New(rand.NewPCG(seed, uint64(i)))
		upTo := func(seconds int) time.Duration { return time.Duration(source.IntN(seconds)) * time.Second }
		// An episode lasts 20 to 70 s, has 50 to 100 % of the load's size, and is followed by a pause of 5 to 65 s.
		for at := upTo(40); at+shortest <= length; at += 5*time.Second + upTo(60) {
			size := float64(load.size) * scale * (1 + source.Float64()) / 2
			e := episode{load: i, start: at, length: min(shortest+upTo(50), length-at), size: max(1, int(size))}
			episodes = append(episodes, e)
			at += e.length
		}
	}

	slices.SortStableFunc(episodes, func(a, b episode) int { return cmp.Compare(a.start, b.start) })
	return episodes
}
