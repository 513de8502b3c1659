package api

import (
	"context"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/barrage-im/barrage/core/call"
	"github.com/barrage-im/barrage/core/members"
	"github.com/barrage-im/barrage/core/port"
	"github.com/barrage-im/barrage/core/replica"
	"github.com/barrage-im/barrage/core/shards"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/cluster/problem/watch"
	"github.com/barrage-im/barrage/protocol/peer/pki"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/testkit/await"
)

// startAlone starts a server whose node leads all of its shards and is not a member of a cluster yet.
func startAlone(t *testing.T, registry prometheus.Registerer) *Server {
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
	log, ids := slog.New(slog.DiscardHandler), []uint32{shards.ControlID, 1}
	self := &rpc.Node{Id: "n1", Address: "127.0.0.1:1", Region: "r", Voter: true, Level: rpc.Level} // no node connects to it
	s, err := New(Config{Self: self, Cluster: port.Cluster{ID: "c"}, Credentials: creds, Monitor: watch.New(registry)}, log, registry)
	if err != nil {
		t.Fatal(err)
	}
	node, err := replica.Open(s.Replicas(replica.Config{
		Node: self.Id, Address: self.Address, Dir: t.TempDir(), Shards: ids, Bootstrap: []replica.Peer{{ID: self.Id, Address: self.Address, Voter: true}},
		Heartbeat: 100 * time.Millisecond, Fatal: func(err error) { t.Error(err) },
	}), log, registry)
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

func TestLevelIsNotDecidedByNonMember(t *testing.T) {
	s := startAlone(t, prometheus.NewRegistry())
	res, err := operatorService{s: s}.DecideLevel(t.Context(), &rpc.LevelDecision{Hold: true})
	if err != nil || protocol.Code(res.GetCode()) != protocol.Unavailable || !strings.Contains(res.GetMessage(), "not a member") {
		t.Errorf("%v, %v", res, err)
	}
	if d := s.level.Record().GetDecision(); d != nil {
		t.Errorf("the refused decision was stored: %v", d)
	}
}

// If a node registers while the level is being raised, it must wait until that has finished. So every node that is in
// the state by then supports the new level.
func TestRegistrationWaitsWhileLevelRises(t *testing.T) {
	s := startAlone(t, prometheus.NewRegistry())
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	if err := s.members.Init(ctx, &rpc.Init{Cluster: "c", Placements: []*rpc.Placement{{Name: "default", Shards: []uint32{1}, Survive: "zone"}}}); err != nil {
		t.Fatal(err)
	}
	register := members.PutNode("n1", s.cfg.Self)
	resume, ok := s.control.BlockRegistration() // as task.Level does
	if !ok {
		t.Fatal("a node record is pending")
	}
	res, err := s.control.ProposeHere(ctx, register)
	if err != nil || protocol.Code(res.GetCode()) != protocol.NoLeader || !strings.Contains(res.GetMessage(), "level of the cluster is being raised") {
		t.Errorf("while the level is being raised: %v, %v", res, err)
	}
	const rises = 2 * call.RetryBackoff
	began := time.Now()
	time.AfterFunc(rises, resume)
	if _, err := s.control.Propose(ctx, register); err != nil {
		t.Fatalf("afterwards: %v", err)
	}
	if took := time.Since(began); took < rises {
		t.Errorf("the node was registered after %v, but raising the level took %v", took, rises)
	}
	await.True(t, "the node is in the control state", func() bool { return shards.NodeOf(s.shards.State(), "n1") != nil })
}
