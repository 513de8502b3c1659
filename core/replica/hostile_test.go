package replica

import (
	"bytes"
	"io"
	"net"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/barrage-im/barrage/core/replica/store"
)

// impostor is a Raft transport of a process that can reach the Raft port but is not a member of the shard.
type impostor struct {
	t *testing.T
	m *member
}

func (i impostor) Dial(raft.ServerAddress, time.Duration) (net.Conn, error) {
	us, them := net.Pipe()
	i.m.Handoff(them)
	_, err := us.Write(shardHeader(1))
	return us, err
}
func (i impostor) Accept() (net.Conn, error) { return nil, net.ErrClosed }
func (i impostor) Close() error              { return nil }
func (i impostor) Addr() net.Addr            { return &net.UnixAddr{Name: "impostor"} }

// Valid requests with an old term, from a node that is not a member. The snapshot claims to have 1 TB and
// is then kept open. The shard must keep working.
func TestRequestsOfAnOldTermChangeNothing(t *testing.T) {
	t.Parallel()
	c, m := one(t, func(cfg *Config) { cfg.hooks.stall = 300 * time.Millisecond })
	c.put(1, "x")
	before := dump(m, 1)
	r := m.Shard(1).raft
	term, last := r.CurrentTerm(), r.LastIndex()
	trans := raft.NewNetworkTransport(impostor{t, m}, 1, 10*time.Second, io.Discard)
	defer trans.Close()
	sender := raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte("z"), Addr: []byte("z")}
	me, at := raft.ServerID("a"), raft.ServerAddress(m.cfg.Address)

	var appended raft.AppendEntriesResponse
	if err := trans.AppendEntries(me, at, &raft.AppendEntriesRequest{
		RPCHeader: sender, Term: term - 1, PrevLogEntry: last, PrevLogTerm: term, LeaderCommitIndex: last + 1,
		Entries: []*raft.Log{{Index: last + 1, Term: term - 1, Data: []byte("forged")}},
	}, &appended); err != nil || appended.Success {
		t.Errorf("append: %v, %v", appended, err)
	}
	var voted raft.RequestVoteResponse
	if err := trans.RequestVote(me, at, &raft.RequestVoteRequest{RPCHeader: sender, Term: term - 1, LastLogIndex: last + 9, LastLogTerm: term}, &voted); err != nil || voted.Granted {
		t.Errorf("vote: %v, %v", voted, err)
	}
	var installed raft.InstallSnapshotResponse
	err := trans.InstallSnapshot(me, at, &raft.InstallSnapshotRequest{
		RPCHeader: sender, SnapshotVersion: raft.SnapshotVersionMax, Term: term - 1, LastLogIndex: last + 9, LastLogTerm: term, Size: 1 << 40,
	}, &installed, strings.NewReader("not a terabyte"))
	if err == nil && installed.Success {
		t.Errorf("snapshot: %v", installed)
	}
	if r.CurrentTerm() != term || r.LastIndex() != last || !bytes.Equal(dump(m, 1), before) {
		t.Errorf("term %d, last index %d; want %d, %d", r.CurrentTerm(), r.LastIndex(), term, last)
	}
	c.put(1, "still here")
}

// A snapshot that is announced as large and then truncated must leave nothing behind. It is received next to the
// state, and never becomes the state.
func TestTruncatedSnapshotLeavesNothing(t *testing.T) {
	t.Parallel()
	c, m := one(t, nil)
	c.put(1, "x")
	before := dump(m, 1)
	s := m.Shard(1)
	sink, err := s.snaps.Create(raft.SnapshotVersionMax, 1000, 9, raft.Configuration{}, 1, nil)
	if err != nil {
		t.Fatal(err)
	}
	var buf bytes.Buffer
	if _, err := store.WriteStream(&buf, store.StreamHeader{Shard: 1}, m.store.Reader(store.Space{Shard: 1})); err != nil {
		t.Fatal(err)
	}
	stream := buf.Bytes()
	if _, err := sink.Write(stream[:len(stream)/2]); err != nil {
		t.Fatal(err)
	}
	if err := sink.Cancel(); err != nil {
		t.Fatal(err)
	}
	files, err := os.ReadDir(s.snaps.dir)
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range files {
		if strings.HasPrefix(f.Name(), receivedPrefix) {
			t.Errorf("%s was not removed", f.Name())
		}
	}
	if !bytes.Equal(dump(m, 1), before) {
		t.Error("the state has changed")
	}
	c.put(1, "still here")
}
