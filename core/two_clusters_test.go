package core_test

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc"

	"github.com/barrage-im/barrage/core"
	"github.com/barrage-im/barrage/core/peers"
	"github.com/barrage-im/barrage/core/port"
	"github.com/barrage-im/barrage/protocol/peer/clusterid"
	"github.com/barrage-im/barrage/protocol/peer/pki"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/testkit/await"
	"github.com/barrage-im/barrage/protocol/testkit/need"
)

const refusedTotal = "barrage_core_connections_refused_total"

// warns waits until a node's status has a warning with all the words.
func (c *cluster) warns(n *node, words ...string) {
	c.t.Helper()
	op := c.operator(n)
	await.Success(c.t, "the status has a warning", func() error {
		st, err := op.GetNode(c.t.Context(), &rpc.StatusRequest{})
		if err != nil {
			return err
		}
		for _, w := range words {
			if !strings.Contains(strings.Join(st.GetWarnings(), "\n"), w) {
				return fmt.Errorf("%q is not in %q", w, st.GetWarnings())
			}
		}
		return nil
	})
}

// calls makes a harmless call as a process that names a cluster, or as one of an older release if that is "".
func (c *cluster) calls(n *node, role pki.Role, name, cluster string) error {
	c.t.Helper()
	var opts []grpc.DialOption
	if cluster != "" {
		opts = append(opts, peers.Naming(cluster))
	}
	conn, err := peers.Dial(n.cfg.Advertise, c.credentials(role, name), nil, opts...)
	if err != nil {
		c.t.Fatal(err)
	}
	defer func() { _ = conn.Close() }()
	method := map[pki.Role]string{pki.Edge: rpc.Core_Head_FullMethodName, pki.Core: rpc.Peer_Status_FullMethodName}[role]
	if method == "" {
		method = rpc.Operator_GetPolicies_FullMethodName
	}
	return conn.Invoke(c.t.Context(), method, &rpc.StatusRequest{}, &rpc.StatusRequest{}, grpc.WaitForReady(true))
}

func TestNodesThatAllBootstrapCreateOneCluster(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 0)
	var starts []func(context.Context) error
	var join []string
	for i := range 3 {
		n := &node{cfg: c.config(i + 1)}
		c.nodes = append(c.nodes, n)
		starts = append(starts, c.prepare(n))
		join = append(join, n.cfg.Advertise)
	}
	var group errgroup.Group
	for i, n := range c.nodes {
		n.cfg.Bootstrap, n.cfg.Join = true, join
		group.Go(func() error { return starts[i](t.Context()) })
	}
	if err := group.Wait(); err != nil {
		t.Fatal(err)
	}
	for _, n := range c.nodes {
		if n.Cluster() != c.nodes[0].Cluster() {
			t.Fatalf("%s is in cluster %s, and n1 in %s", n.Node(), n.Cluster(), c.nodes[0].Cluster())
		}
		c.ready(n)
	}
}

func TestFirstNodeThatLostItsDiskWaitsForOthers(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	c := startCluster(t, 3)
	first, id := c.nodes[0], c.nodes[0].Cluster()
	for _, n := range c.nodes {
		n.kill(t)
		first.cfg.Join = append(first.cfg.Join, n.cfg.Advertise)
	}
	if err := os.RemoveAll(first.cfg.Data); err != nil {
		t.Fatal(err)
	}
	var group errgroup.Group
	start := c.prepare(first)
	group.Go(func() error { return start(t.Context()) })
	eventually(t, "the node says for whom it waits", func() bool {
		why, _ := first.waitsFor.Load().(string)
		return strings.Contains(why, c.nodes[2].cfg.Advertise+" does not answer")
	})
	if _, err := c.operator(first).ClusterStatus(t.Context(), &rpc.StatusRequest{}); err == nil || !strings.Contains(err.Error(), "has no data") {
		t.Errorf("an operator is told %v", err)
	}
	c.start(c.nodes[1])
	c.start(c.nodes[2])
	if err := group.Wait(); err != nil {
		t.Fatal(err)
	}
	if first.Cluster() != id || first.Node() != "n1.2" {
		t.Fatalf("the node is %s of cluster %s; want n1.2 of %s", first.Node(), first.Cluster(), id)
	}
	c.ready(first)
}

// A first node without seeds cannot know that its cluster exists. The others must not take it for their member.
func TestSecondClusterIsRefusedByBothSides(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	c := startCluster(t, 3)
	first, second := c.nodes[0], c.nodes[1]
	first.kill(t)
	if err := os.RemoveAll(first.cfg.Data); err != nil {
		t.Fatal(err)
	}
	c.start(first)
	c.ready(first)
	c.warns(first, first.Cluster(), second.Cluster())
	if first.counted(t, refusedTotal, "other_cluster") == 0 {
		t.Error("no refusal was counted")
	}
	eventually(t, "the old cluster counts refusals too", func() bool {
		return second.counted(t, refusedTotal, "other_cluster")+c.nodes[2].counted(t, refusedTotal, "other_cluster") > 0
	})
	if voters := first.Shard(1).Status().GetVoters(); !slices.Equal(voters, []string{"n1"}) {
		t.Errorf("the new cluster has the voters %v", voters)
	}
}

// With only its membership left, the first node must not create its cluster a second time under the same id.
func TestClusterIsCreatedOnce(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 2)
	first := c.nodes[0]
	var member []byte
	eventually(t, "the node records that the cluster exists", func() bool {
		member, _ = os.ReadFile(filepath.Join(first.cfg.Data, "MEMBER"))
		return strings.Contains(string(member), `"bootstrap":false`)
	})
	for _, n := range c.nodes {
		n.kill(t)
	}
	first.cfg.Data = t.TempDir()
	if err := os.WriteFile(filepath.Join(first.cfg.Data, "MEMBER"), member, 0o600); err != nil {
		t.Fatal(err)
	}
	c.start(first)
	if voters := first.Shard(1).Status().GetVoters(); len(voters) > 0 {
		t.Errorf("the node has created a shard with the voters %v", voters)
	}
}

func TestOldNodesCannotTakeARenewedClusterOver(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	c := startCluster(t, 0)
	c.understands = rpc.LevelClusterID - 1 // so that the level is not the reason of any refusal
	first, second, third := c.add(), c.add(), c.add()
	old := first.Cluster()
	c.awaitSavedPeers(second)
	for _, n := range c.nodes {
		n.kill(t)
	}
	dir := filepath.Join(t.TempDir(), "new")
	offline(t, "renew", "--data", first.cfg.Data, "--to", dir)
	first.cfg.Data = dir
	c.start(first)
	c.ready(first)
	id := first.Cluster()

	// An old node that finds the new cluster does not start.
	if err := c.prepare(second)(t.Context()); !errors.As(err, new(*core.Mismatch)) || !strings.Contains(err.Error(), "was replaced by") {
		t.Fatalf("the old node starts with %v", err)
	}

	// If they do not find it, the old nodes elect leaders again. That does not keep the new cluster from restarting.
	first.kill(t)
	c.start(second)
	c.start(third)
	c.ready(second)
	c.start(first)
	c.ready(first)
	c.warns(first, old, id, "was restored from it")
	if err := c.calls(first, pki.Edge, "e", old); err != nil {
		t.Errorf("an edge of the old cluster: %v", err)
	}
	for role, named := range map[pki.Role]string{pki.Core: old, pki.Edge: ""} {
		if c.calls(first, role, "n1", named) == nil {
			t.Errorf("a %s that names %q is served", role, named)
		}
	}
	e := c.attach(first, 7, 1)
	if state := e.welcome.GetState(); state.GetCluster() != id || !slices.Equal(state.GetRenewedFrom(), []string{old}) {
		t.Errorf("edges are told of cluster %s, renewed from %v", state.GetCluster(), state.GetRenewedFrom())
	}

	// With an empty directory a machine joins the new cluster, although a seed still belongs to the old one.
	third.kill(t)
	third.cfg.Data, third.cfg.Join = t.TempDir(), []string{second.cfg.Advertise, first.cfg.Advertise}
	c.start(third)
	c.ready(third)
	var members []string
	for _, n := range c.status(third).GetNodes() {
		if !n.GetRemoved() {
			members = append(members, n.GetId())
		}
	}
	if third.Cluster() != id || !slices.Equal(members, []string{"n1", "n3.2"}) {
		t.Errorf("the node is in cluster %s with %v", third.Cluster(), members)
	}
}

// A learner starts no election, so Raft never makes it dial the node that has replaced its cluster.
func TestOldLearnerExitsAfterRestore(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	c := startCluster(t, 1)
	voter := c.nodes[0]
	learner := &node{cfg: c.config(2)}
	learner.cfg.Learner = true
	c.nodes = append(c.nodes, learner)
	c.start(learner)
	c.ready(learner)

	c.awaitSavedPeers(learner)
	voter.kill(t)
	restored := filepath.Join(t.TempDir(), "new")
	offline(t, "renew", "--data", voter.cfg.Data, "--to", restored, "--displace", learner.cfg.Advertise)
	voter.cfg.Data = restored
	c.start(voter)

	if err := c.failure(learner); !errors.As(err, new(*core.Mismatch)) {
		t.Errorf("the running learner ends with %v, want a mismatch", err)
	}
	if err := c.prepare(learner)(t.Context()); !errors.As(err, new(*core.Mismatch)) {
		t.Errorf("the learner restarts with %v, want a mismatch", err)
	}
}

func TestAuthorizationDependsOnClusterID(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 0)
	c.understands = rpc.LevelClusterID - 1
	n := c.add()
	// refusesOldRaft dials as an older release does. Either way the node closes the connection: the shard is unknown.
	refusesOldRaft := func(name string) bool {
		before := n.counted(t, refusedTotal, "unnamed_cluster")
		dialer := tls.Dialer{NetDialer: &net.Dialer{}, Config: c.credentials(pki.Core, name).ClientConfig(pki.Core, port.ALPNRaft)}
		conn, err := dialer.DialContext(t.Context(), "tcp", n.cfg.Advertise)
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = conn.Close() }()
		_ = conn.SetDeadline(time.Now().Add(time.Minute))
		_, _ = io.WriteString(conn, "\xff\xff\x7f")
		_, _ = io.Copy(io.Discard, conn)
		return n.counted(t, refusedTotal, "unnamed_cluster") > before
	}
	check := func(old bool) {
		t.Helper()
		for _, call := range []struct {
			role        pki.Role
			name, named string
			served      bool
		}{
			{pki.Core, "n2", n.Cluster(), true},
			{pki.Core, "n1", "other", false},
			{pki.Core, "n1", clusterid.None, false},
			{pki.Core, "n1", "", old},
			{pki.Core, "stranger", "", false},
			{pki.Edge, "e", n.Cluster(), true},
			{pki.Edge, "e", clusterid.None, true},
			{pki.Edge, "e", "other", false},
			{pki.Edge, "e", "", old},
			{pki.Federation, "f", "other", false},
			{pki.Federation, "f", "", true},
			{pki.Operator, "op", "", true},
		} {
			if err := c.calls(n, call.role, call.name, call.named); (err == nil) != call.served {
				t.Errorf("below the level: %t; %+v: %v", old, call, err)
			}
		}
		if member, stranger := refusesOldRaft("n1"), refusesOldRaft("stranger"); member == old || !stranger {
			t.Errorf("below the level: %t; Raft of an older release is refused from a member: %t, from a stranger: %t", old, member, stranger)
		}
	}
	check(true)
	c.upgrade(n)
	c.awaitLevel(rpc.Level)
	check(false)
}

// oldRaftServer listens as a core node of a release that does not name its cluster, and returns its address.
func (c *cluster) oldRaftServer(name string) string {
	c.t.Helper()
	ln, err := tls.Listen("tcp", "127.0.0.1:0", c.credentials(pki.Core, name).ServerConfig(port.ALPNRaft))
	if err != nil {
		c.t.Fatal(err)
	}
	var group errgroup.Group
	group.Go(func() error {
		for {
			conn, err := ln.Accept()
			if err != nil {
				return err
			}
			_, _ = io.Copy(io.Discard, conn) // shakes hands, and waits until the node closes the connection
			_ = conn.Close()
		}
	})
	c.t.Cleanup(func() {
		_ = ln.Close()
		_ = group.Wait()
	})
	return ln.Addr().String()
}

// An older release accepts every node that dials it, so the node that dials must refuse.
func TestNodeRefusesOlderReleaseThatItHasDialled(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	for _, k := range []struct {
		name, server string
		level        uint32
		renewed      bool
		refusal      string
	}{
		{name: "a member below the level", server: "n1", level: rpc.LevelClusterID - 1},
		{name: "a stranger", server: "n9", level: rpc.LevelClusterID - 1, refusal: "has no member of that name"},
		{name: "at the level", server: "n1", level: rpc.LevelClusterID, refusal: "uses level 3"},
		{name: "renewed", server: "n1", level: rpc.LevelClusterID - 1, renewed: true, refusal: "was renewed"},
	} {
		t.Run(k.name, func(t *testing.T) {
			c := startCluster(t, 0)
			c.understands = k.level
			n := c.add()
			if k.renewed {
				n.kill(t)
				dir := filepath.Join(t.TempDir(), "new")
				offline(t, "renew", "--data", n.cfg.Data, "--to", dir)
				n.cfg.Data = dir
				c.start(n)
				c.ready(n)
			}
			conn, err := n.DialRaft(t.Context(), c.oldRaftServer(k.server))
			if err == nil {
				_ = conn.Close()
			}
			if (err == nil) != (k.refusal == "") || !strings.Contains(fmt.Sprint(err), k.refusal) {
				t.Fatalf("got %v, want the refusal %q", err, k.refusal)
			}
			if k.refusal != "" {
				c.warns(n, "older release", k.refusal)
			}
		})
	}
}

func TestLevelWaitsForEdges(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	c := startCluster(t, 0)
	c.understands, c.pinFile = rpc.LevelClusterID-1, filepath.Join(t.TempDir(), "pin")
	n := c.add()
	if err := os.WriteFile(c.pinFile, []byte("until the edge is there"), 0o600); err != nil {
		t.Fatal(err)
	}
	c.upgrade(n)
	stream, err := rpc.NewCoreClient(c.dial(n, pki.Edge, "old")).Attach(t.Context(), grpc.WaitForReady(true))
	if err == nil {
		err = stream.Send(&rpc.AttachRequest{Frame: &rpc.AttachRequest_Hello{Hello: &rpc.Edge{Incarnation: 5, Name: "old", Region: "r1", TtlMs: 60_000}}})
	}
	if err != nil {
		t.Fatal(err)
	}
	eventually(t, "the edge is attached", func() bool { state, _ := n.State(); return len(state.GetEdges()) == 1 })
	if err := os.Remove(c.pinFile); err != nil {
		t.Fatal(err)
	}
	began, _ := n.ShardTime(1)
	eventually(t, "two more checks of the level", func() bool { ms, _ := n.ShardTime(1); return ms > began+2500 })
	if out, want := c.command(n, "level"), fmt.Sprintf("level 2; level %d needs a newer version on the edges old\n", rpc.Level); out != want {
		t.Errorf("core level printed %q, want %q", out, want)
	}
	if err := stream.CloseSend(); err != nil {
		t.Fatal(err)
	}
	c.awaitLevel(rpc.Level)
}
