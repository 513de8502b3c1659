package replica

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"sync"
	"testing"

	"github.com/barrage-im/barrage/protocol/testkit/need"
)

func TestBatchesAreCommittedInOrderOnEveryNode(t *testing.T) {
	t.Parallel()
	c := three(t, nil, 0, 1)
	for i := range 100 {
		c.put(1, fmt.Sprint("n", i))
		if i%10 == 0 {
			c.put(0, fmt.Sprint("control", i))
		}
	}
	c.equal(0)
	c.equal(1)
	if n := count(c.leader(1), 1); n < 101 { // including the first batch of the term
		t.Fatalf("%d batches, want 101 or more", n)
	}
}

func TestDoneIsCalledInTheOrderOfSubmit(t *testing.T) {
	t.Parallel()
	_, m := one(t, nil)
	const n = 5000
	var mu sync.Mutex
	var order []int
	var at []uint64
	all := make(chan struct{})
	for k := range n {
		m.Shard(1).Submit(tallyBatch(fmt.Sprint(k)), func(i int, effects any, err error) {
			if err != nil {
				t.Error(err)
			}
			mu.Lock()
			defer mu.Unlock()
			order = append(order, k)
			if e, ok := effects.(tallied); ok {
				at = append(at, e.first+uint64(i))
			}
			if len(order) == n {
				close(all)
			}
		})
	}
	<-all
	for k := range n {
		if order[k] != k || at[k] != at[0]+uint64(k) {
			t.Fatalf("answer %d is for batch %d at position %d", k, order[k], at[k])
		}
	}
	if calls := m.tally[1].calls.Load(); calls > n/2 {
		t.Errorf("%d batches needed %d entries, so they were not packed", n, calls)
	}
}

func TestFollowerRefusesAtOnce(t *testing.T) {
	t.Parallel()
	c := three(t, steadyLeader)
	f := c.followers(1)[0]
	if got := submit(f, 1, "x"); !errors.Is(got.err, ErrNotLeader) {
		t.Fatalf("got %v, want ErrNotLeader", got.err)
	}
	if err := f.Shard(1).Verify(t.Context()); !errors.Is(err, ErrNotLeader) {
		t.Fatalf("verify on a follower: %v", err)
	}
	eventually(t, "the follower to know its leader", func() bool {
		id, addr, ok := f.Shard(1).Leader()
		return ok && id == c.leader(1).cfg.Node && addr == c.leader(1).cfg.Address
	})
}

func TestLeaderLossCompletesEachCommandOnce(t *testing.T) {
	t.Parallel()
	c := three(t, nil)
	c.put(1, "before")
	old := c.leader(1)
	c.setPartitioned(old.cfg.Node, true)
	responses := make(chan response, 200)
	for i := range 100 {
		old.Shard(1).Submit(tallyBatch(fmt.Sprint("lost", i)), func(i int, e any, err error) { responses <- response{i, e, err} })
	}
	for range 100 {
		a := <-responses
		if !errors.Is(a.err, ErrUnknown) && !errors.Is(a.err, ErrNotLeader) {
			t.Fatalf("without a majority: %v", a.err)
		}
	}
	for i := range 20 {
		c.put(1, fmt.Sprint("after", i))
	}
	c.setPartitioned(old.cfg.Node, false)
	c.put(1, "healed")
	c.equal(1)
	select {
	case a := <-responses:
		t.Fatalf("answered twice: %v", a)
	default:
	}
}

func TestRestartReplaysOnlyWhatIsMissing(t *testing.T) {
	t.Parallel()
	c, m := one(t, nil)
	for i := range 200 {
		c.put(1, fmt.Sprint(i))
	}
	want := dump(m, 1)
	c.stop("a")
	m = c.must(c.restart(m, nil))
	if got := dump(m, 1); string(got) != string(want) {
		t.Fatalf("after restart, before any election:\n%s\nwant\n%s", got, want)
	}
	c.put(1, "more")
	// Only the new term's first batch and the one that was just put may be applied.
	if n := m.tally[1].calls.Load(); n > 3 {
		t.Fatalf("%d entries were applied again", n-2)
	}
}

func TestRestartAppliesEntriesThatTheStoreLost(t *testing.T) {
	t.Parallel()
	c, m := one(t, nil)
	c.stop("a")
	state, atFirst := m.cfg.Dir+"/state", t.TempDir()
	if err := os.CopyFS(atFirst, os.DirFS(state)); err != nil {
		t.Fatal(err)
	}
	m = c.must(c.restart(m, nil))
	for i := range 50 {
		c.put(1, fmt.Sprint(i))
	}
	want := count(m, 1)
	c.stop("a")
	// The store was not synced before the power failed, so it has its first state again.
	removeAll(t, state)
	if err := os.CopyFS(state, os.DirFS(atFirst)); err != nil {
		t.Fatal(err)
	}
	m = c.must(c.restart(m, nil))
	c.put(1, "more")
	if n := count(m, 1); n < want+1 {
		t.Fatalf("%d batches after replay, want %d or more", n, want+1)
	}
}

func TestNewNodeCatchesUpBySnapshotAfterTruncation(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	c := three(t, func(cfg *Config) { cfg.TrailingEntries, cfg.Heartbeat = 10, longHeartbeat })
	for i := range 300 {
		c.put(1, fmt.Sprint(i))
	}
	leader := c.leader(1)
	c.snapshot(leader)
	if first, err := leader.Shard(1).logs.FirstIndex(); err != nil || first < 100 {
		t.Fatalf("log begins at %d (%v): not truncated", first, err)
	}
	restored := make(chan uint32, 10)
	d := c.must(c.open("d", "", func(cfg *Config) { cfg.Restored = func(shard uint32) { restored <- shard } }))
	c.addPeer(Peer{ID: "d", Address: d.cfg.Address})
	c.put(1, "after")
	c.equal(1)
	if shard := <-restored; shard != 1 {
		t.Fatalf("Restored was called for shard %d", shard)
	}
	if n := d.tally[1].calls.Load(); n > 50 {
		t.Fatalf("%d entries were applied, so the state came from the log and not from a snapshot", n)
	}
	eventually(t, "the node to report that it is a learner", func() bool { return d.Shard(1).Status().State == "learner" })

	// The node must keep the state from the snapshot after a restart.
	c.stop("d")
	d = c.must(c.restart(d, nil))
	c.put(1, "again")
	c.equal(1)
}

func TestMembership(t *testing.T) {
	t.Parallel()
	c := three(t, steadyLeader)
	d := c.must(c.open("d", "", nil))
	leader := c.leader(1)
	ctx := t.Context()
	c.addPeer(Peer{ID: "d", Address: d.cfg.Address, Voter: true})
	c.put(1, "with d")
	c.equal(1)
	if err := leader.Shard(1).Transfer(ctx, "d"); err != nil {
		t.Fatal(err)
	}
	eventually(t, "d to lead", func() bool { return d.Shard(1).Verify(ctx) == nil })
	c.put(1, "by d")
	c.addPeer(Peer{ID: leader.cfg.Node, Address: leader.cfg.Address})
	st := d.Shard(1).Status()
	if len(st.Voters) != 3 {
		t.Fatalf("after demotion: got the voters %v, want 3", st.Voters)
	}
	if want := []string{leader.cfg.Node}; !slices.Equal(st.Nonvoters, want) {
		t.Fatalf("after demotion: got the learners %v, want %v", st.Nonvoters, want)
	}
	if err := d.Shard(1).RemovePeer(ctx, leader.cfg.Node); err != nil {
		t.Fatal(err)
	}
	if n := len(d.Shard(1).Peers()); n != 3 {
		t.Fatalf("%d members after removal", n)
	}
	if err := leader.Shard(1).AddPeer(ctx, Peer{ID: "x", Address: "127.0.0.1:1"}); !errors.Is(err, ErrNotLeader) {
		t.Fatalf("a follower could add a member: %v", err)
	}
}

// Between regions, a commit takes long. The next publishes must not wait for it, because that would double their
// latency.
func TestEntriesAreProposedWhileOthersAreInFlight(t *testing.T) {
	t.Parallel()
	disks := &slowDisks{others: true, release: make(chan struct{})} // heartbeats go on, so the leader stays
	defer disks.free()
	c := three(t, disks.tune)
	leader := c.leader(1)
	disks.node.Store(&leader.cfg.Node)

	s := leader.Shard(1)
	before, applied := s.raft.LastIndex(), count(leader, 1)
	for i := range 3 {
		s.Submit(tallyBatch(fmt.Sprint(i)), func(int, any, error) {})
		eventually(t, fmt.Sprint("entry ", i, " in the log"), func() bool { return s.raft.LastIndex() > before+uint64(i) })
	}
	if got := count(leader, 1) - applied; got > 0 {
		t.Fatalf("%d batches were applied without a majority", got)
	}
}

// After a restart, a node's state may be older than its earlier responses. It catches up when it has applied its log,
// which is possible only after it has contact with a leader.
func TestRestartedNodeCatchesUp(t *testing.T) {
	t.Parallel()
	c := three(t, nil)
	for i := range 20 {
		c.put(1, fmt.Sprint(i))
	}
	c.equal(1)
	f := c.followers(1)[0]
	if !f.Shard(1).CaughtUp() {
		t.Error("a node that has applied everything has not caught up")
	}
	c.stop(f.cfg.Node)
	c.setPartitioned(f.cfg.Node, true)
	f = c.must(c.restart(f, nil))
	if f.Shard(1).CaughtUp() {
		t.Error("an isolated node has caught up after its restart")
	}
	c.setPartitioned(f.cfg.Node, false)
	eventually(t, "the node to catch up", f.Shard(1).CaughtUp)
}
