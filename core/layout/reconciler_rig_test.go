package layout

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/barrage-im/barrage/core/control"
	"github.com/barrage-im/barrage/core/replica"
	"github.com/barrage-im/barrage/core/shards"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/testkit/await"
	"github.com/barrage-im/barrage/protocol/testkit/ports"
)

// A pair is two nodes whose coordinator is the test. The node "late" has the only replica of control, so it knows each
// step at once. The node "leader" leads the room shards, and sends nothing of shard 1 until deliver is called.
type pair struct {
	t            *testing.T
	late, leader *testNode

	set        *shards.Set // of late
	reconciler *Reconciler // of late
	opened     sync.Map    // the numbers of all shards that late has ever opened
}

type testNode struct {
	*replica.Node
	cfg  replica.Config
	stop func()
}

func startPair(t *testing.T) *pair {
	t.Helper()
	if testing.Short() {
		t.Skip("starts two nodes")
	}
	p := &pair{t: t, late: newTestNode(t, "late", shards.ControlID), leader: newTestNode(t, "leader", 1)}
	p.leader.start(t, func(context.Context) {})
	p.startLate()

	placement := &rpc.Placement{Name: rpc.DefaultPlacement, Shards: []uint32{1}, Survive: rpc.SurviveZone}
	p.change(&rpc.ControlCommand{Op: &rpc.ControlCommand_Init{Init: &rpc.Init{Cluster: "test", Placements: []*rpc.Placement{placement}}}})
	for _, n := range []*testNode{p.late, p.leader} {
		record := &rpc.Node{Id: n.cfg.Node, Address: n.cfg.Address, Region: "eu", Voter: n == p.leader, Level: rpc.Level}
		p.change(&rpc.ControlCommand{Op: &rpc.ControlCommand_PutNode{PutNode: &rpc.PutNode{Node: record}}})
	}
	p.change(&rpc.ControlCommand{Op: &rpc.ControlCommand_RaiseLevel{RaiseLevel: &rpc.RaiseLevel{Level: rpc.Level}}})
	p.submit(1, &rpc.Command{Op: &rpc.Command_RaiseLevel{RaiseLevel: &rpc.RaiseLevel{Level: rpc.Level}}})

	// The first request for a split gives the cluster a layout.
	p.change(&rpc.ControlCommand{Op: &rpc.ControlCommand_SplitShard{SplitShard: &rpc.SplitShard{Shard: 1}}})

	// An empty replica would get a snapshot. So it is filled first, and then falls behind.
	p.awaitOpened(1)
	p.replicate(1)
	p.awaitCaughtUp(1)
	p.stopReplicating(1)
	p.restartLeader()
	return p
}

func newTestNode(t *testing.T, id string, shard uint32) *testNode {
	t.Helper()
	address := ports.Reserve(t)
	n := &testNode{stop: func() {}, cfg: replica.Config{
		Node: id, Address: address, Dir: t.TempDir(),
		Shards: []uint32{shard}, Bootstrap: []replica.Peer{{ID: id, Address: address, Voter: true}},
		Machine: shards.NewMachine, Codec: shards.NewCodec,
		Heartbeat: 100 * time.Millisecond, WriteTimeout: time.Hour, SegmentBytes: 1 << 20, CacheBytes: 1 << 20,
		Dial: func(ctx context.Context, address string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, "tcp", address)
		},
		Fatal: func(err error) { t.Errorf("%s: %v", id, err) },
	}}
	t.Cleanup(func() { n.stop() })
	return n
}

// start opens the node, and runs work in the background until the node stops.
func (n *testNode) start(t *testing.T, work func(context.Context)) {
	t.Helper()
	listener, err := net.Listen("tcp", n.cfg.Address)
	if err != nil {
		t.Fatal(err)
	}
	n.Node, err = replica.Open(n.cfg, slog.New(slog.DiscardHandler), prometheus.NewRegistry())
	if err != nil {
		t.Fatal(err)
	}

	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() { work(ctx) })
	running.Go(func() {
		for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
			n.Handoff(conn)
		}
	})
	n.stop = func() {
		cancel()
		_ = listener.Close()
		running.Wait()
		if err := n.Close(); err != nil {
			t.Error(err)
		}
	}
}

func (p *pair) startLate() {
	p.t.Helper()
	set := shards.NewSet(&rpc.Node{Id: p.late.cfg.Node})
	p.late.cfg.Applied = func(uint32, uint64, any) { set.ControlMoved() }
	p.late.cfg.Opened = func(shard *replica.Shard) { p.opened.Store(shard.ID(), true) }

	started := make(chan struct{})
	p.late.start(p.t, func(ctx context.Context) {
		set.Open(p.late.Node)
		p.set = set
		p.reconciler = NewReconciler(p.late.Node, set, nil, set.Control().Barrier, slog.New(slog.DiscardHandler))
		close(started)

		var following sync.WaitGroup
		following.Go(func() { set.Follow(ctx, func(*rpc.ControlState) {}) })
		p.reconciler.Run(ctx)
		following.Wait()
	})
	<-started
	p.awaitLeadership(p.late, shards.ControlID)
}

func (p *pair) restartLate() {
	p.t.Helper()
	p.late.stop()
	p.startLate()
}

// restartLeader makes the leader forget the entries that it has cached, or is still sending to a former member.
func (p *pair) restartLeader() {
	p.t.Helper()
	p.leader.stop()
	p.leader.start(p.t, func(context.Context) {})
}

func (p *pair) awaitLeadership(n *testNode, id uint32) *replica.Shard {
	p.t.Helper()
	await.True(p.t, fmt.Sprintf("%s leads shard %d", n.cfg.Node, id), func() bool {
		return n.Shard(id) != nil && n.Shard(id).Verify(p.t.Context()) == nil
	})
	return n.Shard(id)
}

func (p *pair) state() (state *rpc.ControlState) {
	p.set.ViewControl(func(c *control.Control) { state = c.State() })
	return state
}

// change applies a command to control.
func (p *pair) change(cmd *rpc.ControlCommand) {
	p.t.Helper()
	done := make(chan error, 1)
	p.set.Control().Submit(shards.ControlBatch(cmd), func(i int, effects any, err error) {
		if err == nil {
			err = effects.(*control.Effects).Results[i].Err()
		}
		done <- err
	})
	if err := <-done; err != nil {
		p.t.Fatalf("%v: %v", cmd, err)
	}
}

func (p *pair) record(step *rpc.LayoutStep) {
	p.t.Helper()
	step.Revision = p.state().GetLayout().GetRevision()
	p.change(&rpc.ControlCommand{Op: &rpc.ControlCommand_LayoutStep{LayoutStep: step}})
}

// submit applies a command to a room shard on the leader.
func (p *pair) submit(id uint32, cmd *rpc.Command) {
	p.t.Helper()
	res, err := shards.SubmitHere(p.t.Context(), p.awaitLeadership(p.leader, id), cmd)
	if err != nil || res.GetCode() != 0 {
		p.t.Fatalf("%v: %v, %v", cmd, res, err)
	}
}

// split splits a shard on the leader, records that, and returns the child. The late node is its learner.
func (p *pair) split(parent uint32) (child uint32) {
	p.t.Helper()
	plan := &rpc.Cut{From: parent, Split: true, Rules: []*rpc.CutRule{{Pattern: fmt.Sprint(parent, "-*"), Moves: true}}}
	p.record(&rpc.LayoutStep{Step: &rpc.LayoutStep_Plan{Plan: &rpc.PlannedCut{Cut: plan, Placement: rpc.DefaultPlacement}}})

	decision := &rpc.CutShard{Cut: p.state().GetLayout().GetPlanned().GetCut()}
	decision.FirstIndex, _ = p.awaitLeadership(p.leader, parent).PlanChild()
	for _, n := range []*testNode{p.late, p.leader} {
		decision.Members = append(decision.Members, &rpc.ShardMember{Id: n.cfg.Node, Address: n.cfg.Address, Voter: n == p.leader})
	}
	p.submit(parent, &rpc.Command{Op: &rpc.Command_CutShard{CutShard: decision}})
	p.record(&rpc.LayoutStep{Step: &rpc.LayoutStep_Decided{Decided: decision}})
	return decision.GetCut().GetTo()
}

// moveAway takes a shard from the late node, up to the step in which that node must delete its replica.
func (p *pair) moveAway(id uint32) {
	p.t.Helper()
	p.record(&rpc.LayoutStep{Step: &rpc.LayoutStep_Want{Want: &rpc.Replicas{Shard: id, Voters: []string{"leader"}}}})
	p.stopReplicating(id)
	p.record(&rpc.LayoutStep{Step: &rpc.LayoutStep_Settled{Settled: id}})
}

// moveBack gives a shard to the late node again.
func (p *pair) moveBack(id uint32) {
	p.t.Helper()
	p.record(&rpc.LayoutStep{Step: &rpc.LayoutStep_Deleted{Deleted: &rpc.Deleted{Shard: id, Node: "late"}}})
	p.record(&rpc.LayoutStep{Step: &rpc.LayoutStep_Want{Want: &rpc.Replicas{Shard: id, Voters: []string{"leader"}, Learners: []string{"late"}}}})
	p.replicate(id)
}

// replicate makes the leader send a shard to the late node.
func (p *pair) replicate(id uint32) {
	p.t.Helper()
	if err := p.awaitLeadership(p.leader, id).AddPeer(p.t.Context(), replica.Peer{ID: "late", Address: p.late.cfg.Address}); err != nil {
		p.t.Fatal(err)
	}
}

// stopReplicating removes the late node from a shard's Raft group.
func (p *pair) stopReplicating(id uint32) {
	p.t.Helper()
	if err := p.awaitLeadership(p.leader, id).RemovePeer(p.t.Context(), "late"); err != nil {
		p.t.Fatal(err)
	}
}

// deliver lets the late node catch up with shard 1. Before that, its reconciler gets to see the newest layout.
func (p *pair) deliver() {
	p.t.Helper()
	p.awaitDeletions()
	p.replicate(1)
	p.awaitCaughtUp(1)
}

func (p *pair) awaitCaughtUp(id uint32) {
	p.t.Helper()
	want := p.awaitLeadership(p.leader, id).AppliedIndex()
	await.True(p.t, fmt.Sprint("the late node catches up with shard ", id), func() bool {
		shard := p.late.Shard(id)
		return shard != nil && shard.AppliedIndex() >= want
	})
}

func (p *pair) awaitOpened(id uint32) {
	p.t.Helper()
	await.True(p.t, fmt.Sprint("the late node opens shard ", id), func() bool {
		_, opened := p.opened.Load(id)
		return opened
	})
}

// cleanUp asks as the coordinator does before it records a deletion, and returns what the late node is waiting for.
func (p *pair) cleanUp() string {
	p.t.Helper()
	res, err := p.reconciler.CleanUp(p.t.Context(), &rpc.CleanUpRequest{Revision: p.state().GetLayout().GetRevision()})
	if err != nil {
		p.t.Fatal(err)
	}
	return res.GetWaiting()
}

// awaitDeletions waits until the late node has deleted what it can delete now.
func (p *pair) awaitDeletions() {
	p.t.Helper()
	await.True(p.t, "the late node has nothing to delete", func() bool { return p.cleanUp() != "deleting" })
}

// awaitReplicas waits until the late node runs exactly the given room shards, and stores only those and the stopped ones.
func (p *pair) awaitReplicas(running []uint32, stopped ...uint32) {
	p.t.Helper()
	wantOpen := slices.Concat([]uint32{shards.ControlID}, running)
	wantStored := slices.Sorted(slices.Values(slices.Concat(wantOpen, stopped)))

	await.Success(p.t, "the late node has the replicas of the layout", func() error {
		var open []uint32
		for _, shard := range p.late.Shards() {
			open = append(open, shard.ID())
		}
		stored, err := replica.StoredShards(p.late.cfg.Dir)
		if waiting := p.cleanUp(); waiting != "" || !slices.Equal(open, wantOpen) || !slices.Equal(stored, wantStored) {
			err = cmp.Or(err, fmt.Errorf("it runs %v, stores %v, and waits for %q; want %v, %v and nothing", open, stored, waiting, wantOpen, wantStored))
		}
		return err
	})
}
