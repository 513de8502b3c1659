package cluster_test

import (
	"context"
	"log/slog"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"go.uber.org/goleak"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/status"

	"github.com/barrage-im/barrage/federation/cluster"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/peer/pki"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/testkit/await"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// A node is a core node of a test.
type node struct {
	rpc.UnimplementedOperatorServer
	address  string
	unlisted bool // it is not in the configuration
	server   *grpc.Server
	gate     chan struct{} // if set, responses wait until it is closed

	mu       sync.Mutex // guards the fields below
	fails    error      // what it returns
	state    *rpc.ControlState
	put      []*rpc.PutRegion
	requests int
	refuse   protocol.Code
	own      *rpc.NodeStatus   // what it says about itself
	others   []*rpc.NodeStatus // more nodes in its status of the cluster
}

func (n *node) GetNode(context.Context, *rpc.StatusRequest) (*rpc.NodeStatus, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.own, nil
}

func (n *node) ClusterStatus(context.Context, *rpc.StatusRequest) (*rpc.ClusterStatusResponse, error) {
	if n.gate != nil {
		<-n.gate
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.requests++
	if n.fails != nil {
		return nil, n.fails
	}
	return &rpc.ClusterStatusResponse{State: n.state, Nodes: append([]*rpc.NodeStatus{
		{Node: &rpc.Node{Id: "c-us"}, Shards: []*rpc.ShardStatus{{Shard: 1, Leader: "c-us", Voters: []string{"c-us"}}}},
	}, n.others...)}, nil
}

func (n *node) SetRegion(_ context.Context, p *rpc.PutRegion) (*rpc.ControlResult, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.put = append(n.put, p)
	if n.fails != nil {
		return nil, n.fails
	}
	return &rpc.ControlResult{Code: uint32(n.refuse), Message: "no"}, nil
}

func (n *node) set(change func()) {
	n.mu.Lock()
	defer n.mu.Unlock()
	change()
}

func (n *node) puts() int {
	n.mu.Lock()
	defer n.mu.Unlock()
	return len(n.put)
}

// start serves some nodes and connects to them. A node with an address is already
// being served.
func start(t *testing.T, nodes ...*node) *cluster.Nodes {
	t.Helper()
	ca, err := pki.NewCA("test", time.Now())
	if err != nil {
		t.Fatal(err)
	}
	credentialsOf := func(role pki.Role) *pki.Credentials {
		certificate, err := ca.Issue(role, "x", nil, time.Hour)
		if err != nil {
			t.Fatal(err)
		}
		c, err := certificate.Credentials()
		if err != nil {
			t.Fatal(err)
		}
		return c
	}
	core := credentialsOf(pki.Core)
	var addresses []string
	for _, n := range nodes {
		if n.address != "" {
			addresses = append(addresses, n.address)
			continue
		}
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		n.address, n.server = l.Addr().String(), grpc.NewServer(grpc.Creds(credentials.NewTLS(core.ServerConfig("h2"))))
		rpc.RegisterOperatorServer(n.server, n)
		rpc.RegisterActivityServer(n.server, forecastServer{})
		done := make(chan error, 1)
		go func() { done <- n.server.Serve(l) }()
		t.Cleanup(func() {
			n.server.Stop()
			if err := <-done; err != nil {
				t.Error(err)
			}
		})
		if !n.unlisted {
			addresses = append(addresses, n.address)
		}
	}
	all, err := cluster.Dial(addresses, credentialsOf(pki.Federation))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = all.Close() })
	return all
}

func TestNodesIncludeNewMembers(t *testing.T) {
	old, added := &node{}, &node{unlisted: true}
	w := cluster.NewWatcher(start(t, old, added), func(error) {}, slog.New(slog.DiscardHandler), prometheus.NewRegistry())
	for _, n := range []*node{old, added} {
		n.set(func() { n.state = &rpc.ControlState{Nodes: []*rpc.Node{{Id: "added", Address: added.address}}} })
		if s := w.Refresh(t.Context()); s.Err != nil {
			t.Fatal(s.Err)
		}
		old.server.Stop()
	}
}

func TestWatcherRejectsOtherCluster(t *testing.T) {
	a, b := &node{state: &rpc.ControlState{Cluster: "A"}}, &node{state: &rpc.ControlState{Cluster: "A", Version: 2}}
	w := cluster.NewWatcher(start(t, a, b), func(error) {}, slog.New(slog.DiscardHandler), prometheus.NewRegistry())
	if s := w.Refresh(t.Context()); s.Err != nil {
		t.Fatal(s.Err)
	}
	a.set(func() { a.state = &rpc.ControlState{Cluster: "B"} })
	if s := w.Refresh(t.Context()); s.Err == nil || s.State.GetCluster() != "A" {
		t.Errorf("after an answer of another cluster: %v, %v", s.State, s.Err)
	}
	if s := w.Refresh(t.Context()); s.Err != nil || s.State.GetVersion() != 2 {
		t.Errorf("the next node was not asked: %v, %v", s.State, s.Err)
	}
	b.set(func() { b.state = &rpc.ControlState{Cluster: "C", RenewedFrom: []string{"A"}} })
	if s := w.Refresh(t.Context()); s.Err != nil || s.State.GetCluster() != "C" {
		t.Errorf("after a renewal: %v, %v", s.State, s.Err)
	}
}

// A node that has stopped voting still responds, with the state that it had then.
func TestWatcherLeavesNodeWithoutLeader(t *testing.T) {
	statuses := []*rpc.NodeStatus{
		{Shards: []*rpc.ShardStatus{{State: "stopped"}}},
		{Shards: []*rpc.ShardStatus{{State: "follower", Leader: "c-us"}}},
	}
	stopped := &node{state: &rpc.ControlState{Version: 1}, own: statuses[0], others: statuses}
	follower := &node{state: &rpc.ControlState{Version: 2}, own: statuses[1], others: statuses}
	w := cluster.NewWatcher(start(t, stopped, follower), func(error) {}, slog.New(slog.DiscardHandler), prometheus.NewRegistry())

	w.Refresh(t.Context())

	for range 2 {
		if got := w.Refresh(t.Context()).State.GetVersion(); got != 2 {
			t.Errorf("the state has version %d, want the follower's 2", got)
		}
	}
}

func TestInvokeFailsOver(t *testing.T) {
	a, b := &node{}, &node{}
	core := rpc.NewOperatorClient(start(t, a, b))
	request := func() {
		t.Helper()
		if _, err := core.ClusterStatus(t.Context(), &rpc.StatusRequest{}); err != nil {
			t.Fatal(err)
		}
	}
	request()
	a.server.Stop()
	request()
	request()
	if a.requests != 1 || b.requests != 2 {
		t.Errorf("asked %d and %d times", a.requests, b.requests)
	}
	// If the node cannot have received a change, the change is sent to another node.
	if _, err := core.SetRegion(t.Context(), &rpc.PutRegion{}); err != nil || b.puts() != 1 {
		t.Errorf("%v, %d changes", err, b.puts())
	}
	b.server.Stop()
	if _, err := core.ClusterStatus(t.Context(), &rpc.StatusRequest{}); status.Code(err) != codes.Unavailable {
		t.Errorf("no node is left: %v", err)
	}
}

// TestInvokeSkipsHungNode: a frozen machine accepts connections and does not
// respond.
func TestInvokeSkipsHungNode(t *testing.T) {
	if testing.Short() {
		t.Skip("waits until an attempt to connect times out")
	}
	frozen, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer frozen.Close()
	well := &node{}
	core := rpc.NewOperatorClient(start(t, &node{address: frozen.Addr().String()}, well))
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	if _, err := core.SetRegion(ctx, &rpc.PutRegion{}); err != nil || well.puts() != 1 {
		t.Errorf("%v; %d changes", err, well.puts())
	}
}

// TestInvokeDoesNotRetryChanges: a node may have made a change although it returned an
// error.
func TestInvokeDoesNotRetryChanges(t *testing.T) {
	a, b := &node{fails: status.Error(codes.Unavailable, "going away")}, &node{}
	core := rpc.NewOperatorClient(start(t, a, b))
	if _, err := core.SetRegion(t.Context(), &rpc.PutRegion{}); status.Code(err) != codes.Aborted || a.puts() != 1 || b.puts() != 0 {
		t.Errorf("%v; changes asked for: %d and %d", err, a.puts(), b.puts())
	}
	if _, err := core.ClusterStatus(t.Context(), &rpc.StatusRequest{}); err != nil || b.requests != 1 {
		t.Errorf("a question is asked elsewhere: %v", err)
	}
}

// emptied is a cluster in which eu is draining, and has no clients and leaders left.
func emptied() *rpc.ControlState {
	return &rpc.ControlState{
		Nodes:   []*rpc.Node{{Id: "c-eu", Region: "eu"}, {Id: "c-us", Region: "us"}},
		Regions: []*rpc.Region{{Name: "eu", State: "draining", SinceMs: 1, Endpoints: []string{"wss://eu"}, Reason: "paint"}},
	}
}

func TestWatcherMarksEmptyRegionDrained(t *testing.T) {
	n := &node{state: emptied(), refuse: protocol.EpochChanged} // another process has recorded it first
	w := cluster.NewWatcher(start(t, n), func(error) {}, slog.New(slog.DiscardHandler), prometheus.NewRegistry())
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error, 1)
	go func() { done <- w.Run(ctx) }()
	await.True(t, "the region is marked as drained", func() bool { return n.puts() > 0 })
	cancel()
	if err := <-done; err != nil || n.puts() == 0 {
		t.Fatalf("%v; it was noted %d times", err, n.puts())
	}
	if p := n.put[0]; p.Expect != "draining" || p.Region.State != "drained" || p.Region.Reason != "paint" || len(p.Region.Endpoints) != 1 {
		t.Errorf("asked for %v", p)
	}
}

func TestWatcherKeepsStatusWhileCoreIsDown(t *testing.T) {
	n := &node{state: emptied()}
	var ready error
	w := cluster.NewWatcher(start(t, n), func(err error) { ready = err }, slog.New(slog.DiscardHandler), prometheus.NewRegistry())
	if s := w.Latest(); s.View != nil || s.Err == nil || ready == nil {
		t.Errorf("before the first look: %+v, ready: %v", s, ready)
	}
	first := w.Refresh(t.Context())
	if first.Err != nil || first.View.Region("eu") == nil || ready != nil {
		t.Fatalf("%+v, ready: %v", first, ready)
	}
	n.set(func() { n.fails = status.Error(codes.Unavailable, "the disk is on fire") })
	if s := w.Refresh(t.Context()); s.Err == nil || s.View != first.View || !s.At.Equal(first.At) || !strings.Contains(s.Err.Error(), "on fire") || ready != nil {
		t.Errorf("while it is away: %+v, ready: %v", s, ready)
	}
	gone, cancel := context.WithCancel(t.Context())
	cancel()
	n.set(func() { n.fails = nil })
	w.Refresh(t.Context())
	w.Refresh(gone)
	if s := w.Latest(); s.Err != nil || ready != nil {
		t.Errorf("core counts as unreachable because a caller cancelled: %v", s.Err)
	}
}

// TestRefreshIsShared: however many callers refresh at the same time, core gets only
// one request at a time.
func TestRefreshIsShared(t *testing.T) {
	n := &node{state: emptied(), gate: make(chan struct{})}
	w := cluster.NewWatcher(start(t, n), func(error) {}, slog.New(slog.DiscardHandler), prometheus.NewRegistry())
	var started, all sync.WaitGroup
	started.Add(50)
	for range 50 {
		all.Go(func() {
			started.Done()
			if s := w.Refresh(t.Context()); s.Err != nil {
				t.Error(s.Err)
			}
		})
	}
	started.Wait() // they wait for the response, or for the lock
	close(n.gate)
	all.Wait()
	if n.requests > 5 {
		t.Errorf("50 looks at once asked core %d times", n.requests)
	}
}

func (n *node) DeleteRoom(context.Context, *rpc.DeleteRoomRequest) (*rpc.DeleteRoomResponse, error) {
	return &rpc.DeleteRoomResponse{}, n.fails
}

// A second deletion would also take the messages that were written after the first.
func TestInvokeDoesNotRetryADeletion(t *testing.T) {
	core := rpc.NewOperatorClient(start(t, &node{fails: status.Error(codes.Unavailable, "going away")}, &node{}))

	_, err := core.DeleteRoom(t.Context(), &rpc.DeleteRoomRequest{Room: "lobby"})

	if got := status.Code(err); got != codes.Aborted {
		t.Errorf("got %s, want %s", got, codes.Aborted)
	}
}

func TestNewWatcherPrefersTheSourceOfARehearsal(t *testing.T) {
	for name, c := range map[string]struct {
		otherCluster string // of the second node in the configuration
		otherStopped bool
		want         string
	}{
		"the source runs":        {otherCluster: "A", want: "A"},
		"the source has stopped": {otherCluster: "A", otherStopped: true, want: "B"},
		"an unrelated cluster":   {otherCluster: "C", want: "B"},
	} {
		rehearsal := &node{
			state:  &rpc.ControlState{Cluster: "B", RenewedFrom: []string{"A"}},
			others: []*rpc.NodeStatus{{RestoredOver: []string{"source:7000"}}},
		}
		other := &node{state: &rpc.ControlState{Cluster: c.otherCluster}}
		w := cluster.NewWatcher(start(t, rehearsal, other), func(error) {}, slog.New(slog.DiscardHandler), prometheus.NewRegistry())
		if c.otherStopped {
			other.set(func() { other.fails = status.Error(codes.Unavailable, "stopped") })
		}

		// The second reading shows that the process stays with its choice.
		for range 2 {
			if s := w.Refresh(t.Context()); s.Err != nil || s.State.GetCluster() != c.want {
				t.Errorf("%s: got the cluster %q and the error %v, want %q", name, s.State.GetCluster(), s.Err, c.want)
			}
		}
	}
}
