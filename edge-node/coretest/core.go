// Package coretest is a core for the edge's tests. It runs the real state machine, room.Shard, in memory and without
// Raft. This package adds only the gRPC service, a control state that tests edit, and fault injection. It has no room
// rules of its own. Nothing proposes ticks, so leases and sanctions expire with a shard's next entry.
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

	"github.com/barrage-im/barrage/core/machine/machinetest"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/cluster/demand"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// A Core is the fake. Its rooms survive Stop and Start.
type Core struct {
	rpc.UnimplementedCoreServer

	demand demand.Table

	mu             sync.Mutex // guards everything below
	changed        chan struct{}
	state          *rpc.ControlState
	controlTime    int64
	policy         *rpc.Policy // of the shards
	shards         map[uint32]*shard
	index          uint64             // of the last entry of any shard
	generations    map[laneKey]uint64 // the last accepted ones, until a split ends them
	splits         []*rpc.Cut         // that shards have carried out
	presences      map[string]int     // number of presence commands, by room
	attachments    []*attachment
	refuse         func(*rpc.Publish) protocol.Code
	beat           time.Duration // the interval of heartbeats to edges
	quota          *rpc.DrainQuota
	node           string
	health         *rpc.Health
	silent         bool               // proposals are applied, but get no response
	headless       bool               // shards have no leader
	deaf           bool               // proposals are dropped
	reset          map[laneKey]uint64 // generations that were reset
	gone           bool               // see Vanish
	lagging        bool
	stateLagging   bool
	noVersions     bool // see OmitSanctionsVersion
	ignoresQueries bool
	ahead          time.Duration // of the clock
	edges          map[uint64]*rpc.Edge
	bundles        map[string][]byte // by digest
	disconnects    []*rpc.Disconnect
	reads          int // the number of ReadHistory calls
	memberReads    int // the number of ListMembers calls
	settingsReads  int // the number of ReadSettings calls
	duringRead     func()
	afterRead      func()
	duringCommand  func()
	heads          int // the number of Head calls
	publishes      int
	faults         []string // the edges' violations of the lane protocol
	brokenStreams  int      // streams that ended with an error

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

// New returns a core with two shards. Its policy has the highest rates and the largest history.
func New() *Core {
	policy := &rpc.Policy{
		Pattern: "*", MessageBytes: 4096, RosterLimit: 500, RetainMessages: rpc.MaxRetainMessages, RetainBytes: rpc.MaxRetainBytes,
		UserRate: rpc.MaxPublishRate, UserBurst: rpc.MaxPublishRate, PublishRate: rpc.MaxPublishRate, PublishBurst: rpc.MaxPublishRate,
	}
	c := &Core{
		changed: make(chan struct{}), generations: map[laneKey]uint64{}, reset: map[laneKey]uint64{}, edges: map[uint64]*rpc.Edge{},
		presences: map[string]int{}, bundles: map[string][]byte{},
		shards: map[uint32]*shard{1: loadShard(1, &machinetest.Memory{}), 2: loadShard(2, &machinetest.Memory{})},
		state: &rpc.ControlState{
			Cluster: "test", Version: 1, Level: rpc.Level,
			Placements: []*rpc.Placement{{Name: rpc.DefaultPlacement, Shards: []uint32{1, 2}}},
			Policies:   &rpc.Policies{Version: 1, Policies: []*rpc.Policy{policy}},
		},
		node: "fake", policy: policy, beat: 10 * time.Second,
	}
	c.setPolicies(policy)
	return c
}

// Start serves on loopback. After Stop it uses the same address again.
func (c *Core) Start() error {
	ln, err := net.Listen("tcp", cmp.Or(c.address, "127.0.0.1:0")) //nolint:noctx // only used in tests
	if err != nil {
		return fmt.Errorf("fake core: %w", err)
	}
	c.address = ln.Addr().String()
	c.server = grpc.NewServer(grpc.MaxRecvMsgSize(8<<20), grpc.StreamInterceptor(c.account))
	c.served = make(chan struct{})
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
		c.brokenStreams++
		c.mu.Unlock()
	}
	return err
}

// Broken returns the number of streams that ended with an error.
func (c *Core) Broken() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.brokenStreams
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
	defer c.mu.Unlock()
	f()
	close(c.changed)
	c.changed = make(chan struct{})
}

// Policy changes the policy of all rooms.
func (c *Core) Policy(change func(*rpc.Policy)) {
	c.editState(func(s *rpc.ControlState) {
		c.policy = proto.CloneOf(c.policy)
		change(c.policy)
		c.setPolicies(c.policy)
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
		if c.stateLagging {
			return
		}
		for _, a := range c.attachments {
			a.send(&rpc.AttachResponse{Frame: &rpc.AttachResponse_State{State: c.state}, ControlTimeMs: c.controlTime})
		}
	})
}

// Refuse sets a function that sees each publish before the shard does. A code other than OK makes the publish fail with
// that code, unless it is a retry of a stored message.
func (c *Core) Refuse(f func(*rpc.Publish) protocol.Code) { c.change(func() { c.refuse = f }) }

// Vanish simulates a power failure: connections stay open, but nothing is sent any more.
func (c *Core) Vanish(gone bool) { c.change(func() { c.gone = gone }) }

// Silence stops the responses to proposals, which are still applied. Reset lets the lanes
// continue.
func (c *Core) Silence(silent bool) { c.change(func() { c.silent = silent }) }

// Deaf drops proposals without a response. Reset lets the lanes continue.
func (c *Core) Deaf(deaf bool) { c.change(func() { c.deaf = deaf }) }

// Headless simulates a shard without a leader: proposals are not applied, and their lanes
// are reset.
func (c *Core) Headless(headless bool) { c.change(func() { c.headless = headless }) }

// Member sets the name of the cluster, the id of this node, and the ids of all nodes. A node's address is its id with port 1.
func (c *Core) Member(cluster, id string, all ...string) {
	c.editState(func(s *rpc.ControlState) {
		c.node = id
		s.Cluster = cluster
		s.Nodes = nil
		for _, other := range all {
			s.Nodes = append(s.Nodes, &rpc.Node{Id: other, Address: other + ":1", Region: "eu"})
		}
	})
}

// MoveNode puts one of the nodes of Member into another region.
func (c *Core) MoveNode(id, region string) {
	c.editState(func(s *rpc.ControlState) {
		for _, node := range s.Nodes {
			if node.GetId() == id {
				node.Region = region
			}
		}
	})
}

// region returns this node's region. The caller holds mu.
func (c *Core) region() string {
	for _, node := range c.state.GetNodes() {
		if node.GetId() == c.node {
			return node.GetRegion()
		}
	}
	return "eu"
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
		for _, a := range c.attachments {
			a.send(&rpc.AttachResponse{Frame: &rpc.AttachResponse_Health{Health: c.health}})
		}
	})
}

// Lag stops the feeds: this replica does not receive new messages.
func (c *Core) Lag(lag bool) { c.change(func() { c.lagging = lag }) }

// LagState is Lag for the changes of the cluster's state.
func (c *Core) LagState(lag bool) {
	c.editState(func(*rpc.ControlState) { c.stateLagging = lag })
}

// OmitSanctionsVersion makes reads respond without a rpc.SanctionsVersion, as nodes up to 0.4.0 do.
func (c *Core) OmitSanctionsVersion() { c.change(func() { c.noVersions = true }) }

// IgnoreQueries makes reads of history ignore time_ms and sender, as an older core does.
func (c *Core) IgnoreQueries() { c.change(func() { c.ignoresQueries = true }) }

// Advance moves the time of later entries ahead.
func (c *Core) Advance(d time.Duration) { c.change(func() { c.ahead += d }) }

// Reset resets every lane: the outcome of its unanswered commands is unknown.
func (c *Core) Reset() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.resetLanes(protocol.NoLeader)
}

// resetLanes resets the generations that the edges have last used. Caller holds mu.
func (c *Core) resetLanes(code protocol.Code) {
	for _, a := range c.attachments {
		for shard, generation := range a.generations {
			a.reset(shard, generation, code)
		}
	}
}

// ExpireLeases lets the lease of every lane expire, which removes its members.
func (c *Core) ExpireLeases() {
	const ttlMS = 1000 // the shortest lease; the shards' clocks jump ahead by this much
	c.change(func() {
		for key, generation := range c.generations {
			s := c.shards[key.shard]
			// Replace the lane's lease with a short one, and then apply a tick after its end.
			c.apply(s, key.edge, generation+1, 1, encode(s.lease(ttlMS)))
			s.minTime = s.Time() + ttlMS + 1
			c.applyAsLeader(s, &rpc.Command{Op: &rpc.Command_Tick{Tick: &rpc.Tick{}}})
		}
		clear(c.generations)
		c.resetLanes(protocol.LaneUnknown)
	})
}

// Level sets the level of the cluster. A shard adopts it with its next message, reaction or moderation. A shard's level
// never falls, so after that a lower level affects only the edges.
func (c *Core) Level(level uint32) {
	c.editState(func(s *rpc.ControlState) { s.Level = level })
}

// WhileReading sets a function that runs during every read of a history page.
func (c *Core) WhileReading(f func()) { c.change(func() { c.duringRead = f }) }

// AfterReading sets a function that runs after each read of history, before the response is sent.
func (c *Core) AfterReading(f func()) { c.change(func() { c.afterRead = f }) }

// Reads returns the number of requests for pages of history and for heads.
func (c *Core) Reads() (history, heads int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.reads, c.heads
}

// MemberReads returns the number of ListMembers calls.
func (c *Core) MemberReads() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.memberReads
}

// SettingsReads returns the number of ReadSettings calls.
func (c *Core) SettingsReads() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.settingsReads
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

// SetControlTime sets the time that comes with later states.
func (c *Core) SetControlTime(ms int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.controlTime = ms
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
