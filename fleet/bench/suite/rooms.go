package main

import (
	"context"
	"fmt"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/barrage-im/barrage/fleet/test/rig"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/client"
	"github.com/barrage-im/barrage/protocol/ops/proc"
)

func (s *suite) manyRooms(ctx context.Context) {
	before := column{"resident KB a room", 2, func(r result) float64 { return r.KB }}
	after := column{"the same after the restart", 2, func(r result) float64 { return r.KBLater }}
	ready := column{"ready after s", 1, func(r result) float64 { return r.ReadySeconds }}

	own := &trial{name: "Barrage, " + count(s.rooms, "room"), run: s.fillAndKill}
	peer := s.peerTrial("JetStream, one stream of "+count(s.rooms, "subject"), fmt.Sprintf("jetstream --restart --rooms %d --publishers 4 --outstanding 1024", s.rooms))
	s.runInTurnsAlone(ctx, own, peer)
	s.printTable("A core node with one message in each room. It is a follower, killed right after the last message and started again. "+
		"Unlike a room, a subject has no seq, members or message keys of its own.", []*trial{own, peer}, before, after, ready)
}

func (s *suite) fillAndKill(ctx context.Context) (r result, err error) {
	const node = nodes - 1
	c, err := s.use(ctx, freshCluster)
	if err != nil {
		return r, err
	}

	emptyUsage, err := proc.Read([]int{c.Cores[node].PID()})
	if err != nil {
		return r, err
	}

	// kbPerRoom waits until the node has every room. A room exists only once its message
	// has arrived.
	kbPerRoom := func() (float64, error) {
		if err := rig.Retry(ctx, func() error { return c.hasRooms(ctx, node, s.rooms) }); err != nil {
			return 0, err
		}
		used, err := proc.Read([]int{c.Cores[node].PID()})
		return (float64(used.RSS) - float64(emptyUsage.RSS)) / 1e3 / float64(s.rooms), err
	}

	if err := fill(ctx, c.tcp[0], s.rooms); err != nil {
		return r, err
	}
	if r.KB, err = kbPerRoom(); err != nil {
		return r, err
	}

	killed := time.Now()
	if err := c.restart(ctx, node); err != nil {
		return r, err
	}
	r.KBLater, err = kbPerRoom()
	r.ReadySeconds = time.Since(killed).Seconds()
	return r, err
}

// fill publishes one message to each of n rooms, and waits for all acknowledgements.
func fill(ctx context.Context, edge string, n int) error {
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(4)
	for first := 0; first < n && ctx.Err() == nil; first += protocol.MaxRooms {
		group.Go(func() error { return fillSome(ctx, edge, first, min(protocol.MaxRooms, n-first)) })
	}
	return group.Wait()
}

// fillSome publishes to n rooms over one connection.
func fillSome(ctx context.Context, edge string, first, n int) error {
	c, err := client.Dial(ctx, client.Config{
		Endpoints: []string{edge},
		Token:     func(context.Context) (string, error) { return fmt.Sprintf("anonymous:u%d", first), nil },
	})
	if err != nil {
		return fmt.Errorf("connect to %s: %w", edge, err)
	}
	defer c.Close()

	responses := make(chan error, n)
	onResponse := func(_ client.Ack, err error) { responses <- err }
	for i := range n {
		if err := c.PublishAsync(fmt.Sprintf("bench-%d", first+i), client.Message{Text: "hello"}, onResponse); err != nil {
			responses <- err
		}
	}

	for range n {
		select {
		case err = <-responses:
		case <-ctx.Done():
			err = ctx.Err()
		}
		if err != nil {
			return fmt.Errorf("publish to the rooms from %d on: %w", first, err)
		}
	}
	return nil
}
