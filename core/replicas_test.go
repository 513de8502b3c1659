package core_test

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/barrage-im/barrage/core"
	"github.com/barrage-im/barrage/core/cmd"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/peer/pki"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/testkit/need"
)

// talk publishes some messages in a room of a shard.
func (c *cluster) talk(incarnation uint64, shard uint32) {
	c.t.Helper()
	e := c.attach(c.nodes[0], incarnation, shard)
	room := roomOf(c.t, e.welcome.GetState(), shard, "lobby")
	for i := range 10 {
		e.publish(room, "ann", fmt.Sprint(incarnation, "-", i), fmt.Sprint("message-", i))
	}
	e.published()
}

// compareAt runs "barrage core compare" against a node.
func (c *cluster) compareAt(n *node) (string, error) {
	c.t.Helper()
	dir := c.t.TempDir()
	cert, err := c.ca.Issue(pki.Operator, "ann", nil, time.Hour)
	if err == nil {
		err = cert.Write(dir)
	}
	if err != nil {
		c.t.Fatal(err)
	}
	var out bytes.Buffer
	err = cmd.Command().Run(c.t.Context(), []string{"compare", "--server", n.cfg.Advertise, "--tls", dir}, &out, &out)
	return out.String(), err
}

func TestCompareRightAfterALeaderIsLost(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	c := startCluster(t, 3)
	leader, follower := c.roles(0)
	leader.kill(t)

	_, err := c.compareAt(follower)

	want := "node " + leader.cfg.Node + " was not compared"
	if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "--timeout") {
		t.Errorf("got the error %v, want %q, and no advice to wait longer", err, want)
	}
}

// A cluster is restored from copies, but one node gets its state store from the time after them.
func TestReplicaThatDiffersStopsServing(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	c := startCluster(t, 3)
	odd, copies := c.nodes[2], t.TempDir()
	restartAfter := func(change func(*node)) {
		for _, n := range c.nodes {
			n.kill(t)
		}
		for _, n := range c.nodes {
			change(n)
			c.start(n)
		}
		for _, n := range c.nodes {
			c.ready(n)
		}
	}
	restartAfter(func(n *node) {
		if err := os.CopyFS(filepath.Join(copies, n.cfg.Node), os.DirFS(n.cfg.Data)); err != nil {
			t.Fatal(err)
		}
	})
	c.talk(7, 1)
	eventually(t, "equal checksums", func() bool { _, err := c.compareAt(c.nodes[0]); return err == nil })
	later, ends := filepath.Join(odd.cfg.Data, "state"), map[uint32]uint64{}
	for shard := range uint32(roomShards + 1) {
		ends[shard] = odd.Shard(shard).LastIndex()
	}
	restartAfter(func(n *node) { n.cfg.Data = filepath.Join(copies, n.cfg.Node) })
	edge := uint64(100)
	for shard, end := range ends {
		for ; odd.Shard(shard).AppliedIndex() < end+10; edge++ { // until every log is longer than it was
			c.talk(edge, max(shard, 1))
		}
	}
	odd.kill(t)
	state := filepath.Join(odd.cfg.Data, "state")
	if err := errors.Join(os.RemoveAll(state), os.Rename(later, state)); err != nil {
		t.Fatal(err)
	}
	c.start(odd)
	c.ready(odd)
	e, f := c.attach(odd, 77, 1), c.feed(odd, 77)
	eventually(t, "the command to fail", func() bool {
		_, err := c.compareAt(c.nodes[0])
		return err != nil && strings.Contains(err.Error(), "follow the runbook replica-differs")
	})
	differs := func() bool { err := odd.Ready(); return err != nil && strings.Contains(err.Error(), "replica-differs") }
	eventually(t, "the node to stop serving", differs)
	eventually(t, "the edge's streams to end", func() bool { return len(e.ended) > 0 && len(f.ended) > 0 })
	if _, _, err := c.attachIf(odd, 78, nil); err == nil || !strings.Contains(err.Error(), "differs") {
		t.Errorf("a new attach: %v", err)
	}
	if _, err := rpc.NewCoreClient(c.dial(odd, pki.Edge, "edge")).ReadHistory(t.Context(), &rpc.HistoryRequest{Room: "lobby"}); err == nil {
		t.Error("an edge can still read from the node")
	}
	for _, n := range c.nodes[:2] {
		c.ready(n)
	}
	odd.kill(t)
	c.start(odd)
	if !differs() {
		t.Errorf("after a restart: %v", odd.Ready())
	}
}

func TestReplicasAreNotComparedBelowLevel3(t *testing.T) {
	t.Parallel()
	c, _ := startFirstRelease(t)
	if out, err := c.compareAt(c.nodes[0]); err == nil || !strings.Contains(err.Error(), "needs level 3") {
		t.Errorf("%s, %v", out, err)
	}
}

func TestNodeThatCannotBeReachedDoesNotJoin(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 1)
	first := c.nodes[0]
	for address, want := range map[string]string{"127.0.0.1:1": "cannot reach", first.cfg.Advertise: "is the address of n1"} {
		res, err := rpc.NewPeerClient(c.dial(first, pki.Core, "n2")).Join(t.Context(), &rpc.JoinRequest{
			Node: &rpc.Node{Id: "n2", Address: address, Region: "r", Voter: true, Level: rpc.Level},
		})
		if err != nil || protocol.Code(res.GetCode()) != protocol.Unavailable || !strings.Contains(res.GetMessage(), want) {
			t.Errorf("%s: %v, %v; want %q", address, res.GetMessage(), err, want)
		}
	}
	if state, _ := first.State(); len(state.GetNodes()) != 1 {
		t.Errorf("the nodes are %v", state.GetNodes())
	}
}

func TestLoneSurvivorShowsItsLogsEnd(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3)
	c.talk(7, 1)
	for _, n := range c.nodes {
		n.kill(t)
	}
	survivor := c.nodes[0]
	c.start(survivor)
	out := strings.Join(strings.Fields(c.command(survivor, "status")), " ")
	if st := survivor.Shard(1).Status(); !strings.Contains(out, fmt.Sprintf(" %d unknown unknown", st.GetLastIndex())) {
		t.Errorf("the status is %s", out)
	}
}

// filesOf returns the content of every file below a directory.
func filesOf(t *testing.T, dir string) map[string]string {
	t.Helper()
	files := map[string]string{}
	err := filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		b, err := os.ReadFile(path)
		files[path] = string(b)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return files
}

// For a single node with a damaged log, renew is the only repair.
func TestRenewOnlyReadsItsSourceEvenIfItIsDamaged(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	c := startCluster(t, 1)
	c.talk(7, 1)
	n := c.nodes[0]
	n.kill(t)
	for path, content := range filesOf(t, n.cfg.Data) {
		if strings.HasSuffix(path, ".wal") && strings.Contains(content, "message-9") {
			if err := os.WriteFile(path, []byte(strings.ReplaceAll(content, "message-9", "massage-9")), 0o600); err != nil {
				t.Fatal(err)
			}
		}
	}
	if err := cmd.Command().Run(t.Context(), []string{"renew", "--data", n.cfg.Data, "--to", filepath.Join(n.cfg.Data, "new")}, io.Discard, io.Discard); err == nil {
		t.Error("the new directory was created within the source")
	}
	before, to := filesOf(t, n.cfg.Data), filepath.Join(t.TempDir(), "new")
	var out bytes.Buffer
	if err := cmd.Command().Run(t.Context(), []string{"renew", "--data", n.cfg.Data, "--to", to}, &out, &out); err != nil {
		t.Fatal(err)
	}
	if !strings.Contains(out.String(), "the end of the log is left out") {
		t.Errorf("the command does not mention the damage: %s", &out)
	}
	if !maps.Equal(before, filesOf(t, n.cfg.Data)) {
		t.Error("the source has changed")
	}
	n.cfg.Data = to
	c.start(n)
	c.ready(n)
}

func TestDamageInAnyFileIsCalledDamage(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	c := startCluster(t, 1)
	c.talk(7, 1)
	n := c.nodes[0]
	n.kill(t)
	for _, pattern := range []string{"NODE", "CLUSTER", "state/*.sst", "shard-1/snapshots/mark"} {
		cfg := n.cfg
		cfg.Data, cfg.Listen = filepath.Join(t.TempDir(), "data"), "127.0.0.1:0"
		if err := os.CopyFS(cfg.Data, os.DirFS(n.cfg.Data)); err != nil {
			t.Fatal(err)
		}
		for path, content := range filesOf(t, cfg.Data) {
			if match, _ := filepath.Match(filepath.Join(cfg.Data, pattern), path); match {
				b := []byte(content)
				b[1] ^= 2
				if err := os.WriteFile(path, b, 0o600); err != nil {
					t.Fatal(err)
				}
			}
		}
		started, err := core.Start(t.Context(), cfg, core.Options{Credentials: c.credentials(pki.Core, cfg.Node)})
		if err == nil {
			_ = started.Kill()
		}
		if _, damage := errors.AsType[*core.Fault](err); !damage || !strings.Contains(err.Error(), "replica-damaged") || strings.Contains(err.Error(), "carrier") {
			t.Errorf("%s: %v", pattern, err)
		}
	}
}
