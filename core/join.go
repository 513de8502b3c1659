package core

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/barrage-im/barrage/core/members"
	"github.com/barrage-im/barrage/protocol"
)

const (
	// joinBackoff is the wait between two attempts to become a member.
	joinBackoff = 300 * time.Millisecond
	// initTimeout bounds one attempt to initialise the cluster.
	initTimeout = 10 * time.Second
)

// keepMembership makes this node a member, and joins again whenever its record is outdated, until ctx ends or the node fails.
func (c *Core) keepMembership(ctx context.Context, outdated <-chan struct{}) {
	if !c.join(ctx, c.server.Members().Joined) {
		return
	}

	c.log.Info("this node is a member of the cluster", "cluster", c.member.Cluster)
	state, _ := c.server.State()
	warnOfUnusedKeys(c.cfg, state, c.log)

	if c.member.Bootstrap {
		// Otherwise this node would create the cluster again, under the same id, if it lost its logs.
		done := *c.member
		done.Bootstrap = false
		if err := done.Write(c.cfg.Data); err != nil {
			c.log.Warn("could not record that the cluster was created; retrying at the next start", "error", err)
		}
	}

	for {
		select {
		case <-outdated:
		case <-ctx.Done():
			return
		}

		// This node's own logs may agree with its record while the leaders' do not, so only a leader can end this join.
		c.log.Info("the cluster's record of this node is outdated; joining again")
		if !c.join(ctx, nil) {
			return
		}
	}
}

// join initialises the cluster if this node is the first one. Then it joins the cluster, or updates this node's record there.
// It repeats that until done is true or, if done is nil, until an attempt succeeds. It returns false if the node has failed or closes.
func (c *Core) join(ctx context.Context, done func() bool) bool {
	err := errors.New("no attempt was made yet")
	if done == nil {
		done = func() bool { return err == nil }
	}

	var logged time.Time
	strayTimer := newStrayTimer(c.cfg.Heartbeat, time.Now())
	for !done() {
		err = c.makeCluster(ctx)
		if err == nil {
			err = c.server.Members().Join(ctx, c.member.Cluster, c.seeds())
		}

		// A node is stray if, for a long time, it has had no leader and has found only another cluster. Then it gives up.
		stray := strayTimer.observe(err, c.hasLeader(), time.Now())
		switch {
		case ctx.Err() != nil:
			return false
		case stray, members.IsRefusal(err):
			c.fail(classify(err))
			return false
		case err != nil && time.Since(logged) > logEvery:
			logged = time.Now()
			c.log.Info("this node could not join its cluster yet; retrying", "error", err)
		}
		if !backoff(ctx, joinBackoff, done) {
			return false
		}
	}
	return true
}

// backoff waits for the timeout, or until done is true. It returns false if ctx ends.
func backoff(ctx context.Context, timeout time.Duration, done func() bool) bool {
	tick := time.NewTicker(checkEvery)
	defer tick.Stop()
	end := time.Now().Add(timeout)
	for time.Now().Before(end) && !done() {
		select {
		case <-tick.C:
		case <-ctx.Done():
			return false
		}
	}
	return true
}

// makeCluster initialises the control state, if this node is the cluster's first one and has not done that yet.
func (c *Core) makeCluster(ctx context.Context) error {
	state, _ := c.server.State()
	if !c.member.Bootstrap || state.GetCluster() != "" {
		return nil
	}

	ctx, cancel := context.WithTimeout(ctx, initTimeout)
	defer cancel()
	err := c.server.Members().Init(ctx, initOf(c.member, c.cfg, c.level))
	if errors.Is(err, &protocol.Error{Code: protocol.BadArgument}) {
		return nil // the cluster is already initialised
	}
	return err
}

// seeds returns the nodes to ask: the configured ones, and those in the control state.
func (c *Core) seeds() []string {
	seeds := slices.Clone(c.cfg.Join)
	state, _ := c.server.State()
	for _, n := range state.GetNodes() {
		if !n.GetRemoved() && n.GetAddress() != c.address {
			seeds = append(seeds, n.GetAddress())
		}
	}
	return seeds
}
