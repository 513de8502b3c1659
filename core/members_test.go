package core_test

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/barrage-im/barrage/core"
	"github.com/barrage-im/barrage/core/members"
	"github.com/barrage-im/barrage/core/replica"
	"github.com/barrage-im/barrage/core/shards"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/peer/pki"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/testkit/need"
)

func TestNodeThatLostItsDataTakesItsPlaceUnderNewId(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3)
	e := c.attach(c.nodes[0], 7, 1)
	room := roomOf(t, e.welcome.GetState(), 1, "lobby")
	e.publish(room, "ann", "k1", "kept")
	_ = e.published()
	n := c.nodes[2]
	n.kill(t)
	if err := os.RemoveAll(n.cfg.Data); err != nil {
		t.Fatal(err)
	}
	c.start(n)
	c.ready(n)
	if n.Node() != "n3.2" {
		t.Fatalf("the node came back as %q", n.Node())
	}
	eventually(t, "the node's previous id is removed", func() bool {
		return slices.ContainsFunc(c.status(n).GetNodes(), func(m *rpc.Node) bool { return m.GetId() == "n3" && m.GetRemoved() })
	})
	for _, m := range c.nodes {
		for shard := range uint32(roomShards + 1) {
			eventually(t, fmt.Sprintf("%s knows the new voters of shard %d", m.Node(), shard), func() bool {
				return slices.Equal(m.Shard(shard).Status().GetVoters(), []string{"n1", "n2", "n3.2"})
			})
		}
	}
	f := c.feed(n, 7)
	f.subscribe(room, 0, 0, 10)
	if got := f.texts(room, 1, 1); got[0] != "kept" {
		t.Fatalf("the new replica has %q", got)
	}

	// An interrupted join leaves a member beside another id of its name.
	left := &rpc.Node{Id: "n3.9", Address: "127.0.0.1:1", Region: "local", Level: rpc.Level}
	has := func(removed bool) bool {
		state, _ := n.State()
		return slices.ContainsFunc(state.GetNodes(), func(m *rpc.Node) bool { return m.GetId() == left.Id && m.GetRemoved() == removed })
	}
	eventually(t, "the other id is recorded", func() bool {
		for _, m := range c.nodes {
			_, _ = rpc.NewPeerClient(c.dial(m, pki.Core, "n3")).Propose(t.Context(), members.PutNode("test", left))
		}
		return has(false)
	})
	if err := n.Close(); err != nil { // a kill could lose the record
		t.Fatal(err)
	}
	c.start(n)
	eventually(t, "the other id is removed", func() bool { return has(true) })
}

// A drill begins a moment after it is announced, and its node still responds then.
func TestRemovingANodeCountsWithADrill(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3)
	op := c.operator(c.nodes[0])
	eventually(t, "the drill is announced", func() bool {
		_, _ = op.StartDrill(t.Context(), &rpc.PutDrill{Drill: &rpc.Drill{Part: rpc.PartCore, Name: "n3", ForMs: 120_000}})
		state, _ := c.nodes[0].State()
		return state.GetDrill() != nil
	})
	eventually(t, "the removal is refused", func() bool {
		res, err := op.DropNode(t.Context(), &rpc.RemoveNode{Id: "n2"})
		if err == nil && res.Err() == nil {
			t.Fatal("n2 was removed")
		}
		return protocol.Code(res.GetCode()) == protocol.Forbidden
	})
}

func TestRemovingANodeKeepsAQuorum(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	c := startSteadyCluster(t, 3)
	op := c.operator(c.nodes[0])
	drop := func(id string) protocol.Code {
		t.Helper()
		res, err := op.DropNode(t.Context(), &rpc.RemoveNode{Id: id})
		if err != nil {
			t.Fatal(err)
		}
		return protocol.Code(res.GetCode())
	}
	if code := drop("nobody"); code != protocol.NotFound {
		t.Fatalf("drop an unknown node: %v", code)
	}
	c.nodes[2].kill(t)
	if code := drop("n2"); code != protocol.Forbidden {
		t.Fatalf("n2 was dropped while n3 was down: %v", code)
	}
	if code := drop("n3"); code != protocol.OK {
		t.Fatalf("drop the node that is down: %v", code)
	}
	leader := c.leads(1)
	op = c.operator(leader) // this node must ask another one to remove it
	if code := drop(leader.Node()); code != protocol.OK {
		t.Fatalf("drop a leader: %v", code)
	}
	rest := c.nodes[0]
	if leader == rest {
		rest = c.nodes[1]
	}
	e := c.attach(rest, 9, 1)
	e.publish(roomOf(t, e.welcome.GetState(), 1, "lobby"), "ann", "k", "alone")
	if r := e.published(); r[0].GetSeq() != 1 {
		t.Fatalf("the last node: %v", r[0])
	}
	op = c.operator(rest)
	if code := drop(rest.Node()); code != protocol.Forbidden {
		t.Fatalf("the last node was dropped: %v", code)
	}
	audit, err := op.Audit(t.Context(), &rpc.AuditRequest{})
	if err != nil {
		t.Fatal(err)
	}
	if !strings.Contains(fmt.Sprint(audit.GetRecords()), "spiffe://barrage/test/operator/op") {
		t.Fatalf("the audit log does not name the operator: %v", audit.GetRecords())
	}
}

func TestEdgesLearnThatARegionIsNoLongerSurvived(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	c := startSteadyCluster(t, 3)
	n := c.leads(1)
	eventually(t, "all shards have voters in three regions", func() bool {
		for shard := range uint32(roomShards + 1) {
			if len(n.Shard(shard).Status().GetVoters()) != 3 {
				return false
			}
		}
		return len(c.status(n).GetNodes()) == 3
	})
	e, f := c.attach(n, 7, 1), c.feed(n, 7)
	room := roomOf(t, e.welcome.GetState(), 1, "lobby")
	e.publish(room, "ann", "k", "hello")
	_ = e.published()
	f.subscribe(room, 0, 0, 0)
	before := f.subscribed()
	if before.GetSurvive() != "region" || e.welcome.GetSurvive() != "region" {
		t.Fatalf("the room survives %q, and the cluster %q", before.GetSurvive(), e.welcome.GetSurvive())
	}
	if res, err := c.operator(n).DropNode(t.Context(), &rpc.RemoveNode{Id: c.follows(1).Node()}); err != nil || res.GetCode() != 0 {
		t.Fatal(res, err)
	}
	var update *rpc.RoomUpdate
	for update.GetSurvive() != "zone" {
		update = f.next().GetUpdate()
	}
	if update.GetEpoch() != before.GetEpoch() {
		t.Errorf("the update is of another epoch: %v", update)
	}
	eventually(t, "the edge is told for the rooms that it does not read", func() bool {
		e.mu.Lock()
		defer e.mu.Unlock()
		return e.survive == "zone"
	})
}

func TestDataOfAnotherClusterIsRefused(t *testing.T) {
	need.Tier(t, need.Slow)
	c, other := startCluster(t, 1), startCluster(t, 1)
	stray := c.add()
	stray.kill(t)
	// The same directory is now used with another cluster by mistake, while its own cluster is down.
	c.nodes[0].kill(t)
	stray.cfg.Join = []string{other.nodes[0].cfg.Advertise}
	stray.cfg.Region = "moved" // so that it must join again
	other.nodes = append(other.nodes, stray)
	other.start(stray)
	select {
	case err := <-stray.Failed():
		if !errors.Is(err, replica.ErrOtherCluster) {
			t.Fatal(err)
		}
	case <-time.After(time.Minute):
		t.Fatal("the node did not notice that the cluster is another one")
	}
	if state, _ := other.nodes[0].State(); len(state.GetNodes()) != 1 {
		t.Fatalf("the node has joined the wrong cluster: %v", state.GetNodes())
	}
}

// ErrOtherCluster ends the process for good, so a wrong seed must not cause it while the right cluster only lacks a leader.
func TestWrongSeedIsHarmlessWhileOwnClusterResponds(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	c := startCluster(t, 2)
	other := startCluster(t, 0)
	other.ca = c.ca
	wrongSeed := other.add().cfg.Advertise

	voter := c.nodes[0]
	learner := &node{cfg: c.config(3)}
	learner.cfg.Learner = true
	c.nodes = append(c.nodes, learner)
	c.start(learner)
	c.ready(learner)

	c.nodes[1].kill(t)
	eventually(t, "the learner to know no leader", func() bool {
		_, _, known := learner.Shard(shards.ControlID).Leader()
		return !known && !voter.Shard(shards.ControlID).IsLeader()
	})

	err := learner.TryToJoin(t.Context(), wrongSeed, voter.cfg.Advertise)
	if err == nil || errors.Is(err, replica.ErrOtherCluster) {
		t.Errorf("with a peer that responds: got %v, want an error that is retried", err)
	}

	err = learner.TryToJoin(t.Context(), wrongSeed, learner.cfg.Advertise)
	if !errors.Is(err, replica.ErrOtherCluster) {
		t.Errorf("with only the node itself: got %v, want %v", err, replica.ErrOtherCluster)
	}

	// A restored copy that is only a seed, and has no member's address, is a wrong seed too.
	restored := startCluster(t, 0)
	restored.ca = c.ca
	offline(t, "restore", "--from", c.nodes[1].cfg.Data, "--data", restored.config(1).Data, "--node", "n1", "--advertise", "127.0.0.1:1", "--yes")
	successor := restored.add().cfg.Advertise

	err = learner.TryToJoin(t.Context(), successor, voter.cfg.Advertise)
	if err == nil || errors.Is(err, replica.ErrOtherCluster) {
		t.Errorf("with a restored copy: got %v, want an error that is retried", err)
	}

	select {
	case err := <-learner.Failed():
		t.Errorf("a single attempt has ended the node: %v", err)
	default:
	}
}

func TestTwoProcessesOnOneDirectoryAreRefused(t *testing.T) {
	c := startCluster(t, 1)
	cfg := c.nodes[0].cfg
	cfg.Listen, cfg.Advertise = "127.0.0.1:0", ""
	second, err := core.Start(t.Context(), cfg, core.Options{Credentials: c.credentials(pki.Core, "n1")})
	if !errors.Is(err, replica.ErrLocked) {
		t.Fatalf("second process: %v, %v", second, err)
	}
}

func TestPoliciesReachTheRooms(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	c := startCluster(t, 2)
	op := c.operator(c.nodes[1])
	e := c.attach(c.nodes[1], 7, 1)
	room := roomOf(t, e.welcome.GetState(), 1, "lobby")
	e.publish(room, "ann", "k", "hi")
	_ = e.published()
	set := func(expect uint64) protocol.Code {
		t.Helper()
		res, err := op.SetPolicies(t.Context(), &rpc.PutPolicies{Expect: expect, Policies: []*rpc.Policy{{Pattern: "*", RetainMessages: 3}}})
		if err != nil {
			t.Fatal(err)
		}
		return protocol.Code(res.GetCode())
	}
	if code := set(0); code != protocol.OK {
		t.Fatal(code)
	}
	if code := set(0); code != protocol.EpochChanged {
		t.Fatalf("a stale change got %v", code)
	}
	eventually(t, "the room has the policy", func() bool {
		d, err := op.ShowRoom(t.Context(), &rpc.HeadRequest{Room: room})
		if err != nil {
			t.Fatal(err)
		}
		return d.GetPolicy().GetRetainMessages() == 3
	})
	list, err := op.ListRooms(t.Context(), &rpc.ListRoomsRequest{Pattern: "lobby*"})
	mustEqual(t, "error of the list", err, nil)
	mustEqual(t, "number of rooms", len(list.GetRooms()), 1)
	mustEqual(t, "survive", list.GetRooms()[0].GetSurvive(), "zone")
	if list.GetRooms()[0].GetRecoveryTimeMs() == 0 {
		t.Fatal("the room has no recovery time")
	}
}

func TestCommandsOfBarrageCore(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	c := startSteadyCluster(t, 2)
	run := func(args ...string) string { return c.command(c.nodes[0], args...) }
	leader, follower := c.roles(2)
	to := follower.Node()
	if out := run("transfer", "2", to); !strings.Contains(out, "transferred the leadership") {
		t.Fatal(out)
	}
	eventually(t, "the leader has changed", func() bool { return c.leads(2) != leader })
	out := run("status")
	for _, want := range []string{"n1", "n2", "r2", "control", "SHARD"} {
		if !strings.Contains(out, want) {
			t.Errorf("the status does not contain %q:\n%s", want, out)
		}
	}
	if out := run("status", "-o", "json"); !strings.Contains(out, `"unreachable"`) {
		t.Fatal(out)
	}
	if out := run("join-info"); !strings.Contains(out, c.nodes[1].cfg.Advertise) {
		t.Fatal(out)
	}
	if out := run("remove", "n2"); !strings.Contains(out, "removed n2") {
		t.Fatal(out)
	}
}

func TestClosingALeaderTransfersItsLeaderships(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	c := startSteadyCluster(t, 3)
	leader := c.leads(1)
	terms := map[uint32]uint64{}
	for shard := range uint32(roomShards + 1) {
		if st := leader.Shard(shard).Status(); st.GetState() == "leader" {
			terms[shard] = st.GetTerm()
		}
	}
	if err := leader.Close(); err != nil {
		t.Fatal(err)
	}
	leader.Core = nil
	// Without a transfer, the next term would begin only a heartbeat after the leader has gone.
	for shard, term := range terms {
		if !slices.ContainsFunc(c.nodes, func(n *node) bool { return n.Core != nil && n.Shard(shard).Status().GetTerm() > term }) {
			t.Errorf("the leader has closed, but no other node has begun to take over shard %d", shard)
		}
	}
	follower := c.follows(1)
	for shard := range uint32(roomShards + 1) {
		eventually(t, "the follower knows the new leader", func() bool {
			id, _, ok := follower.Shard(shard).Leader()
			return ok && id != leader.cfg.Node
		})
	}
}

// A node has started without its volume, and has begun to join under a new id. Its own log knows nothing of that.
func TestNodeThatFindsItsVolumeAgainRemovesItsOtherId(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3)
	returning := c.nodes[2]
	if err := returning.Close(); err != nil {
		t.Fatal(err)
	}

	other := &rpc.Node{Id: "n3.2", Address: "127.0.0.1:1", Region: "local", Level: rpc.Level}
	isRecorded := func() bool {
		state, _ := c.nodes[0].State()
		return slices.ContainsFunc(state.GetNodes(), func(n *rpc.Node) bool { return n.GetId() == other.Id && !n.GetRemoved() })
	}
	eventually(t, "the other id is recorded", func() bool {
		for _, n := range c.nodes[:2] {
			_, _ = rpc.NewPeerClient(c.dial(n, pki.Core, "n3")).Propose(t.Context(), members.PutNode("test", other))
		}
		return isRecorded()
	})

	c.start(returning)

	eventually(t, "the other id is removed", func() bool { return !isRecorded() })
	c.ready(returning)
}
