package replica

import (
	"bytes"
	"io"
	"testing"

	"github.com/hashicorp/raft"
)

// delaySnapshot reads the leader's snapshot now, and returns the function that sends it later.
func delaySnapshot(t *testing.T, leader *member) func(id string, to *member) (bool, error) {
	s := leader.Shard(1)
	all, _ := s.snaps.List()
	meta, stream, err := s.snaps.Open(all[0].ID)
	if err != nil {
		t.Fatal(err)
	}
	defer stream.Close()
	data, err := io.ReadAll(stream)
	if err != nil {
		t.Fatal(err)
	}
	return func(id string, to *member) (bool, error) {
		var resp raft.InstallSnapshotResponse
		trans := shardTransport{Transport: s.trans, shard: s}
		err := trans.InstallSnapshot(raft.ServerID(id), raft.ServerAddress(to.cfg.Address), &raft.InstallSnapshotRequest{
			RPCHeader: s.header(), SnapshotVersion: meta.Version, Term: s.raft.CurrentTerm(), LastLogIndex: meta.Index, LastLogTerm: meta.Term,
			Size: meta.Size, Configuration: raft.EncodeConfiguration(meta.Configuration), ConfigurationIndex: meta.ConfigurationIndex,
		}, &resp, bytes.NewReader(data))
		return resp.Success, err
	}
}

// joinedBySnapshot returns a leader, and a learner whose log begins after a snapshot.
func joinedBySnapshot(t *testing.T) (c *cluster, leader, learner *member) {
	c, leader = one(t, nil)
	c.put(1, "before")
	c.snapshot(leader)
	learner = c.must(c.open("b", t.TempDir(), nil))
	c.addPeer(Peer{ID: "b", Address: learner.cfg.Address})
	c.equal(1)
	c.put(1, "after")
	c.equal(1)
	return c, leader, learner
}

func TestLateSnapshotErasesNoEntry(t *testing.T) {
	t.Parallel()
	c, leader, learner := joinedBySnapshot(t)
	beforeTheLog := delaySnapshot(t, leader)
	c.snapshot(leader)
	withinTheLog := delaySnapshot(t, leader)
	c.put(1, "confirmed")
	c.equal(1)
	confirmed := learner.Shard(1).AppliedIndex()
	for _, send := range []func(string, *member) (bool, error){withinTheLog, beforeTheLog} {
		if ok, err := send("b", learner); !ok || err != nil {
			t.Errorf("the leader would send it again: %v", err)
		}
		if err := learner.Shard(1).logs.GetLog(confirmed, &raft.Log{}); err != nil {
			t.Fatalf("the confirmed entry: %v", err)
		}
	}
	c.put(1, "later")
	c.equal(1)
}

// A leader repeats them if the response is lost. After a refusal it would go back to the snapshot, again and again.
func TestFirstEntriesAfterSnapshotCanBeRepeated(t *testing.T) {
	t.Parallel()
	c, leader, learner := joinedBySnapshot(t)
	s := leader.Shard(1)
	first, _ := learner.Shard(1).logs.FirstIndex()
	for _, x := range []struct {
		name       string
		laterTerms uint64
	}{{"the same history", 0}, {"another history", 1}} {
		var entry raft.Log
		if err := s.logs.GetLog(first, &entry); err != nil {
			t.Fatal(err)
		}
		var resp raft.AppendEntriesResponse
		err := s.trans.NetworkTransport.AppendEntries("b", raft.ServerAddress(learner.cfg.Address), &raft.AppendEntriesRequest{
			RPCHeader: s.header(), Term: entry.Term, PrevLogEntry: first - 1, PrevLogTerm: entry.Term + x.laterTerms, Entries: []*raft.Log{&entry},
		}, &resp)
		if err != nil || resp.Success != (x.laterTerms == 0) {
			t.Errorf("%s: success is %v: %v", x.name, resp.Success, err)
		}
	}
	c.put(1, "later")
	c.equal(1)
}

// Raft must still compare every entry that the log has, even if a snapshot covers it.
func TestOnlyTruncatedEntriesAreSkipped(t *testing.T) {
	t.Parallel()
	c, m := one(t, nil)
	c.put(1, "in the log and in the snapshot")
	c.snapshot(m)
	s := m.Shard(1)
	first, _ := s.logs.FirstIndex()

	for previous, wantPrevious := range map[uint64]uint64{first - 1: 0, first: first} {
		req := &raft.AppendEntriesRequest{PrevLogEntry: previous, PrevLogTerm: 1, Entries: []*raft.Log{{Index: previous + 1, Term: 1}}}

		s.skipTruncated(req)

		if req.PrevLogEntry != wantPrevious {
			t.Errorf("after %d: Raft compares entry %d, want %d", previous, req.PrevLogEntry, wantPrevious)
		}
		if len(req.Entries) != 1 {
			t.Errorf("after %d: an entry of the log was skipped", previous)
		}
	}
}
