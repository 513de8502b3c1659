package upstream

import (
	"context"
	"fmt"
	"time"

	"google.golang.org/grpc"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// minResetWait is the shortest interval before a reset lane restarts. It prevents a busy
// loop while a shard has no leader.
const minResetWait = 10 * time.Millisecond

// sendLanes sends the lanes' proposals on an attach stream.
func (c *Client) sendLanes(ctx context.Context, l *link, stream grpc.BidiStreamingClient[rpc.AttachRequest, rpc.AttachResponse]) error {
	timer := time.NewTimer(time.Hour)
	defer timer.Stop()

	var proposals []*rpc.Proposal
	// Hellos are rate-limited. After each one, helloRequested is nil, which disables its case until helloAllowed fires.
	helloRequested := l.hello
	var helloAllowed <-chan time.Time
	for {
		var nextDue time.Time
		proposals, nextDue = c.lanes.takeProposals(proposals[:0])
		for _, p := range proposals {
			if err := stream.Send(&rpc.AttachRequest{Frame: &rpc.AttachRequest_Proposal{Proposal: p}}); err != nil {
				return fmt.Errorf("send to core: %w", err)
			}
			c.met.proposals.Inc()
		}
		if len(proposals) > 0 {
			continue
		}

		// Nothing is ready. Sleep until a proposal is due, or until something changes.
		wait := time.Hour
		if !nextDue.IsZero() {
			wait = max(time.Until(nextDue), 0)
		}
		timer.Reset(wait)

		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-c.lanes.wake:
		case <-timer.C:
		case <-helloAllowed:
			helloRequested = l.hello
		case <-helloRequested:
			if err := stream.Send(c.helloRequest()); err != nil {
				return fmt.Errorf("send to core: %w", err)
			}
			// Further requests during the interval are combined into one hello.
			helloRequested = nil
			helloAllowed = time.After(helloInterval)
		}
	}
}

// receiveLanes reads an attach stream. It never waits for a client.
func (c *Client) receiveLanes(ctx context.Context, l *link) error {
	defer close(l.inbox.frames)
	for {
		m, err := l.attach.Recv()
		if err != nil {
			return fmt.Errorf("receive from core: %w", err)
		}

		l.recordFrame()
		now := time.Now()
		c.clocks.set(controlShard, m.GetControlTimeMs(), now)
		c.clocks.set(m.GetResults().GetShard(), m.GetResults().GetTimeMs(), now)
		for _, sent := range m.GetTimes() {
			c.clocks.set(sent.GetShard(), sent.GetTimeMs(), now)
		}

		// Core's heartbeat is an empty frame or, with rebalancing, a share. A heartbeat without a quota lifts the limit.
		isHeartbeat := m.GetFrame() == nil || m.GetShare() != nil
		if isHeartbeat {
			c.load.setQuota(m.GetDrainQuota())
		}

		switch f := m.GetFrame().(type) {
		case *rpc.AttachResponse_Health:
			l.recordHealth(f.Health, now)
		case *rpc.AttachResponse_Share:
			c.load.setShare(f.Share)
		default:
			if !l.inbox.put(ctx, m) {
				return ctx.Err()
			}
		}
	}
}

// handle handles a frame from a link's inbox.
func (c *Client) handle(l *link, m *rpc.AttachResponse) (err error) {
	switch f := m.GetFrame().(type) {
	case *rpc.AttachResponse_Results:
		c.lanes.results(f.Results)
		c.refuseRooms(f.Results)
	case *rpc.AttachResponse_Reset_:
		c.lanes.reset(f.Reset_)
	case *rpc.AttachResponse_State:
		err = c.receiveState(l, f.State)
	case *rpc.AttachResponse_Changes:
		err = c.receiveChanges(l, f.Changes)
	case *rpc.AttachResponse_Disconnects:
		c.disconnects.add(f.Disconnects)
	case *rpc.AttachResponse_Welcome:
		err = c.receiveState(l, f.Welcome.GetState())
		if err == nil {
			c.welcome.Store(f.Welcome)
		}
	}
	return err
}

// runTimers does the work that depends only on time: presence commands, sums of reactions,
// and renewals of leases. It never waits for a client.
func (c *Client) runTimers(ctx context.Context) {
	tick := time.NewTicker(timerEvery)
	defer tick.Stop()
	renew := time.NewTicker(c.cfg.TTL / 3)
	defer renew.Stop()
	react := time.NewTicker(protocol.ReactionInterval)
	defer react.Stop()

	// gathered fires shortly after a new room asks to be sent, so that several new rooms share one presence command.
	// It is nil while no new room waits.
	var gathered <-chan time.Time
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
			c.recordAlive(time.Now())
			notify(c.lanes.expiry)
			c.lanes.queuePresence()
		case <-react.C:
			c.lanes.sendReactions()
		case <-c.lanes.roster.hurry:
			if gathered == nil {
				gathered = time.After(gatherRooms)
			}
		case <-gathered:
			gathered = nil
			c.lanes.queuePresence()
			c.lanes.roster.hurryUnsent()
		case <-renew.C:
			c.lanes.renewLeases()
			c.sendHello()
		}
	}
}
