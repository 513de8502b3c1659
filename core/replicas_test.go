package core_test

import (
	"bytes"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2" //nolint:depguard // the test changes a store from outside

	"github.com/barrage-im/barrage/core/cmd"
	"github.com/barrage-im/barrage/core/machine"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/peer/pki"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// talk publishes some messages in a room of shard 1.
func (c *cluster) talk() {
	c.t.Helper()
	e := c.attach(c.nodes[0], 7, 1)
	room := roomOf(c.t, e.welcome.GetState(), 1, "lobby")
	for i := range 10 {
		e.publish(room, "ann", fmt.Sprint("k", i), fmt.Sprint("message-", i))
	}
	e.published()
}

// compare runs "barrage core compare".
func (c *cluster) compare() (string, error) {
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
	err = cmd.Run(c.t.Context(), []string{"compare", "--server", c.nodes[0].cfg.Advertise, "--tls", dir}, &out, &out)
	return out.String(), err
}

// changeInStore replaces a text in the store of a stopped node, as a bug would: the record's checksum is right.
func changeInStore(t *testing.T, n *node, text string) {
	t.Helper()
	db, err := pebble.Open(filepath.Join(n.cfg.Data, "state"), &pebble.Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	it, err := db.NewIter(nil)
	if err != nil {
		t.Fatal(err)
	}
	defer it.Close()
	for it.First(); it.Valid(); it.Next() {
		if bytes.Contains(it.Value(), []byte(text)) {
			key := it.Key()[6:] // after the shard and its generation
			content, err := machine.OpenValue(key, it.Value())
			if err != nil {
				t.Fatal(err)
			}
			changed := append(machine.BeginValue(nil), bytes.ReplaceAll(content, []byte(text), []byte(strings.ToUpper(text)))...)
			if err := db.Set(it.Key(), machine.EndValue(key, changed), pebble.Sync); err != nil {
				t.Fatal(err)
			}
			if err := db.Flush(); err != nil {
				t.Fatal(err)
			}
			return
		}
	}
	t.Fatalf("the store does not have %q", text)
}

func TestAReplicaThatDiffersStopsServing(t *testing.T) {
	t.Parallel()
	c := startSteadyCluster(t, 3)
	c.talk()
	eventually(t, "equal checksums", func() bool { _, err := c.compare(); return err == nil })

	odd := c.nodes[2]
	odd.kill(t)
	changeInStore(t, odd, "message-0")
	c.start(odd)
	c.ready(odd)
	eventually(t, "the command to fail", func() bool {
		_, err := c.compare()
		return err != nil && strings.Contains(err.Error(), "replicas of shard 1 differ")
	})
	differs := func() bool { err := odd.Ready(); return err != nil && strings.Contains(err.Error(), "replica-differs") }
	eventually(t, "the node to stop serving", differs)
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
	if out, err := c.compare(); err == nil || !strings.Contains(err.Error(), "from level 3 on") {
		t.Errorf("%s, %v", out, err)
	}
}

func TestANodeThatCannotBeReachedDoesNotJoin(t *testing.T) {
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

func TestALoneSurvivorShowsItsLogsEnd(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3)
	c.talk()
	for _, n := range c.nodes {
		n.kill(t)
	}
	survivor := c.nodes[0]
	c.start(survivor)
	out := strings.Join(strings.Fields(c.command(survivor, "status")), " ")
	if st := survivor.Shard(1).Status(); !strings.Contains(out, fmt.Sprintf("%d %d unknown", st.GetLastIndex(), st.GetAppliedIndex())) {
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
	t.Parallel()
	c := startCluster(t, 1)
	c.talk()
	n := c.nodes[0]
	n.kill(t)
	for path, content := range filesOf(t, n.cfg.Data) {
		if strings.HasSuffix(path, ".wal") && strings.Contains(content, "message-9") {
			if err := os.WriteFile(path, []byte(strings.ReplaceAll(content, "message-9", "massage-9")), 0o600); err != nil {
				t.Fatal(err)
			}
		}
	}
	before, to := filesOf(t, n.cfg.Data), filepath.Join(t.TempDir(), "new")
	var out bytes.Buffer
	if err := cmd.Run(t.Context(), []string{"renew", "--data", n.cfg.Data, "--to", to}, &out, &out); err != nil {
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
