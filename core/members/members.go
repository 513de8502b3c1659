// Package members changes which nodes belong to the cluster. A node searches for its cluster and joins it; control's
// leader adds it to every shard, or only to control if a layout chooses the shards' nodes;
// an operator removes it or moves its leadership.
package members

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/core/call"
	"github.com/barrage-im/barrage/core/claim"
	"github.com/barrage-im/barrage/core/peers"
	"github.com/barrage-im/barrage/core/replica"
	"github.com/barrage-im/barrage/core/shards"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

const (
	// transferBackoff is the wait between two attempts to transfer a shard's leadership.
	transferBackoff = 50 * time.Millisecond
	// memberTimeout bounds one change of a shard's members.
	memberTimeout = 10 * time.Second
	// maxSeeds bounds the addresses that one attempt to join tries.
	maxSeeds = 16
)

// Config is what a Manager needs from the rest of the node.
type Config struct {
	Actor string // this node, in the audit log
	// StartedMS is the start of this process, as its status gives it.
	StartedMS int64
	// Record returns this node's record as it should be.
	Record func() *rpc.Node
	// Statuses queries all nodes for their status, this one included.
	Statuses func(context.Context) (nodes []*rpc.NodeStatus, unreachable []string)
	// Leader returns the leader of any shard, also of one that this node does not have.
	Leader func(shard uint32) (id, address string, ok bool)
	// Dial connects to exactly this address, without a fallback. The caller closes the connection.
	Dial func(address string) (*grpc.ClientConn, error)
	// OtherCluster reports that a process belongs to another cluster, and returns the refusal.
	OtherCluster func(who, cluster string) error
	// Displace has the running members whose place this node may take.
	Displace claim.Override
}

// A Manager makes this node a member of its cluster, and adds and removes other nodes. It starts no goroutine that
// outlives a call.
type Manager struct {
	cfg     Config
	shards  *shards.Set
	peers   *peers.Pool
	control *peers.Control
	log     *slog.Logger

	changing  sync.Mutex            // held while a node is added or removed: one change at a time
	notJoined atomic.Pointer[error] // the result of the last Join
}

// New returns a Manager.
func New(cfg Config, set *shards.Set, pool *peers.Pool, control *peers.Control, log *slog.Logger) *Manager {
	return &Manager{cfg: cfg, shards: set, peers: pool, control: control, log: log}
}

// Member reports whether this node is in the control state and in its shards with its current record.
func (m *Manager) Member() bool {
	self := m.shards.Self()
	if !isSameRecord(shards.NodeOf(m.shards.State(), self.GetId()), self) {
		return false
	}

	return !slices.ContainsFunc(m.shards.All(), func(shard *replica.Shard) bool {
		_, missing := m.missing(shard, self)
		return missing
	})
}

func isSameRecord(recorded, self *rpc.Node) bool {
	recorded = proto.CloneOf(recorded)
	if recorded != nil {
		recorded.Decision = nil // another node may have a newer one: see task.Level
	}
	return proto.Equal(recorded, self)
}

// IsOutdatedIn reports whether this node must join again to correct a state: its record is wrong, or there is another ID of its
// name. A node that the state does not list has not joined yet or was removed, and has nothing to correct.
func (m *Manager) IsOutdatedIn(state *rpc.ControlState) bool {
	self := m.shards.Self()
	recorded := shards.NodeOf(state, self.GetId())
	return recorded != nil && (!isSameRecord(recorded, self) || len(otherIDs(state, self)) > 0)
}

// Joined reports whether this node is a member and its old IDs have been removed. An old ID remains if a join has
// failed after it added the new one.
func (m *Manager) Joined() bool { return m.Member() && len(m.predecessors(m.shards.Self())) == 0 }

// missing returns the entry that a node should have among a shard's members, and whether that entry still has to be
// written. With a layout, joining adds a node only to control. In room shards it merely corrects the node's address.
func (m *Manager) missing(shard *replica.Shard, node *rpc.Node) (_ replica.Peer, missing bool) {
	want := replica.Peer{ID: node.GetId(), Address: node.GetAddress(), Voter: node.GetVoter()}
	peers := shard.Peers()
	state := m.shards.State()
	i := slices.IndexFunc(peers, func(p replica.Peer) bool { return p.ID == want.ID })

	switch {
	case state.GetLayout() == nil:
		// Without a layout, every node belongs to every shard.
	case shard.ID() != shards.ControlID && (i < 0 || !rpc.ReplicasOf(state, shard.ID()).Wants(want.ID)):
		// The node is not a member of this room shard, or is about to leave it.
		return want, false
	case i >= 0:
		// The layout decides who votes, so joining leaves the member's vote as it is.
		want.Voter = peers[i].Voter
	}
	return want, !slices.Contains(peers, want)
}

// NotJoined returns the reason why this node is not a member with its current record, or nil if it is.
func (m *Manager) NotJoined() error {
	if m.Member() {
		return nil
	}
	text := "this node is not a member of all shards yet"
	if why := m.notJoined.Load(); why != nil && *why != nil {
		text += ": " + strings.ReplaceAll((*why).Error(), "\n", "; ")
	}
	return errors.New(text)
}

// Join makes this node a member of its cluster. It asks control's leader, and finds it through the seeds if this node
// does not know it. cluster is the cluster to which this node's data belongs, or "" if it has none yet.
//
// The error is replica.ErrOtherCluster only if a seed belongs to another cluster, and no peer of this one has responded. It is a
// claim.Conflict if a member with this node's name is running.
func (m *Manager) Join(ctx context.Context, cluster string, seeds []string) (err error) {
	defer func() { m.notJoined.Store(&err) }()
	shard := m.shards.Control()
	if shard.IsLeader() {
		return m.join(ctx, m.request(), m.cfg.Actor, true)
	}

	addresses := slices.Clone(seeds)
	if _, leader, ok := shard.Leader(); ok && leader != m.shards.Self().GetAddress() {
		addresses = slices.Insert(addresses, 0, leader)
	}

	var errs []error
	peerResponded := false // another node of this node's cluster has responded
	for i := 0; i < len(addresses) && i < maxSeeds; i++ {
		id, err := m.identify(ctx, addresses[i], cluster)
		if err != nil {
			errs = append(errs, err)
			continue
		}
		if id != m.shards.Self().GetId() {
			peerResponded = true
		}

		leader, err := m.joinAt(ctx, addresses[i])
		if err == nil && leader == "" {
			return nil
		}
		if IsRefusal(err) {
			return err // the responses of the other nodes would only hide it
		}

		// A node that does not lead control names the leader, which is tried next.
		if leader != "" && !slices.Contains(addresses, leader) {
			addresses = slices.Insert(addresses, i+1, leader)
		}
		errs = append(errs, err)
	}

	// If a peer of this node's cluster has responded, the data directory is right and a seed of another cluster is only a
	// mistake, which Config.OtherCluster has reported.
	if peerResponded {
		errs = slices.DeleteFunc(errs, func(err error) bool { return errors.Is(err, replica.ErrOtherCluster) })
	}
	return errors.Join(errs...)
}

// IsRefusal reports whether an error of Join is final, so that the node must not try again.
func IsRefusal(err error) bool {
	return errors.Is(err, &protocol.Error{Code: protocol.Forbidden}) || errors.As(err, new(*claim.Conflict))
}

func (m *Manager) request() *rpc.JoinRequest {
	return &rpc.JoinRequest{Node: m.cfg.Record(), Displace: m.cfg.Displace, StartedMs: m.cfg.StartedMS}
}

// identify returns the ID of the node at address, if it is a member of cluster. An empty cluster stands for any.
func (m *Manager) identify(ctx context.Context, address, cluster string) (id string, err error) {
	conn, err := m.peers.Conn(address)
	if err != nil {
		return "", err
	}
	ctx, cancel := context.WithTimeout(ctx, call.JoinTimeout)
	defer cancel()

	st, err := rpc.NewOperatorClient(conn).GetNode(ctx, &rpc.StatusRequest{})
	switch {
	case err != nil:
		return "", fmt.Errorf("ask %s to join: %w", address, err)
	case st.GetCluster() == "":
		return "", fmt.Errorf("%s is not yet a member of a cluster", address)
	case cluster != "" && st.GetCluster() != cluster:
		return "", fmt.Errorf("%w: %w", replica.ErrOtherCluster, m.cfg.OtherCluster("the node at "+address, st.GetCluster()))
	}
	return st.GetNode().GetId(), nil
}

// joinAt asks the node at address to add this node to the cluster. If that node does not lead control, joinAt may
// return the address of the leader.
func (m *Manager) joinAt(ctx context.Context, address string) (leader string, err error) {
	conn, err := m.peers.Conn(address)
	if err != nil {
		return "", err
	}
	ctx, cancel := context.WithTimeout(ctx, call.JoinTimeout)
	defer cancel()

	res, err := rpc.NewPeerClient(conn).Join(ctx, m.request())
	switch {
	case err != nil:
		return "", fmt.Errorf("join at %s: %w", address, err)
	case res.GetOccupied():
		return "", &claim.Conflict{Reason: res.GetMessage()}
	case protocol.Code(res.GetCode()) == protocol.NotLeader:
		return res.GetLeader(), fmt.Errorf("join at %s: %s", address, res.GetMessage())
	case res.GetCode() != 0:
		return "", fmt.Errorf("join at %s: %w", address, &protocol.Error{Code: protocol.Code(res.GetCode()), Message: res.GetMessage()})
	}
	return "", nil
}

// Init creates the cluster. Only the first node calls it, once it leads control.
func (m *Manager) Init(ctx context.Context, init *rpc.Init) error {
	_, err := m.control.Propose(ctx, &rpc.ControlCommand{
		Actor: m.cfg.Actor, Op: &rpc.ControlCommand_Init{Init: init},
	})
	return err
}

// PutNode returns the command that writes a node's record.
func PutNode(actor string, n *rpc.Node) *rpc.ControlCommand {
	return &rpc.ControlCommand{Actor: actor, Op: &rpc.ControlCommand_PutNode{PutNode: &rpc.PutNode{Node: n}}}
}
