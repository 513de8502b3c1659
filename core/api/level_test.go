package api

import (
	"context"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/barrage-im/barrage/core/replica"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/ops/await"
	"github.com/barrage-im/barrage/protocol/peer/pki"
	"github.com/barrage-im/barrage/protocol/rpc"
)

func TestTheTrialOfALevelRestartsWhileItIsHeld(t *testing.T) {
	var (
		tried trial
		now   = time.Now()
	)
	const after = time.Hour
	for _, step := range []struct {
		passes time.Duration
		level  uint32
		held   bool
		over   bool
		soon   bool
	}{
		{0, 2, false, false, false},
		{50*time.Minute - 1, 2, false, false, false},
		{1, 2, false, false, true},
		{10 * time.Minute, 2, false, true, true},
		{time.Minute, 3, false, false, false}, // another version
		{time.Hour, 3, true, false, false},    // a rollout
		{49 * time.Minute, 3, false, false, false},
		{11 * time.Minute, 3, false, true, true},
	} {
		now = now.Add(step.passes)
		tried.begin(step.level, now)
		if over, soon := tried.over(step.held, after, now), tried.soon(after, now); over != step.over || soon != step.soon {
			t.Errorf("%+v: over %t, soon %t", step, over, soon)
		}
	}
}

// startAlone starts a server whose node leads all of its shards and is not a member of a cluster yet.
func startAlone(t *testing.T) *Server {
	t.Helper()
	ca, err := pki.NewCA("c", time.Now())
	if err != nil {
		t.Fatal(err)
	}
	cert, err := ca.Issue(pki.Core, "n1", nil, time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	creds, err := cert.Credentials()
	if err != nil {
		t.Fatal(err)
	}
	log, registry, shards := slog.New(slog.DiscardHandler), prometheus.NewRegistry(), []uint32{ControlShard, 1}
	self := &rpc.Node{Id: "n1", Address: "127.0.0.1:1", Region: "r", Voter: true, Level: rpc.Level} // no node connects to it
	s, err := New(Config{Self: self, Cluster: Cluster{ID: "c"}, Shards: shards, Credentials: creds}, log, registry)
	if err != nil {
		t.Fatal(err)
	}
	node, err := replica.Open(replica.Config{
		Node: self.Id, Address: self.Address, Dir: t.TempDir(), Shards: shards, Bootstrap: []replica.Peer{{ID: self.Id, Address: self.Address, Voter: true}},
		Machine: NewMachine, Codec: NewCodec, Applied: s.Applied, Restored: s.Restored, Dial: s.DialRaft, LeaderPriority: s.LeaderPriority,
		Heartbeat: 100 * time.Millisecond, Fatal: func(err error) { t.Error(err) },
	}, log, registry)
	if err != nil {
		s.Close()
		t.Fatal(err)
	}
	s.Start(node)
	t.Cleanup(func() {
		s.Close()
		if err := node.Close(); err != nil {
			t.Error(err)
		}
	})
	return s
}

func TestWhoIsNoMemberDecidesNothing(t *testing.T) {
	s := startAlone(t)
	res, err := operatorService{s: s}.DecideLevel(t.Context(), &rpc.LevelDecision{Hold: true})
	if err != nil || protocol.Code(res.GetCode()) != protocol.Unavailable || !strings.Contains(res.GetMessage(), "not a member") {
		t.Errorf("%v, %v", res, err)
	}
	if d := s.decision(); d != nil {
		t.Errorf("the refused decision was stored: %v", d)
	}
}

// If a node registers while the level is being raised, it must wait until that has finished. So every node that is in
// the state by then supports the new level.
func TestWhoRegistersWhileTheLevelRisesWaits(t *testing.T) {
	s := startAlone(t)
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	if err := s.Init(ctx, &rpc.Init{Cluster: "c", Placements: []*rpc.Placement{{Name: "default", Shards: []uint32{1}, Survive: "zone"}}}); err != nil {
		t.Fatal(err)
	}
	register := putNode("n1", s.cfg.Self)
	s.levels.registering.Lock() // as raiseLevel does
	res, err := s.proposeHere(ctx, s.node.Shard(ControlShard), register)
	if err != nil || protocol.Code(res.GetCode()) != protocol.NoLeader || !strings.Contains(res.GetMessage(), "level of the cluster is being raised") {
		t.Errorf("while the level is being raised: %v, %v", res, err)
	}
	const rises = 2 * retryPause
	began := time.Now()
	time.AfterFunc(rises, s.levels.registering.Unlock)
	if _, err := s.Propose(ctx, register); err != nil {
		t.Fatalf("afterwards: %v", err)
	}
	if took := time.Since(began); took < rises {
		t.Errorf("the node was registered after %v, but raising the level took %v", took, rises)
	}
	await.True(t, "the node is in the control state", func() bool { return nodeOf(s.state.now(), "n1") != nil })
}
