package core_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/barrage-im/barrage/core/claim"
	"github.com/barrage-im/barrage/core/datadir"
	"github.com/barrage-im/barrage/core/shards"
	"github.com/barrage-im/barrage/protocol/peer/addressbook"
	"github.com/barrage-im/barrage/protocol/peer/clusterid"
	"github.com/barrage-im/barrage/protocol/peer/pki"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/testkit/await"
	"github.com/barrage-im/barrage/protocol/testkit/need"
	"github.com/barrage-im/barrage/protocol/testkit/ports"
)

// namesake returns a node with the settings of another one, an empty directory and an address of its own.
func (c *cluster) namesake(original *node) *node {
	n := &node{cfg: original.cfg}
	n.cfg.Data = c.t.TempDir()
	n.cfg.Listen = "127.0.0.1:0"
	c.nodes = append(c.nodes, n)
	return n
}

// clone returns a namesake with a copy of the original's directory. It restarts the original for that.
func (c *cluster) clone(original *node) *node {
	c.t.Helper()
	c.awaitSavedPeers(original)

	n := c.namesake(original)
	original.kill(c.t)
	if err := os.CopyFS(n.cfg.Data, os.DirFS(original.cfg.Data)); err != nil {
		c.t.Fatal(err)
	}
	c.start(original)
	c.ready(original)
	c.awaitResponse(original)
	return n
}

func (c *cluster) awaitSavedPeers(n *node) {
	c.t.Helper()
	eventually(c.t, n.Node()+" has saved its peers", func() bool {
		state, _ := n.State()
		members := slices.DeleteFunc(slices.Clone(state.GetNodes()), (*rpc.Node).GetRemoved)
		return len(addressbook.Saved(filepath.Join(n.cfg.Data, addressbook.FileName))) == len(members)-1
	})
}

// awaitResponse waits until all running members reach a node, which takes a moment after its restart.
func (c *cluster) awaitResponse(n *node) {
	c.t.Helper()
	for _, member := range c.nodes {
		if member.Core == nil {
			continue
		}
		eventually(c.t, member.Node()+" reaches "+n.Node(), func() bool {
			status, err := c.operator(member).ClusterStatus(c.t.Context(), nil)
			return err == nil && !slices.Contains(status.GetUnreachable(), n.Node())
		})
	}
}

// failure waits for a node's fatal error, and closes the node.
func (c *cluster) failure(n *node) error {
	c.t.Helper()
	eventually(c.t, n.Node()+" fails", func() bool { return len(n.Failed()) > 0 })
	err := <-n.Failed()
	n.kill(c.t)
	return err
}

func expectConflict(t *testing.T, err error, occupant *node) {
	t.Helper()
	if !errors.As(err, new(*claim.Conflict)) || !strings.Contains(err.Error(), "--displace") || !strings.Contains(err.Error(), occupant.cfg.Advertise) {
		t.Fatalf("got %v, want a conflict that names %s and the flag", err, occupant.cfg.Advertise)
	}
}

// expectVoters waits until some nodes are the only voters of every shard, at their addresses, and follow its leader.
func (c *cluster) expectVoters(voters ...*node) {
	c.t.Helper()
	var want []string
	for _, n := range voters {
		want = append(want, n.Node()+"@"+n.cfg.Advertise)
	}
	slices.Sort(want)

	for _, n := range voters {
		c.ready(n)
		for shard := range uint32(roomShards + 1) {
			await.Success(c.t, fmt.Sprintf("%s has the voters of shard %d", n.Node(), shard), func() error {
				var got []string
				for _, p := range n.Shard(shard).Peers() {
					if p.Voter {
						got = append(got, p.ID+"@"+p.Address)
					}
				}
				slices.Sort(got)
				if !slices.Equal(got, want) {
					return fmt.Errorf("got %v, want %v", got, want)
				}
				return n.Shard(shard).Problem()
			})
		}
	}
}

func TestEmptyNamesakeReplacesOnlyAMemberThatIsGone(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3)
	first, second, original := c.nodes[0], c.nodes[1], c.nodes[2]
	c.awaitResponse(original)
	namesake := c.namesake(original)

	expectConflict(t, c.prepare(namesake)(t.Context()), original)
	if _, err := datadir.ReadMember(namesake.cfg.Data); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("the refused node has stored a membership: %v", err)
	}
	c.expectVoters(first, second, original)

	original.kill(t)
	c.start(namesake)
	c.expectVoters(first, second, namesake)
}

// A namesake that looked for its cluster while the original was restarting has passed its own check.
func TestLeaderRefusesANamesakeThatAlreadyHasAnID(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	c := startCluster(t, 3)
	original := c.nodes[2]
	c.awaitResponse(original)

	namesake := c.namesake(original)
	member := datadir.Member{Node: "n3.2", Cluster: original.Cluster(), Shards: []uint32{1, 2}}
	if err := member.Write(namesake.cfg.Data); err != nil {
		t.Fatal(err)
	}
	c.start(namesake)

	expectConflict(t, c.failure(namesake), original)
	c.expectVoters(c.nodes[:3]...)
}

func TestCloneDoesNotOpenItsReplicas(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	c := startCluster(t, 3)
	original := c.nodes[2]
	clone := c.clone(original)

	expectConflict(t, c.prepare(clone)(t.Context()), original)

	// With the original's advertised address, the copy's own log agrees with its settings.
	clone.advertise = original.cfg.Advertise
	expectConflict(t, c.prepare(clone)(t.Context()), original)

	c.expectVoters(c.nodes[:3]...)
}

// Without its saved peers, a clone has nobody to ask before it opens its replicas.
func TestRunningCloneIsRefused(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	for _, sameAddress := range []bool{false, true} {
		t.Run(fmt.Sprint("same advertised address ", sameAddress), func(t *testing.T) {
			c := startCluster(t, 3)
			original := c.nodes[2]
			clone := c.clone(original)
			if sameAddress {
				clone.advertise = original.cfg.Advertise
			}
			if err := os.Remove(filepath.Join(clone.cfg.Data, addressbook.FileName)); err != nil {
				t.Fatal(err)
			}

			c.start(clone)

			expectConflict(t, c.failure(clone), original)
			c.expectVoters(c.nodes[:3]...)
		})
	}
}

// This clone has the original's ID and advertised address, so only the time of its start tells the two apart.
func TestCloneDoesNotChangeTheRecordOfItsOriginal(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	c := startCluster(t, 3)
	original := c.nodes[2]
	clone := c.clone(original)
	clone.advertise = original.cfg.Advertise
	clone.cfg.Learner = true
	if err := os.Remove(filepath.Join(clone.cfg.Data, addressbook.FileName)); err != nil {
		t.Fatal(err)
	}
	before, _ := original.State()

	c.start(clone)

	expectConflict(t, c.failure(clone), original)
	c.expectVoters(c.nodes[:3]...)

	// The original would have corrected its record by now, so look for any change.
	if after, _ := original.State(); after.GetVersion() != before.GetVersion() {
		t.Errorf("the control state has version %d, want %d", after.GetVersion(), before.GetVersion())
	}
}

func TestReplacedNodeIsToldThatItWasRemoved(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	c := startCluster(t, 3)
	original := c.nodes[2]
	c.awaitSavedPeers(original)
	original.kill(t)
	replacement := c.namesake(original)
	c.start(replacement)
	c.expectVoters(c.nodes[0], c.nodes[1], replacement)
	for _, n := range c.nodes[:2] {
		eventually(t, n.Node()+" knows of the removal", func() bool {
			state, _ := n.State()
			return shards.NodeOf(state, "n3") == nil
		})
	}

	c.start(original)

	eventually(t, "the node reports its removal", func() bool { return strings.Contains(fmt.Sprint(original.Ready()), "was removed") })
}

// Its replacement is running too, but the node must not be advised to displace that.
func TestDisplacedNodeIsToldThatItWasRemoved(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	c := startCluster(t, 3)
	original := c.nodes[2]
	replacement := c.namesake(original)
	replacement.cfg.Displace = claim.Override{original.cfg.Advertise}
	c.start(replacement)
	c.expectVoters(c.nodes[0], c.nodes[1], replacement)

	// At a new address, the node must ask the leader, however much of its removal its own log has.
	original.kill(t)
	original.cfg.Listen = "127.0.0.1:0"
	c.start(original)

	err := c.failure(original)
	if !strings.Contains(err.Error(), "node n3 was removed") {
		t.Errorf("got %v, want the refusal of a removed node", err)
	}
	if strings.Contains(err.Error(), "\n") {
		t.Errorf("got %v, want only the leader's response", err)
	}
}

// A clone of the leader asks the original to record its address, under the original's own ID.
func TestCloneOfASingleNodeIsRefused(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	c := startSteadyCluster(t, 1)
	original := c.nodes[0]
	clone := c.clone(original)

	c.start(clone)

	expectConflict(t, c.failure(clone), original)
	c.expectVoters(original)
}

func TestNodeThatWasRevertedToItsTimeAloneIsKeptApart(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	c := startCluster(t, 1)
	first := c.nodes[0]
	snapshot := c.clone(first).cfg.Data
	c.nodes = c.nodes[:1]
	second, third := c.add(), c.add()
	c.expectVoters(first, second, third)

	first.kill(t)
	first.cfg.Data = snapshot
	c.start(first)

	c.warns(first, "never was a member here")
	for shard := range uint32(roomShards + 1) {
		if peers := first.Shard(shard).Peers(); len(peers) != 1 {
			t.Errorf("shard %d of the reverted node has taken entries of the others: its members are %v", shard, peers)
		}
	}
}

func TestTypoInAdvertiseDoesNotTakeAnotherMembersAddress(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	c := startCluster(t, 3)
	victim, mistyped := c.nodes[1], c.nodes[2]
	mistyped.advertise = victim.cfg.Advertise
	mistyped.kill(t)

	c.start(mistyped)

	eventually(t, "the node names the owner of the address", func() bool {
		return strings.Contains(fmt.Sprint(mistyped.Ready()), "is the address of n2")
	})
	state, _ := victim.State()
	if got := shards.NodeOf(state, "n2").GetAddress(); got != victim.cfg.Advertise {
		t.Errorf("n2 is recorded at %s, want %s", got, victim.cfg.Advertise)
	}
}

func TestRestoreAtAMembersAddressIsRefusedWhileItsClusterRuns(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	c := startCluster(t, 3)
	first, second, lost := c.nodes[0], c.nodes[1], c.nodes[2]
	lost.kill(t)
	source := lost.cfg.Data
	restored := filepath.Join(t.TempDir(), "restored")
	restore := []string{"restore", "--from", source, "--data", restored, "--yes"}

	// All running members are named, and all of them must be overridden.
	for _, override := range [][]string{nil, {"--displace", first.cfg.Advertise}} {
		_, err := run(t, append(restore, override...)...)
		expectConflict(t, err, first)
		expectConflict(t, err, second)
	}
	if _, err := os.Stat(restored); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("the refused restore has left its directory: %v", err)
	}

	// The sources need not know the address at which a member runs.
	_, port, _ := net.SplitHostPort(first.cfg.Listen)
	_, err := run(t, append(restore, "--advertise", net.JoinHostPort("localhost", port))...)
	expectConflict(t, err, first)

	// The copy of a rehearsal is refused if it is started with the member's settings.
	offline(t, append(restore, "--advertise", "127.0.0.1:1")...)
	lost.cfg.Data = restored
	expectConflict(t, c.prepare(lost)(t.Context()), first)

	// If the operator insists, there are two clusters. The one with a leader goes on, and keeps its data.
	lost.cfg.Displace = claim.Override{first.cfg.Advertise, second.cfg.Advertise}
	c.start(lost)
	c.ready(lost)
	eventually(t, "the old cluster reports the copy", func() bool {
		return first.counted(t, refusedTotal, "other_cluster")+second.counted(t, refusedTotal, "other_cluster") > 0
	})
	c.ready(first)
	c.restart(second)
}

func TestRestoredNodeDoesNotTakeAnAddressThatIsNewerThanItsBackup(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	c := startCluster(t, 2)
	first := c.nodes[0]
	backups := t.TempDir()
	offline(t, c.backupOf(first, "--out", backups)...)
	late := c.add()
	c.expectVoters(c.nodes...)
	late.kill(t)

	late.cfg.Data = t.TempDir()
	offline(t, "restore", "--from", backups, "--data", late.cfg.Data, "--node", "n3", "--advertise", late.cfg.Advertise, "--yes")

	expectConflict(t, c.prepare(late)(t.Context()), first)
}

func TestRestoreIsNotRepeatedOverTheClusterThatItHasMade(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 1)
	n := c.nodes[0]
	backups := t.TempDir()
	offline(t, c.backupOf(n, "--out", backups)...)
	n.kill(t)
	n.cfg.Data = t.TempDir()
	offline(t, "restore", "--from", backups, "--data", n.cfg.Data, "--yes")
	c.start(n)

	_, err := run(t, "restore", "--from", backups, "--data", t.TempDir(), "--yes")

	expectConflict(t, err, n)
}

// Other systems want the restore on every node. Here each one creates a cluster, and these have no member in common.
func TestRestoredNodeReportsASecondRestoreInItsJoin(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 0)
	first := &node{cfg: c.config(1)}
	c.nodes = append(c.nodes, first)
	second := &node{cfg: c.config(2)}
	c.nodes = append(c.nodes, second)
	for _, n := range c.nodes {
		offline(t, "restore", "--from", frozenAll, "--data", n.cfg.Data, "--node", n.cfg.Node, "--advertise", "127.0.0.1:1", "--yes")
	}

	// The second node starts late, and does not call the first.
	second.cfg.Listen = ports.Reserve(t)
	second.cfg.Join = []string{second.cfg.Listen}
	first.cfg.Join = second.cfg.Join
	c.start(first)
	c.ready(first)
	c.start(second)

	c.warns(first, "belongs to cluster "+strconv.Quote(second.Cluster()))
}

func TestRehearsalIsNotRememberedAsAMember(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	c := startCluster(t, 3)
	first, absent := c.nodes[0], c.nodes[2]
	absent.kill(t)

	// The copy connects from another IP address, and listens there at the member's port.
	const spareIP = "127.0.0.9"
	_, port, _ := net.SplitHostPort(absent.cfg.Listen)
	rehearsal := c.namesake(absent)
	rehearsal.cfg.Listen = net.JoinHostPort(spareIP, port)
	offline(t, "restore", "--from", absent.cfg.Data, "--data", rehearsal.cfg.Data, "--advertise", rehearsal.cfg.Listen, "--yes")
	rehearsal.dial = dialFrom(spareIP)
	c.start(rehearsal)

	conn, err := rehearsal.DialRaft(t.Context(), first.cfg.Advertise)
	if err == nil {
		_ = conn.Close()
	}
	if !errors.Is(err, clusterid.ErrOther) {
		t.Fatalf("the copy's Raft connection to its source: got %v, want %v", err, clusterid.ErrOther)
	}
	eventually(t, "the source has refused the copy", func() bool { return first.counted(t, refusedTotal, "other_cluster") > 0 })

	if routes := first.Addresses().Expand([]string{absent.cfg.Advertise}); slices.Contains(routes, rehearsal.cfg.Listen) {
		t.Errorf("the cluster looks for its member at the copy: %v", routes)
	}
}

// The rehearsal runs on a retired machine, whose address the others still have in their settings.
func TestRehearsalTakesNothingFromItsSource(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	c := startCluster(t, 1)
	production := c.nodes[0]
	source := production.Cluster()
	backups := t.TempDir()
	offline(t, c.backupOf(production, "--out", backups)...)
	rehearsal := c.namesake(production)
	offline(t, "restore", "--from", backups, "--data", rehearsal.cfg.Data, "--advertise", "127.0.0.1:1", "--yes")
	c.start(rehearsal)
	c.ready(rehearsal)

	eventually(t, "an edge of the source is told to stay there", func() bool {
		err := c.calls(rehearsal, pki.Edge, "e", source)
		if err == nil {
			t.Fatal("the rehearsal serves an edge of its source")
		}
		return strings.Contains(err.Error(), "still running at "+production.cfg.Advertise)
	})

	// An edge that has just started may be the source's or the copy's own. It gets in only when it has no other choice.
	stream, _, err := c.attachIf(rehearsal, 1, new(uint32(0)))
	if !strings.Contains(fmt.Sprint(err), "restored copy of your cluster") {
		t.Fatalf("a new edge that asks for a healthy node: got %v, want a refusal", err)
	}
	if len(stream.Trailer().Get(rpc.UnhealthyKey)) == 0 {
		t.Error("the refusal does not tell the edge that it may come back")
	}
	if _, welcome, err := c.attachIf(rehearsal, 2, nil); welcome == nil {
		t.Errorf("a new edge that accepts any node: got %v, want a welcome", err)
	}

	refuses(t, "which is still running", c.backupOf(rehearsal, "--out", backups)...)
	if files, _ := filepath.Glob(filepath.Join(backups, "barrage-*")); len(files) != 1 {
		t.Errorf("the folder has %q, want only the source's backup", files)
	}

	// A node that joins the copy protects the source too, also after a restart.
	joined := &node{cfg: c.config(3)}
	joined.cfg.Join = []string{rehearsal.cfg.Advertise}
	c.nodes = append(c.nodes, joined)
	c.start(joined)
	c.ready(joined)
	c.restart(joined)
	c.ready(joined)
	if err := c.calls(joined, pki.Edge, "e", source); !strings.Contains(fmt.Sprint(err), "restored copy of your cluster") {
		t.Errorf("an edge of the source calls the copy's second node: got %v, want a refusal", err)
	}
	refuses(t, "which is still running", c.backupOf(joined, "--out", backups)...)

	newcomer := &node{cfg: c.config(2)}
	newcomer.cfg.Join = []string{rehearsal.cfg.Advertise, production.cfg.Advertise}
	c.nodes = append(c.nodes, newcomer)
	ctx, cancel := context.WithCancel(t.Context())
	start := c.prepare(newcomer)
	started := make(chan error, 1)
	go func() { started <- start(ctx) }()
	eventually(t, "a new node does not choose", func() bool {
		return len(started) > 0 || strings.Contains(fmt.Sprint(newcomer.waitsFor.Load()), "two clusters")
	})
	cancel()
	if err := <-started; err == nil {
		t.Errorf("the new node has joined cluster %s", newcomer.Cluster())
	}

	// Once the source is gone, the copy is its successor.
	production.kill(t)
	await.Success(t, "the edge follows", func() error { return c.calls(rehearsal, pki.Edge, "e", source) })
	offline(t, c.backupOf(rehearsal, "--out", backups)...)
}

// The source accepts no call from this copy, and the copy none from its edges. But they may share a backup location.
func TestRehearsalWithItsOwnCAStoresNoBackupsBesideItsSource(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	production := startCluster(t, 1)
	backups := t.TempDir()
	offline(t, production.backupOf(production.nodes[0], "--out", backups)...)

	c := startCluster(t, 0)
	rehearsal := &node{cfg: c.config(1)}
	c.nodes = append(c.nodes, rehearsal)
	offline(t, "restore", "--from", backups, "--data", rehearsal.cfg.Data, "--advertise", "127.0.0.1:1", "--yes")
	c.start(rehearsal)
	c.ready(rehearsal)

	refuses(t, "which is still running", c.backupOf(rehearsal, "--out", backups)...)
}

func dialFrom(ip string) func(context.Context, string) (net.Conn, error) {
	dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(ip)}}
	return func(ctx context.Context, address string) (net.Conn, error) {
		return dialer.DialContext(ctx, "tcp", address)
	}
}
