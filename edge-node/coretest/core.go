// Package coretest is a fake core for the edge's tests. It runs in one process without a
// log or a disk, but offers the same service, with lanes, generations, epochs and cursors
// as in protocol/rpc. Tests can make it misbehave.
package coretest

import (
	"cmp"
	"fmt"
	"net"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// A Core is the fake. Its rooms survive Stop and Start.
type Core struct {
	rpc.UnimplementedCoreServer

	mu            sync.Mutex // guards everything below
	changed       chan struct{}
	state         *rpc.ControlState
	policy        *rpc.Policy
	policyVersion int // counts the changes of policy
	rooms         map[string]*room
	lanes         map[laneKey]*lane
	epochs        uint64
	cuts          []*rpc.Cut // that shards have carried out
	attach        []*attachment
	refuse        func(*rpc.Publish) protocol.Code
	beat          time.Duration
	node          string
	health        *rpc.Health
	silent        bool
	headless      bool
	deaf          bool
	reset         map[laneKey]uint64 // generations that were reset because there was no leader
	gone          bool               // see Vanish
	lagging       bool
	edges         map[uint64]*rpc.Edge
	bundles       map[string][]byte // by digest
	disconnects   []*rpc.Disconnect
	reads         int
	reading       func()
	heads         int
	publishes     int
	faults        []string
	broken        int // streams that ended with an error

	moderations    map[string]*rpc.Moderation // by room's name
	moderated      []*rpc.Moderate
	refuseModerate func(*rpc.Moderate) protocol.Code

	address string
	server  *grpc.Server
	served  chan struct{}
}

type laneKey struct {
	edge  uint64
	shard uint32
}

type lane struct {
	generation, next uint64
	leased           bool
	cut              bool   // a cut has ended the generation
	reacted          uint64 // see rpc.React
	held             map[string]bool
}

type room struct {
	epoch, first, head uint64
	records            [][]byte // of first…head
	keys               map[string]*rpc.Result
	bodies             map[uint64]uint64 // protocol.BodyHash of what was published, by seq
	users              map[string]*rpc.UserPresence
	sessions           uint32
	statements         int
	reactions          []*rpc.ReactionCount // replaced, never changed
}

// New returns a core with two shards.
func New() *Core {
	policy := &rpc.Policy{Pattern: "*", MessageBytes: 4096, UserRate: 1e6, UserBurst: 1e6, RosterLimit: 500}
	return &Core{
		changed: make(chan struct{}), rooms: map[string]*room{}, lanes: map[laneKey]*lane{}, reset: map[laneKey]uint64{}, edges: map[uint64]*rpc.Edge{},
		moderations: map[string]*rpc.Moderation{}, bundles: map[string][]byte{},
		state: &rpc.ControlState{
			Cluster: "test", Version: 1, Level: rpc.Level,
			Placements: []*rpc.Placement{{Name: rpc.DefaultPlacement, Shards: []uint32{1, 2}}},
			Policies:   &rpc.Policies{Version: 1, Policies: []*rpc.Policy{policy}},
		},
		node: "fake", policy: policy, beat: 10 * time.Second,
	}
}

// Start serves on loopback. After Stop it uses the same address again.
func (c *Core) Start() error {
	ln, err := net.Listen("tcp", cmp.Or(c.address, "127.0.0.1:0")) //nolint:noctx // only used in tests
	if err != nil {
		return fmt.Errorf("fake core: %w", err)
	}
	c.address = ln.Addr().String()
	c.server, c.served = grpc.NewServer(grpc.MaxRecvMsgSize(8<<20), grpc.StreamInterceptor(c.account)), make(chan struct{})
	rpc.RegisterCoreServer(c.server, c)
	go func() {
		defer close(c.served)
		_ = c.server.Serve(ln)
	}()
	return nil
}

// account counts the streams that end with an error, as a mesh with outlier detection
// does.
func (c *Core) account(srv any, stream grpc.ServerStream, _ *grpc.StreamServerInfo, handle grpc.StreamHandler) error {
	err := handle(srv, stream)
	if err != nil {
		c.mu.Lock()
		c.broken++
		c.mu.Unlock()
	}
	return err
}

// Broken returns the number of streams that ended with an error.
func (c *Core) Broken() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.broken
}

// Stop breaks every stream. Commands that were applied stay applied.
func (c *Core) Stop() {
	if c.server != nil {
		c.server.Stop()
		<-c.served
		c.server = nil
	}
}

// Address returns the address that the core listens on.
func (c *Core) Address() string { return c.address }

// change runs f and wakes all waiting goroutines.
func (c *Core) change(f func()) {
	c.mu.Lock()
	f()
	close(c.changed)
	c.changed = make(chan struct{})
	c.mu.Unlock()
}

// Policy changes the policy of all rooms.
func (c *Core) Policy(change func(*rpc.Policy)) {
	c.editState(func(s *rpc.ControlState) {
		c.policy = proto.CloneOf(c.policy)
		change(c.policy)
		c.policyVersion++
		s.Policies = &rpc.Policies{Version: s.GetPolicies().GetVersion() + 1, Policies: []*rpc.Policy{c.policy}}
	})
}

// PolicyAhead changes the operators' policy, but not the one in the rooms' feeds. A real
// core sends the latter later, together with other changes in the room.
func (c *Core) PolicyAhead(change func(*rpc.Policy)) {
	c.editState(func(s *rpc.ControlState) {
		s.Policies.Version++
		change(s.GetPolicies().GetPolicies()[0])
	})
}

// editState changes a copy of the cluster's state, and sends it to the edges. edit runs
// with mu held.
func (c *Core) editState(edit func(*rpc.ControlState)) {
	c.change(func() {
		c.state = proto.CloneOf(c.state)
		c.state.Version++
		edit(c.state)
		for _, a := range c.attach {
			a.send(&rpc.AttachResponse{Frame: &rpc.AttachResponse_State{State: c.state}})
		}
	})
}

// Refuse sets a function that decides about each publish before it is stored; with OK the
// publish is stored.
func (c *Core) Refuse(f func(*rpc.Publish) protocol.Code) { c.change(func() { c.refuse = f }) }

// Vanish simulates a power failure: connections stay open, but nothing is sent any more.
func (c *Core) Vanish(gone bool) { c.change(func() { c.gone = gone }) }

// Silence stops the answers to proposals, which are still applied. Reset lets the lanes
// continue.
func (c *Core) Silence(silent bool) { c.change(func() { c.silent = silent }) }

// Deaf drops proposals without an answer. Reset lets the lanes continue.
func (c *Core) Deaf(deaf bool) { c.change(func() { c.deaf = deaf }) }

// Headless simulates a shard without a leader: proposals are not applied, and their lanes
// are reset.
func (c *Core) Headless(headless bool) { c.change(func() { c.headless = headless }) }

// Member makes this core the node id of a cluster of all nodes. A node's address is its id,
// with port 1.
func (c *Core) Member(cluster, id string, all ...string) {
	c.editState(func(s *rpc.ControlState) {
		c.node, s.Cluster, s.Nodes = id, cluster, nil
		for _, other := range all {
			s.Nodes = append(s.Nodes, &rpc.Node{Id: other, Address: other + ":1", Region: "eu"})
		}
	})
}

// Problems sets the shards that this core says it cannot serve.
func (c *Core) Problems(shards ...uint32) { c.report(false, shards) }

// LimitedProblems is Problems for a node that is still of use for other shards.
func (c *Core) LimitedProblems(shards ...uint32) { c.report(true, shards) }

func (c *Core) report(limited bool, shards []uint32) {
	c.change(func() {
		c.health = &rpc.Health{}
		for _, shard := range shards {
			c.health.Problems = append(c.health.Problems, &rpc.ShardProblem{Shard: shard, Limited: limited, Problem: "no leader"})
		}
		for _, a := range c.attach {
			a.send(&rpc.AttachResponse{Frame: &rpc.AttachResponse_Health{Health: c.health}})
		}
	})
}

// Lag stops the feeds: this replica does not receive new messages.
func (c *Core) Lag(lag bool) { c.change(func() { c.lagging = lag }) }

// Reset resets every lane: the outcome of its unanswered commands is unknown.
func (c *Core) Reset() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, a := range c.attach {
		for key, l := range c.lanes {
			if key.edge == a.edge {
				a.reset(key.shard, l.generation, protocol.NoLeader, 20)
			}
		}
	}
}

// Forget removes every lane and its members, as if the leases had expired.
func (c *Core) Forget() {
	c.change(func() {
		c.lanes = map[laneKey]*lane{}
		for _, r := range c.rooms {
			r.users, r.sessions = map[string]*rpc.UserPresence{}, 0
		}
	})
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, a := range c.attach {
		for _, shard := range c.state.GetPlacements()[0].GetShards() {
			for g := range uint64(64) {
				a.reset(shard, g+1, protocol.LaneUnknown, 10)
			}
		}
	}
}

// Append adds messages to a room, as if they were published on another edge.
func (c *Core) Append(name string, texts ...string) (head uint64) {
	c.change(func() {
		r := c.room(name)
		for _, text := range texts {
			r.put(protocol.RecordMark{}, protocol.AppendBody(nil, "core", "", "", text, nil))
		}
		head = r.head
	})
	return head
}

// Trim removes all messages before first.
func (c *Core) Trim(name string, first uint64) {
	c.change(func() {
		r := c.room(name)
		r.records = r.records[first-r.first:]
		r.first = first
	})
}

// Renew deletes a room and creates it again, under another epoch.
func (c *Core) Renew(name string) {
	c.change(func() {
		delete(c.rooms, name)
		c.room(name)
	})
}

// Texts returns the texts of a room's messages, oldest first.
func (c *Core) Texts(name string) (texts []string) {
	for _, m := range c.Messages(name) {
		texts = append(texts, m.GetText())
	}
	return texts
}

// Members returns the number of sessions in a room, and of presence commands for it.
func (c *Core) Members(name string) (sessions uint32, statements int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if r := c.rooms[name]; r != nil {
		return r.sessions, r.statements
	}
	return 0, 0
}

// WhileReading sets a function that runs during every read of a history page.
func (c *Core) WhileReading(f func()) { c.change(func() { c.reading = f }) }

// Reads returns the number of requests for pages of history and for heads.
func (c *Core) Reads() (history, heads int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.reads, c.heads
}

// Faults returns the edges' violations of the lane protocol.
func (c *Core) Faults() []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(c.faults)
}

// PutEdge adds an edge to the cluster's state, or replaces it.
func (c *Core) PutEdge(e *rpc.Edge) {
	c.editState(func(s *rpc.ControlState) {
		others := slices.DeleteFunc(s.GetEdges(), func(other *rpc.Edge) bool { return other.GetIncarnation() == e.GetIncarnation() })
		s.Edges = append([]*rpc.Edge{e}, others...)
	})
}

// PutDrill replaces the current drill.
func (c *Core) PutDrill(d *rpc.Drill) {
	c.editState(func(s *rpc.ControlState) { s.Drill = d })
}

// PutRegions replaces the operators' settings for regions.
func (c *Core) PutRegions(regions ...*rpc.Region) {
	c.editState(func(s *rpc.ControlState) { s.Regions = regions })
}

// Edge returns the last hello of an edge.
func (c *Core) Edge(incarnation uint64) *rpc.Edge {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.edges[incarnation]
}

// Endpoints returns the URLs of the attached edges.
func (c *Core) Endpoints() (urls []string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, e := range c.edges {
		urls = append(urls, e.GetEndpoints()...)
	}
	return urls
}

// room returns a room, and creates it if necessary. Caller holds mu.
func (c *Core) room(name string) *room {
	r := c.rooms[name]
	if r == nil {
		c.epochs++
		r = &room{epoch: 1000 + c.epochs, first: 1, keys: map[string]*rpc.Result{}, bodies: map[uint64]uint64{}, users: map[string]*rpc.UserPresence{}}
		c.rooms[name] = r
	}
	return r
}

// after returns the records after seq: at most limit, and not much more than size bytes.
func (r *room) after(seq uint64, limit, size int) (first uint64, count int, records []byte) {
	first = max(seq+1, r.first)
	for s := first; s <= r.head && count < limit && (count == 0 || len(records) < size); s++ {
		records = append(records, r.records[s-r.first]...)
		count++
	}
	return first, count, records
}
