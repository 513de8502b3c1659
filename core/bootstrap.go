package core

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/barrage-im/barrage/core/claim"
	"github.com/barrage-im/barrage/core/datadir"
	"github.com/barrage-im/barrage/core/members"
	"github.com/barrage-im/barrage/core/port"
	"github.com/barrage-im/barrage/core/shards"
	"github.com/barrage-im/barrage/protocol/rpc"
)

const (
	// The wait between two attempts to find the cluster doubles from minProbeBackoff to maxProbeBackoff.
	minProbeBackoff = 50 * time.Millisecond
	maxProbeBackoff = 500 * time.Millisecond
	// logEvery is how often a warning is logged while no cluster is found.
	logEvery = 10 * time.Second
)

// search returns the membership for an empty directory: in the cluster that the seeds belong to, or in a new one.
// Meanwhile it tells other nodes on ln that this one is empty. It returns the listener to use from then on, also
// after an error.
func search(ctx context.Context, cfg Config, opts Options, ln net.Listener, address string) (_ *datadir.Member, next net.Listener, _ error) {
	// Behind a load balancer, a node may not be able to reach its own address.
	seeds := slices.DeleteFunc(slices.Clone(cfg.Join), func(seed string) bool { return seed == address })
	if len(seeds) == 0 && cfg.bootstraps() {
		return founder(cfg), ln, nil
	}

	var waitReason atomic.Pointer[error]
	waitReason.Store(new(errors.New("this node has no data, and is looking for its cluster")))
	stop := port.ServeEmpty(ctx, ln, opts.Credentials, cfg.bootstraps(), func() error { return *waitReason.Load() }, opts.Log)

	// This replaces the nil listener in each return statement below.
	defer func() { next = stop() }()

	var logged time.Time
	for backoff := minProbeBackoff; ; backoff = min(2*backoff, maxProbeBackoff) {
		member, err := decide(cfg, members.Search(ctx, seeds, opts.Credentials, cfg.Dial.Dial(opts.Dial)))
		if ctx.Err() != nil {
			return nil, nil, fmt.Errorf("stopped before a cluster was found at %s", strings.Join(cfg.Join, ", "))
		}
		if err == nil || errors.As(err, new(*claim.Conflict)) {
			return member, nil, err
		}

		waitReason.Store(&err)
		if opts.waiting != nil {
			opts.waiting(err)
		}
		if time.Since(logged) > logEvery {
			logged = time.Now()
			opts.Log.Warn("no cluster found to join; retrying", "error", err)
		}

		select {
		case <-time.After(backoff):
		case <-ctx.Done():
		}
	}
}

// decide returns the membership of a node without data, a claim.Conflict, or what the node must wait for. A seed that does
// not respond may have the cluster's data, so a cluster is created only if every seed has said that it is empty.
func decide(cfg Config, responses members.Responses) (*datadir.Member, error) {
	var inCluster members.Responses
	var unknown []string
	creator := "" // the lowest name of the seeds that would create a cluster
	for _, response := range responses {
		switch name := response.Empty.GetNode().GetId(); {
		case response.State != nil:
			inCluster = append(inCluster, response)
		case response.Err != nil:
			unknown = append(unknown, response.Err.Error())
		case response.Empty.GetBootstraps() && (creator == "" || name < creator):
			creator = name
		}
	}

	switch {
	case len(inCluster) > 0:
		state, err := currentCluster(inCluster)
		if err != nil {
			return nil, err
		}

		// Control's leader checks this too. But by then the node would have stored an ID that a real replacement may get as well.
		running := responses.Newest(state.GetCluster()).Running
		if err := claim.CheckName(cfg.Node, state, running, cfg.Displace); err != nil {
			return nil, err
		}
		return joiner(cfg, state, running), nil
	case len(unknown) > 0 && cfg.bootstraps():
		return nil, fmt.Errorf("this node has no data, and creates a cluster only when every node in join has said that it has none either: %s", strings.Join(unknown, "; "))
	case len(unknown) > 0:
		return nil, fmt.Errorf("this node has no data, and has found no cluster: %s", strings.Join(unknown, "; "))
	case cfg.bootstraps() && (creator == "" || cfg.Node <= creator):
		return founder(cfg), nil
	case creator != "":
		return nil, fmt.Errorf("this node has no data, and waits for %s to create the cluster", creator)
	}
	return nil, errors.New("no node in join has data: to create a new cluster, start one of them with --bootstrap")
}

// currentCluster returns the newest of the seeds' states. A cluster that another one was restored from does not count, unless it
// has a leader: the other one may be a rehearsal.
func currentCluster(responses members.Responses) (newest *rpc.ControlState, _ error) {
	for _, response := range responses {
		s := response.State
		replaces := func(other members.SeedResponse) bool {
			return slices.Contains(other.State.GetRenewedFrom(), s.GetCluster())
		}
		switch {
		case slices.ContainsFunc(responses, replaces) && !responses.HaveLeader(s.GetCluster()):
			// Another seed's cluster has replaced this one, so skip it.
		case newest != nil && newest.GetCluster() != s.GetCluster():
			return nil, fmt.Errorf("the nodes in join belong to two clusters, %s and %s, at %s and %s: stop the nodes of the wrong one, or take them out of join",
				newest.GetCluster(), s.GetCluster(), responses.Newest(newest.GetCluster()).Address, response.Address)
		case newest == nil || s.GetVersion() > newest.GetVersion():
			newest = s
		}
	}
	if newest == nil {
		return nil, errors.New("the clusters of the nodes in join were renewed from each other: stop the nodes of the wrong one")
	}
	return newest, nil
}

// founder returns the membership of the first node of a new cluster.
func founder(cfg Config) *datadir.Member {
	m := &datadir.Member{Node: cfg.Node, Cluster: rand.Text(), Bootstrap: true, Members: []string{cfg.Node}}
	for i := range cfg.Shards {
		m.Shards = append(m.Shards, i+1)
	}
	return m
}

// joiner returns the membership of a new node of an existing cluster. running has the statuses of its members.
func joiner(cfg Config, state *rpc.ControlState, running []*rpc.NodeStatus) *datadir.Member {
	m := &datadir.Member{Node: members.NextID(state, cfg.Node), Cluster: state.GetCluster(), RenewedFrom: state.GetRenewedFrom(), Level: state.GetLevel()}
	m.Placed = state.GetLayout() != nil
	if !m.Placed {
		m.Shards = rpc.RoomShards(state)
	}
	for _, n := range state.GetNodes() {
		if !n.GetRemoved() {
			m.Members = append(m.Members, shards.BaseName(n.GetId()))
		}
	}

	// The cluster may be a rehearsal. Edges and backup jobs can call any of its nodes, so each must know the source.
	for _, member := range running {
		if addresses := member.GetRestoredOver(); len(addresses) > 0 {
			m.RestoredOver = addresses
			m.JoinedRestored = true
		}
	}
	return m
}
