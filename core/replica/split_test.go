package replica

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/core/machine"
	"github.com/barrage-im/barrage/core/replica/store"
	"github.com/barrage-im/barrage/core/room"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/testkit/need"
)

// withRooms gives a cluster the real machine, because a split is the work of both.
func withRooms(cfg *Config) {
	cfg.Machine = func(shard uint32) machine.Machine { return room.New(shard) }
	cfg.Codec = func(uint32) Codec {
		return Codec{Frame: room.AppendEntry, Term: func(string) []byte { return commands(0, 0, &rpc.Command{Op: &rpc.Command_Term{Term: &rpc.Term{}}}) }}
	}
}

func commands(edge, generation uint64, all ...*rpc.Command) []byte {
	var encoded [][]byte
	for _, cmd := range all {
		b, _ := proto.Marshal(cmd)
		encoded = append(encoded, b)
	}
	return room.AppendEdgeBatch(nil, edge, generation, 1, rpc.PackCommands(encoded...))
}

func commit(s *Shard, batch []byte) (room.EdgeBatchResult, error) {
	got := make(chan response, 1)
	s.Submit(batch, func(i int, effects any, err error) { got <- response{i, effects, err} })
	a := <-got
	if a.err != nil {
		return room.EdgeBatchResult{}, a.err
	}
	return a.effects.(*room.Effects).EdgeBatches[a.i], nil
}

// splitOff moves the rooms whose names begin with "away" from shard 1 to shard 2.
var splitOff = &rpc.Cut{Id: 1, From: 1, To: 2, Split: true, Rules: []*rpc.CutRule{{Pattern: "away*", Moves: true}}}

var generations atomic.Uint64

// publishes returns a batch that publishes a text once to each room.
func publishes(edge uint64, text string, rooms ...string) []byte {
	all := []*rpc.Command{{Op: &rpc.Command_Lease{Lease: &rpc.Lease{TtlMs: 60_000, Cut: splitOff.Id}}}}
	key := fmt.Sprintf("%x", sha256.Sum256([]byte(text)))[:16]
	for _, name := range rooms {
		p := &rpc.Publish{Room: name, User: "ann", Key: key, Body: protocol.AppendBody(nil, "ann", "", "", text, nil)}
		all = append(all, &rpc.Command{Op: &rpc.Command_Publish{Publish: p}})
	}
	return commands(edge, generations.Add(1), all...)
}

func numbered(prefix string, from, to int) (names []string) {
	for i := from; i < to; i++ {
		names = append(names, fmt.Sprint(prefix, i))
	}
	return names
}

// leaderOf returns the leader's replica of a shard.
func (c *cluster) leaderOf(shard uint32) *Shard {
	c.t.Helper()
	return c.leader(shard).Shard(shard)
}

// commit may repeat a batch after an election. The machine recognises repeated messages and splits.
func (c *cluster) commit(shard uint32, batch func() []byte) (res room.EdgeBatchResult) {
	c.t.Helper()
	c.onLeader(shard, "a commit", func(leader *member) (err error) {
		res, err = commit(leader.Shard(shard), batch())
		return err
	})
	return res
}

// publish returns the seq that a text has in the last of the rooms.
func (c *cluster) publish(shard uint32, text string, rooms ...string) uint64 {
	c.t.Helper()
	res := c.commit(shard, func() []byte { return publishes(1, text, rooms...) })
	if res.Reset != protocol.OK || res.Results[len(rooms)].Code != 0 {
		c.t.Fatalf("publish: %v", res)
	}
	return res.Results[len(rooms)].Seq
}

// filled raises the level of shard 1, and gives it rooms for several steps of a copy.
func filled(c *cluster) *cluster {
	c.commit(1, func() []byte {
		return commands(0, 0, &rpc.Command{Op: &rpc.Command_RaiseLevel{RaiseLevel: &rpc.RaiseLevel{Level: rpc.Level}}})
	})
	for _, prefix := range []string{"away", "stay"} {
		c.publish(1, string(bytes.Repeat([]byte("x"), 1500)), numbered(prefix, 0, 100)...)
	}
	return c
}

func splitBatch(s *Shard) []byte {
	cmd := &rpc.CutShard{Cut: splitOff}
	cmd.FirstIndex, cmd.Members = s.PlanChild()
	return commands(0, 0, &rpc.Command{Op: &rpc.Command_CutShard{CutShard: cmd}})
}

func (c *cluster) split() { c.commit(1, func() []byte { return splitBatch(c.leaderOf(1)) }) }

func (c *cluster) prepare(m *member, split *rpc.Cut) {
	c.t.Helper()
	eventually(c.t, "the early copy", func() bool {
		res, err := m.Shard(1).PrepareSplit(split)
		if err != nil || res.Blocked {
			c.t.Fatal(res, err)
		}
		return res.Waiting == ""
	})

	pending := &m.Shard(1).unstored
	pending.mu.Lock()
	defer pending.mu.Unlock()
	if pending.copy != nil && !pending.copy.complete {
		c.t.Fatal("the early copy is reported as ready, but is incomplete")
	}
}

// wantSplit checks that both shards go on from the messages of filled, and that all replicas have the same KVs.
func (c *cluster) wantSplit(messages uint64) {
	c.t.Helper()
	for shard, name := range map[uint32]string{1: "stay7", 2: "away7"} {
		if seq := c.publish(shard, "after", name); seq != messages+1 {
			c.t.Errorf("the next message of %s is number %d, want %d", name, seq, messages+1)
		}
		eventually(c.t, fmt.Sprint("equal replicas of shard ", shard), func() bool {
			sums := map[string]bool{}
			for _, m := range c.nodes {
				if m.Shard(shard) == nil {
					return false
				}
				m.Shard(shard).View(func(rooms machine.Machine, r machine.Reader) {
					hash := sha256.New()
					err := machine.All(r, func(k, v []byte) error { _, err := fmt.Fprintf(hash, "%x %x\n", k, v); return err })
					sums[fmt.Sprintf("%x %v", hash.Sum(nil), err)] = rooms.(*room.Shard).Len() == 100
				})
			}
			for _, complete := range sums {
				return complete && len(sums) == 1
			}
			return false
		})
	}
}

func TestSplitIsSameWithAndWithoutEarlyCopy(t *testing.T) {
	t.Parallel()
	c := filled(three(t, func(cfg *Config) { withRooms(cfg); cfg.Heartbeat = 500 * time.Millisecond }))
	retain := &rpc.Policies{Version: 1, Policies: []*rpc.Policy{{Pattern: "*", RetainMessages: 1, PublishRate: 1000, PublishBurst: 1000}}}
	c.commit(1, func() []byte { return commands(0, 0, &rpc.Command{Op: &rpc.Command_Policies{Policies: retain}}) })
	other := proto.CloneOf(splitOff)
	other.To, other.Rules[0].Pattern = 3, "stay*"
	c.prepare(c.nodes["a"], splitOff)
	c.prepare(c.nodes["b"], other)
	sent := uint64(1)
	for ready := false; !ready; sent++ { // writes before and after the place that the copy has reached
		res, err := c.nodes["b"].Shard(1).PrepareSplit(splitOff)
		ready = err != nil || res.Waiting == ""
		c.publish(1, fmt.Sprint(sent), "away7", "stay7")
		// The end of a mute deletes a key.
		for _, action := range []string{protocol.Mute, protocol.Unmute} {
			c.commit(1, func() []byte {
				return commands(0, 0, &rpc.Command{Op: &rpc.Command_Moderate{Moderate: &rpc.Moderate{Room: "away7", Actor: "op", Rank: uint32(rpc.Rank_OPERATOR), Action: action, User: "eve"}}})
			})
			for _, m := range c.nodes {
				if err := m.Shard(1).storeApplied(); err != nil {
					t.Fatal(err)
				}
			}
		}
	}
	before, sure := c.leaderOf(1).Time()
	c.split()
	c.wantSplit(sent)
	if after, sureAfter := c.leaderOf(2).Time(); after < before || sureAfter != sure {
		t.Errorf("the child's time is %d (sure: %t), after %d (%t)", after, sureAfter, before, sure)
	}
	if empty, err := c.nodes["b"].store.Empty(store.ShardRange(3)); !empty || err != nil {
		t.Errorf("the copy for another split is left: %v", err)
	}
}

func TestParentsLeaderElectsItselfInChild(t *testing.T) {
	t.Parallel()
	c := newCluster(t, func(cfg *Config) { withRooms(cfg); cfg.Heartbeat = time.Hour }) // no timeout starts an election
	var peers []Peer
	for _, id := range []string{"a", "b", "c"} {
		peers = append(peers, Peer{ID: id, Address: c.must(c.open(id, "", nil)).cfg.Address, Voter: true})
	}
	c.allowEmptyVotes()
	m := c.nodes["a"]
	c.stop("a")
	m = c.must(c.restart(m, func(cfg *Config) { cfg.Bootstrap = peers }))
	m.Shard(1).campaign(t.Context())
	filled(c).split()
	c.wantSplit(1)
}

func TestCrashAtAnyStepOfSplit(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	errKilled := errors.New("killed")
	for _, step := range []string{"chunk", "divided", "loaded", "switched"} {
		for _, role := range []string{"leader", "follower"} {
			t.Run(step+" "+role, func(t *testing.T) {
				t.Parallel()
				var victim atomic.Pointer[string]
				c := filled(three(t, func(cfg *Config) {
					withRooms(cfg)
					cfg.hooks.failAt = func(at string) error {
						if id := victim.Load(); id != nil && *id == cfg.Node && at == "split: "+step {
							return errKilled
						}
						return nil
					}
				}))
				m := c.leader(1)
				if role == "follower" {
					m = c.followers(1)[0]
				}
				eventually(t, "the rooms", func() bool { return m.Shard(1).AppliedIndex() == c.leaderOf(1).AppliedIndex() })
				if err := m.Shard(1).storeApplied(); err != nil {
					t.Fatal(err)
				}
				victim.Store(&m.cfg.Node)
				for killed := false; !killed; { // the leader may change
					_, err := commit(c.leaderOf(1), splitBatch(c.leaderOf(1)))
					killed = err == nil || m.fatalErr() != nil
				}
				if err := <-m.fatal; !errors.Is(err, errKilled) {
					t.Fatal(err)
				}
				if err := m.store.Flush(); err != nil { // the worst case: everything that was half done is on the disk
					t.Fatal(err)
				}
				c.stop(m.cfg.Node)
				victim.Store(nil)
				c.must(c.restart(m, nil))
				c.wantSplit(1)
			})
		}
	}
}

func TestReplicaPassesSplitBySnapshot(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	c := filled(three(t, func(cfg *Config) { withRooms(cfg); cfg.TrailingEntries = 1 }))
	late := c.followers(1)[0]
	c.prepare(late, splitOff)
	c.setPartitioned(late.cfg.Node, true)
	for i := range 2*logCache + 1 {
		if i == logCache { // later than the request that waits for the follower, and before the entries in the cache
			eventually(t, "the leader to miss the follower", func() bool { return !c.leaderOf(1).trans.Responds(late.cfg.Node) })
			c.split()
		}
		c.publish(1, fmt.Sprint(i), fmt.Sprint("stay", 10+i%50))
	}
	for _, m := range c.nodes {
		if m != late {
			eventually(t, "the entries", func() bool { return m.Shard(1).AppliedIndex() == c.leaderOf(1).AppliedIndex() })
			c.snapshot(m)
		}
	}
	c.setPartitioned(late.cfg.Node, false)
	eventually(t, "the snapshot", func() bool { return late.Shard(1).AppliedIndex() == c.leaderOf(1).AppliedIndex() })
	if empty, err := late.store.Empty(store.ShardRange(2)); !empty || err != nil || late.Shard(2) != nil {
		t.Fatalf("the early copy is left, or the child is open: %v", err)
	}
	if _, err := late.OpenShard(2); err != nil {
		t.Fatal(err)
	}
	c.wantSplit(1)
}

func TestSplitNeedsFreeSpace(t *testing.T) {
	t.Parallel()
	var free atomic.Uint64
	free.Store(1 << 30)
	c, m := one(t, func(cfg *Config) {
		withRooms(cfg)
		cfg.Disk.Measure = func() (uint64, uint64) { return free.Load(), 1 << 30 }
	})
	c.snapshot(filled(c).nodes["a"])
	free.Store(1<<30/10 + 1000)
	m.disk.check()
	if res, err := m.Shard(1).PrepareSplit(splitOff); err != nil || !res.Blocked || !bytes.Contains([]byte(res.Waiting), []byte("1 MiB more free space")) {
		t.Fatalf("got %v, %v", res, err)
	}
	c.publish(1, "meanwhile", "away7", "stay7")
	free.Store(1 << 30)
	m.disk.check()
	c.prepare(m, splitOff)
	c.split()
	c.wantSplit(2)
}

// filesWith returns the files of a data directory that have a text.
func filesWith(t *testing.T, dir, text string) (found []string) {
	t.Helper()
	err := filepath.WalkDir(dir, func(path string, _ fs.DirEntry, _ error) error {
		if content, _ := os.ReadFile(path); bytes.Contains(content, []byte(text)) {
			found = append(found, filepath.Base(path))
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return found
}

func TestWipeRemovesMovedDataFromAllFiles(t *testing.T) {
	t.Parallel()
	const secret = "Zq8#mK2$vX9!pL4&" // nothing in it repeats, so compression leaves it as it is
	c := filled(three(t, func(cfg *Config) { withRooms(cfg); cfg.LogBytes = 0 }))
	c.publish(1, secret, "away7")
	c.publish(1, "public", "stay7")
	for _, m := range c.nodes {
		c.prepare(m, splitOff)
	}
	c.split()
	c.wantSplit(2)
	backup := c.nodes["a"].Shard(2).Freeze(t.Context())
	for id, m := range c.nodes {
		if err := m.DeleteShard(2); err != nil || len(filesWith(t, m.cfg.Dir, secret)) < 2 {
			t.Fatalf("the text is not in the log and the store of %s: %v", id, err)
		}
	}
	soon, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
	defer cancel()
	if err := c.nodes["a"].Scrub(soon); backup.Close() != nil || err == nil {
		t.Error("Scrub has not waited for a reader")
	}
	c.stop("c")
	for n := range 2 {
		for id, m := range c.nodes {
			eventually(t, id+" to forget", func() bool { return m.Shard(1).Wipe(t.Context()) == nil && m.Scrub(t.Context()) == nil })
			if found := filesWith(t, m.cfg.Dir, secret); len(found) > 0 {
				t.Errorf("%s has the text in %v", id, found)
			}
		}
		if seq := c.publish(1, fmt.Sprint(n), "stay7"); seq != uint64(4+n) {
			t.Errorf("the next message is number %d", seq)
		}
		m := c.nodes["a"]
		c.stop("a")
		m = c.must(c.restart(m, nil))
		over, cancel := context.WithCancel(t.Context())
		cancel()
		if err := errors.Join(m.Shard(1).Wipe(over), m.Scrub(over)); err != nil {
			t.Errorf("after a restart there is work again: %v", err)
		}
	}
}
