package port

import (
	"bufio"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	grpcpeer "google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"

	"github.com/barrage-im/barrage/core/call"
	"github.com/barrage-im/barrage/core/replica"
	"github.com/barrage-im/barrage/core/shards"
	"github.com/barrage-im/barrage/protocol/peer/clusterid"
	"github.com/barrage-im/barrage/protocol/peer/pki"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// Cluster is what a node knows of its cluster before it has any control state. It decides with whom the node talks:
// see docs/adr/0040-connections-name-their-cluster.md.
type Cluster struct {
	ID          string
	RenewedFrom []string // the clusters whose data this one was made from
	Level       uint32   // the cluster's level when this node joined; 0: unknown
	Members     []string // the names of the members when this node joined; nil: unknown
}

// Reasons of refusals, in the metric.
const (
	reasonOther   = "other_cluster"
	reasonUnnamed = "unnamed_cluster"
)

// warningUnverified is the kind of the warning about another cluster that has not proved its identity.
const warningUnverified = "unverified_cluster"

const (
	// refusalLogEvery is the least time between two log lines about refusals with the same reason.
	refusalLogEvery = 10 * time.Second
	// maxClusterID bounds an id that a peer sends, in bytes.
	maxClusterID = 256
	// maxPredecessors bounds the earlier clusters that a peer names.
	maxPredecessors = 8
)

// ErrUnnamed is wrapped by every refusal of a process of an older release.
var ErrUnnamed = errors.New("does not name its cluster")

// CheckCall refuses a call from a process that belongs to another cluster, or may do so.
func (p *Port) CheckCall(ctx context.Context, from pki.Identity, method string) error {
	if from.Role == pki.Operator || from.Role == pki.Backup {
		return nil // an operator's command keeps nothing from one call to the next
	}

	named := metadata.ValueFromIncomingContext(ctx, clusterid.Key)
	if len(named) == 0 {
		// Two kinds of callers need not name their cluster. Federation processes of an older release must keep working,
		// because the level rises without waiting for their upgrade. And an operator may run a command with a core node's
		// certificate; unlike a call that a node forwards, it names no actor.
		operatorCommand := strings.HasPrefix(method, "/"+rpc.Operator_ServiceDesc.ServiceName+"/") && rpc.NamedActor(ctx) == ""
		if from.Role == pki.Federation || operatorCommand {
			return nil
		}
		return p.checkUnnamed(from)
	}

	switch id := named[0]; {
	case id == p.cfg.Cluster.ID:
		// If all nodes have moved, their attempts to join are the only connections between them.
		if caller, ok := grpcpeer.FromContext(ctx); ok && from.Role == pki.Core {
			p.addresses.NoteSource(from.Name, caller.Addr)
		}
		return nil
	case from.Role != pki.Core && id == clusterid.None:
		return nil // it has no cluster yet
	case from.Role != pki.Core && slices.Contains(p.cfg.Cluster.RenewedFrom, id):
		// The process would follow this cluster for good, so that must really have replaced the other one.
		return p.cfg.SourceGone()
	case id == clusterid.None && method == rpc.Operator_ClusterStatus_FullMethodName:
		return nil // a node without data is looking for its cluster
	default:
		err := p.OtherCluster(describe(from), id)
		if from.Role == pki.Core && method == rpc.Operator_GetNode_FullMethodName {
			return nil // the response tells a node that wants to join that this is another cluster
		}
		return err
	}
}

// checkUnnamed returns an error if a core node or an edge must be refused because its release is too old to name its
// cluster. Such a peer is accepted only below rpc.LevelClusterID, and only if this cluster was never renewed.
func (p *Port) checkUnnamed(peer pki.Identity) error {
	var why string
	switch level := max(p.cfg.Cluster.Level, p.shards.State().GetLevel()); {
	case len(p.cfg.Cluster.RenewedFrom) > 0:
		why = "was renewed: start a newer version there, and never a core node with a data directory of the old cluster"
	case level >= rpc.LevelClusterID:
		why = fmt.Sprintf("uses level %d: start a newer version", level)
	case peer.Role == pki.Core && !p.knows(peer.Name):
		why = "has no member of that name: start a newer version there"
	default:
		return nil
	}

	err := fmt.Errorf("%s runs an older release that %w, and cluster %s %s", describe(peer), ErrUnnamed, p.cfg.Cluster.ID, why)
	p.refuse(reasonUnnamed, err)
	return err
}

// knows reports whether the cluster has a member with this name. The control state alone does not suffice: it is
// empty or old until this node has heard from a leader.
func (p *Port) knows(name string) bool {
	removed := false
	for _, n := range p.shards.State().GetNodes() {
		if shards.BaseName(n.GetId()) == name {
			if !n.GetRemoved() {
				return true
			}
			removed = true
		}
	}

	peers := p.shards.Control().Peers()
	for _, peer := range peers {
		if shards.BaseName(peer.ID) == name {
			return true
		}
	}

	// Finally, rely on the list of members that this node stored when it joined.
	if p.cfg.Cluster.Members == nil {
		return len(peers) == 0 // an older release has created the directory, and was stopped before it had joined
	}
	return !removed && slices.Contains(p.cfg.Cluster.Members, name)
}

// checkHistory refuses a Raft connection that proves that this cluster's ID has two histories. A sole voter has written every
// change of members itself, so it knows all nodes that ever had a reason to connect. Raft would mix the two logs: the terms of
// a sole voter are chosen without any peer, so they say nothing about whose entries they are.
func (p *Port) checkHistory(peer pki.Identity) error {
	self := p.shards.Self().GetId()
	hasName := func(id string) bool { return shards.BaseName(id) == peer.Name }

	members := p.shards.Control().Peers()
	hasOtherVoter := slices.ContainsFunc(members, func(m replica.Peer) bool { return m.Voter && m.ID != self })
	isMember := slices.ContainsFunc(members, func(m replica.Peer) bool { return hasName(m.ID) })
	wasMember := slices.ContainsFunc(p.shards.State().GetNodes(), func(n *rpc.Node) bool { return hasName(n.GetId()) })
	if len(members) == 0 || hasOtherVoter || isMember || wasMember {
		return nil
	}

	err := fmt.Errorf("%w: %s counts core node %s among its members, but never was a member here: "+
		"either this node's data was reverted to a time when it was alone, or that node belongs to a clone of it; stop the wrong side",
		clusterid.ErrOther, describe(peer), self)
	p.refuse(reasonOther, err)
	return err
}

// OtherCluster reports that a process belongs to another cluster, and returns the refusal.
func (p *Port) OtherCluster(who, id string) error {
	advice := "stop the process that is in the wrong one"
	if slices.Contains(p.cfg.Cluster.RenewedFrom, id) {
		advice = "this one was restored from it. If that cluster was replaced, stop its node, run barrage core set-aside, and start it; if this one is only a copy, stop this node"
	}
	err := fmt.Errorf("%w: %s belongs to cluster %.64q, and core node %s to %q: %s",
		clusterid.ErrOther, who, id, p.shards.Self().GetId(), p.cfg.Cluster.ID, advice)
	p.refuse(reasonOther, err)
	return err
}

// The next two methods report a handshake for Raft that has failed after both ends had named different clusters by ALPN. That
// happens if the other cluster has another CA. No certificate was accepted then, so the peer's identity is unknown.

// noteFailedDial reports another cluster at the address of a member.
func (p *Port) noteFailedDial(conn *tls.Conn, address string) {
	if conn.ConnectionState().NegotiatedProtocol == alpnOther {
		p.refuse(reasonOther, fmt.Errorf("%w: the member's address %s leads to a core node of another cluster, whose certificate is not valid here: "+
			"if that machine has lost its data and created a new cluster, stop it", clusterid.ErrOther, address))
	}
}

// noteFailedAccept reports another cluster that has a member at this node's address. Anybody who can reach the port can pretend
// that, so it has a warning of its own, and does not count in the metric that raises an alert.
func (p *Port) noteFailedAccept(conn *tls.Conn) {
	if conn.ConnectionState().NegotiatedProtocol != alpnOther {
		return
	}

	now := time.Now()
	host, _, _ := net.SplitHostPort(conn.RemoteAddr().String())
	text := fmt.Sprintf("a process at %s, which says that it is a core node of another cluster, takes this node for one of its members: "+
		"if this machine has lost its data and created a new cluster, stop it", host)
	p.warnings.add(warningUnverified, text, now)
	if p.refusals.due(warningUnverified, now) {
		p.log.Warn("another cluster seems to have a member at this node's address", "remote", host)
	}
}

func describe(id pki.Identity) string { return fmt.Sprintf("%s %s", id.Role, id.Name) }

// refuse shows a refusal that needs an operator in the metric, the status and the log.
func (p *Port) refuse(reason string, err error) {
	now := time.Now()
	p.metrics.refused.WithLabelValues(reason).Inc()
	p.warnings.add(reason, err.Error(), now)
	if p.refusals.due(reason, now) {
		p.log.Warn("refused a process that is not known to belong to this cluster", "reason", reason, "error", err)
	}
}

// A logLimit limits the log lines of each reason. Refused peers try again many times a second.
type logLimit struct {
	mu   sync.Mutex // guards the field below
	last map[string]time.Time
}

// due reports whether a line may be logged now.
func (l *logLimit) due(reason string, now time.Time) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if last, ok := l.last[reason]; ok && now.Sub(last) < refusalLogEvery {
		return false
	}
	if l.last == nil {
		l.last = map[string]time.Time{}
	}
	l.last[reason] = now
	return true
}

// raftProtocols returns what both ends of a Raft connection offer by ALPN, best first. Two nodes of one cluster agree on
// the first, nodes of different clusters on the second. Older releases know only the third.
func raftProtocols(cluster string) []string {
	return []string{alpnRaftOf + cluster, alpnOther, ALPNRaft}
}

// checkRaft decides whether a connection may be used for Raft. Both ends call it after the handshake.
func (p *Port) checkRaft(ctx context.Context, conn *tls.Conn) error {
	state := conn.ConnectionState()
	peer, err := pki.PeerIdentity(state)
	if err != nil {
		return err
	}

	switch state.NegotiatedProtocol {
	case alpnRaftOf + p.cfg.Cluster.ID:
		return nil
	case alpnOther:
		own := p.cfg.Cluster
		peerClusters := exchangeIDs(conn, own)
		if slices.Contains(peerClusters[1:], own.ID) {
			err := fmt.Errorf("%w: %s belongs to cluster %.64q, which is a restored copy of this cluster, %s: "+
				"stop the copy, unless it is meant to replace this cluster",
				clusterid.ErrOther, describe(peer), peerClusters[0], own.ID)
			p.refuse(reasonOther, err)
			return err
		}
		return p.OtherCluster(describe(peer), peerClusters[0])
	case ALPNRaft:
		select {
		case <-p.shards.Opened(): // Raft dials while the replicas are still being opened
			return p.checkUnnamed(peer)
		case <-ctx.Done():
			return ctx.Err()
		}
	default:
		return fmt.Errorf("%s does not support %s", describe(peer), ALPNRaft)
	}
}

// exchangeIDs sends the ID of this node's cluster, followed by those of its latest predecessors, and returns the peer's IDs
// in the same order. If they cannot be read, it returns the single ID "unknown".
func exchangeIDs(conn *tls.Conn, own Cluster) []string {
	ids := append([]string{own.ID}, own.RenewedFrom[max(len(own.RenewedFrom)-maxPredecessors, 0):]...)
	_ = conn.SetDeadline(time.Now().Add(call.StatusTimeout))
	_, _ = io.WriteString(conn, strings.Join(ids, " ")+"\n") // if this fails, reading fails too

	line, err := bufio.NewReader(io.LimitReader(conn, (1+maxPredecessors)*(maxClusterID+1))).ReadString('\n')
	if err != nil {
		return []string{"unknown"}
	}
	return strings.Split(strings.TrimSuffix(line, "\n"), " ")
}

// CheckStatus drops the status of a node of another cluster. Older releases answer whatever cluster the caller names.
func (p *Port) CheckStatus(ctx context.Context, method string, req, reply any, conn *grpc.ClientConn, invoke grpc.UnaryInvoker, opts ...grpc.CallOption) error {
	if err := invoke(ctx, method, req, reply, conn, opts...); err != nil || method != rpc.Peer_Status_FullMethodName {
		return err
	}
	if st, ok := reply.(*rpc.NodeStatus); ok && st.GetCluster() != "" && st.GetCluster() != p.cfg.Cluster.ID {
		return status.Error(codes.Unavailable, p.OtherCluster("core "+st.GetNode().GetId(), st.GetCluster()).Error())
	}
	return nil
}
