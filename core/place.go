package core

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"path/filepath"
	"slices"
	"time"

	"github.com/barrage-im/barrage/core/claim"
	"github.com/barrage-im/barrage/core/datadir"
	"github.com/barrage-im/barrage/core/members"
	"github.com/barrage-im/barrage/core/port"
	"github.com/barrage-im/barrage/core/replica"
	"github.com/barrage-im/barrage/core/shards"
	"github.com/barrage-im/barrage/protocol/peer/addressbook"
	"github.com/barrage-im/barrage/protocol/peer/dialer"
	"github.com/barrage-im/barrage/protocol/peer/pki"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// placeCheckHeartbeats is the time between two checks of a running node's place, in heartbeats.
const placeCheckHeartbeats = 2

// A place is the membership that a data directory claims. The directory alone cannot prove that claim: it may be a copy, and
// its log may be older than a move or a restore. So a node asks the other members before it starts, and whenever it has no leader.
type place struct {
	cfg         Config
	member      *datadir.Member
	address     string
	credentials *pki.Credentials
	dial        dialer.Dial
}

// checkAtStart returns an error if the node must not open its replicas. It returns the listener to use from then on, also
// after an error.
func (p place) checkAtStart(ctx context.Context, ln net.Listener, log *slog.Logger) (next net.Listener, _ error) {
	peers := addressbook.Saved(filepath.Join(p.cfg.Data, addressbook.FileName))
	if len(peers) == 0 && len(p.member.RestoredOver) == 0 {
		return ln, nil
	}

	// A second process on the same directory is not a copy, and must get the error of the lock.
	lock, err := replica.Lock(p.cfg.Data)
	if err != nil {
		return ln, err
	}
	defer func() { _ = lock.Close() }()

	// The peers call this node for their response, and other nodes may be starting too. Neither must wait for a timeout.
	stop := port.ServeStarting(ctx, ln, p.credentials, log)

	// This replaces the nil listener in each return statement below.
	defer func() { next = stop() }()

	if err := p.checkRestore(ctx, peers); err != nil {
		return nil, err
	}

	responses := p.ask(ctx, peers)
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	if err := p.checkName(responses.Newest(p.member.Cluster), 0); err != nil {
		return nil, err
	}
	return nil, p.checkSuccessor(responses)
}

// checkRestore repeats the check of a restore when its node starts. The old cluster may have returned since, or have members that
// the backup does not know, and the node may have another address than the restore was told. It also decides whether a node of
// a restored cluster goes on protecting the old one: see claim.Source.
func (p place) checkRestore(ctx context.Context, peers []string) error {
	if len(p.member.RestoredOver) == 0 {
		return nil
	}

	addresses := p.sourceAddresses(ctx)
	tookOver := false
	if !p.member.JoinedRestored {
		restored := claim.Restore{Address: p.address, Members: addresses}

		// Until this node has peers, another process of its cluster can only be a copy of it.
		if len(peers) > 0 {
			restored.Cluster = p.member.Cluster
		}
		if err := restored.Check(ctx, p.dial, p.cfg.Displace); err != nil {
			return err
		}
		tookOver = slices.Contains(addresses, p.address)
	}

	// A rehearsal may have a CA of its own, so this test must not need a certificate.
	isRehearsal := !tookOver && len(claim.RunningAt(ctx, p.dial, addresses, p.member.RenewedFrom)) > 0
	if err := ctx.Err(); err != nil {
		return err // an interrupted probe does not show that the old cluster is gone
	}

	// Unless this is a rehearsal beside the old cluster, it has replaced that. Old nodes that return must not keep it from restarting.
	p.member.RestoredOver = nil
	if isRehearsal {
		p.member.RestoredOver = addresses
	}
	return p.member.Write(p.cfg.Data)
}

// sourceAddresses returns the addresses of the old cluster's members: the stored ones, and those that its running members name.
func (p place) sourceAddresses(ctx context.Context) []string {
	addresses := slices.Clone(p.member.RestoredOver)
	for _, response := range p.ask(ctx, p.member.RestoredOver) {
		if slices.Contains(p.member.RenewedFrom, response.State.GetCluster()) {
			addresses = append(addresses, otherMembers(response.State, "")...)
		}
	}

	slices.Sort(addresses)
	return slices.Compact(addresses)
}

func (p place) ask(ctx context.Context, peers []string) members.Responses {
	return members.Ask(ctx, peers, p.member.Cluster, p.credentials, p.dial)
}

// checkName returns a claim.Conflict if a peer reaches another process under this node's name. startedMS identifies this process.
func (p place) checkName(peer members.SeedResponse, startedMS int64) error {
	// A removed node gets the advice for removed nodes instead. So does one that is being replaced, and its shards may need its
	// vote until then.
	if claim.IsRemoved(p.member.Node, peer.State) || claim.Successor(p.member.Node, peer.State, peer.Running) != "" {
		return nil
	}

	others := slices.DeleteFunc(slices.Clone(peer.Running), func(status *rpc.NodeStatus) bool {
		return status.GetNode().GetId() == p.member.Node && status.GetStartedMs() == startedMS
	})
	return claim.CheckName(p.cfg.Node, peer.State, others, p.cfg.Displace)
}

// checkSuccessor returns a Mismatch if a restore has replaced this node's cluster. That takes a restored cluster at a member's
// advertised address, while the running members have no quorum. A restored copy anywhere else is a rehearsal.
func (p place) checkSuccessor(responses members.Responses) error {
	if responses.HaveLeader(p.member.Cluster) || responses.CouldElect(p.member.Cluster, p.member.Node) {
		return nil
	}

	for _, response := range responses {
		if slices.Contains(response.State.GetRenewedFrom(), p.member.Cluster) {
			return &Mismatch{fmt.Errorf("cluster %s has no leader, and was %w cluster %s, which a restore has created at %s: "+
				"run barrage core set-aside, which keeps this node's data, and start it again, so that it joins; "+
				"to go back to the old cluster instead, stop the new one first",
				p.member.Cluster, errReplaced, response.State.GetCluster(), response.Address)}
		}
	}
	return nil
}

// watchPlace checks the place of a running node until ctx ends, or the node has lost it. It writes to outdated whenever the
// cluster's record of the node is wrong.
func (c *Core) watchPlace(ctx context.Context, p place, outdated chan<- struct{}) {
	ticker := time.NewTicker(placeCheckHeartbeats * c.cfg.Heartbeat)
	defer ticker.Stop()

	var hadLeader time.Time // zero: not since the start
	for {
		select {
		case <-ticker.C:
		case <-ctx.Done():
			return
		}

		// Without a leader, this node's state may be old, so the others are asked for theirs.
		state, _ := c.State()
		var responses members.Responses
		if !c.hasLeader() {
			responses = p.ask(ctx, otherMembers(state, c.cfg.Node))
		}
		if c.hasLeader() {
			hadLeader = time.Now()
			responses = nil
		}

		var err error
		if peer := responses.Newest(c.member.Cluster); peer.State != nil && peer.State.GetVersion() >= state.GetVersion() {
			state = peer.State
			err = p.checkName(peer, c.server.StartedMS())
		}

		// An election must not be mistaken for the end of a cluster that was working.
		if err == nil && time.Since(hadLeader) > strayHeartbeats*c.cfg.Heartbeat {
			err = p.checkSuccessor(responses)
		}
		if err != nil {
			c.fail(err)
			return
		}

		if len(c.member.RenewedFrom) > 0 && len(otherMembers(state, c.cfg.Node)) == 0 {
			c.reportOtherRestores(ctx, p)
		}

		if c.server.Members().IsOutdatedIn(state) {
			select {
			case outdated <- struct{}{}:
			default: // the node is already joining
			}
		}
	}
}

// reportOtherRestores reports the nodes in join that have a cluster of their own, instead of joining this restored node. That
// happens if the restore was run on each of them. Such clusters never call each other, so nothing else would notice them.
func (c *Core) reportOtherRestores(ctx context.Context, p place) {
	for _, response := range members.Search(ctx, c.cfg.Join, p.credentials, p.dial) {
		cluster := response.State.GetCluster()
		isSource := slices.Contains(c.member.RenewedFrom, cluster) // a rehearsal may have its settings
		if cluster != "" && cluster != c.member.Cluster && !isSource {
			c.server.ReportOtherCluster(response.Address, cluster)
		}
	}
}

func (c *Core) hasLeader() bool {
	_, _, known := c.node.Shard(shards.ControlID).Leader()
	return known
}

// otherMembers returns the addresses of the members that do not have a name.
func otherMembers(state *rpc.ControlState, name string) (addresses []string) {
	for _, n := range state.GetNodes() {
		if !n.GetRemoved() && shards.BaseName(n.GetId()) != name {
			addresses = append(addresses, n.GetAddress())
		}
	}
	return addresses
}

// IdleIfRefused returns err, unless it refuses a node because of a living member. Then it reports the refusal, and returns it only
// when ctx ends. If the process ended at once, a supervisor would start it again and again, and it would take the member's
// place during that member's next restart. Close the node first.
func IdleIfRefused(ctx context.Context, err error, log *slog.Logger, setReady func(error)) error {
	if conflict, ok := errors.AsType[*claim.Conflict](err); ok {
		log.Error("this node is refused, and does nothing until it is restarted", "error", conflict)
		setReady(conflict)
		<-ctx.Done()
	}
	return err
}
