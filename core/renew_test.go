package core_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/barrage-im/barrage/protocol/rpc"
)

// The data of one node becomes a new cluster. All rooms must exist there, with epochs that were never used before,
// and other nodes must be able to join.
func TestRenewCreatesClusterFromOneNode(t *testing.T) {
	c := startCluster(t, 2)
	e := c.attach(c.nodes[0], 7, 1)
	room := roomOf(t, e.welcome.GetState(), 1, "lobby")
	e.send(presence(t, room, 2))
	for i := range 30 {
		e.publish(room, "ann", fmt.Sprint("k", i), fmt.Sprint("m", i+1))
	}
	e.send(moderateCommand(t, &rpc.Moderate{Room: room, Actor: "mod", Rank: 2, Action: "retract", Seq: 3}),
		moderateCommand(t, &rpc.Moderate{Room: room, Actor: "mod", Rank: 2, Action: "ban", User: "bob"}))
	epoch := e.published()[0].GetEpoch()
	state, _ := c.nodes[0].State()
	for _, n := range c.nodes { // one after the other, so that the log of the first node may be longer
		n.kill(t)
	}

	dir := filepath.Join(t.TempDir(), "new")
	old := c.nodes[0].cfg.Data
	// An operator who has renewed a cluster before keeps its data under this name.
	if err := os.Rename(old, dir+".new"); err != nil {
		t.Fatal(err)
	}
	old = dir + ".new"
	out, err := run(t, "renew", "--data", old, "--to", dir, "-o", "json")
	if err != nil || !strings.Contains(out, `"node": "n1"`) {
		t.Fatalf("%s, %v", out, err)
	}
	if left, err := os.ReadDir(filepath.Dir(dir)); err != nil || len(left) != 2 {
		t.Errorf("there are %v, %v; want only the old and the new directory", left, err)
	}
	for why, args := range map[string][]string{
		"already exists": {"--data", old, "--to", dir},
		"no such file":   {"--data", t.TempDir(), "--to", dir + "2"},
		"required":       {"--data", old},
	} {
		refuses(t, why, append([]string{"renew"}, args...)...)
	}
	if _, err := os.Stat(dir + "2"); err == nil {
		t.Error("a failed command has left a directory")
	}

	c.nodes = c.nodes[:1]
	n := c.nodes[0]
	n.cfg.Data = dir
	c.start(n)
	c.ready(n)
	if now, _ := n.State(); now.GetCluster() == state.GetCluster() {
		t.Error("the new cluster has the old id")
	}
	f := c.feed(n, 8)
	f.subscribe(room, epoch, 20, 0)
	s := f.subscribed()
	if s.GetEpoch() == epoch || s.GetHead() != 31 || len(s.GetModeration().GetSanctions()) != 1 {
		t.Fatalf("epoch %d of the old cluster: %v", epoch, s)
	}
	if g := f.next().GetGap(); g.GetReason() != "epoch" || g.GetEpoch() != epoch {
		t.Fatalf("the answer to the old position is %v", g)
	}
	if got := f.texts(room, 1, 31); got[0] != "m1" || got[29] != "m30" {
		t.Fatalf("got %v", got)
	}
	c.dir = t.TempDir()
	c.add() // a node without data joins
	again := c.attach(c.nodes[1], 9, 1)
	again.publish(room, "ann", "new", "m32")
	if r := again.published()[0]; r.GetSeq() != 32 || r.GetEpoch() != s.GetEpoch() {
		t.Errorf("the room continues with %v", r)
	}
}
