package replica

import (
	"encoding/binary"
	"errors"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	dto "github.com/prometheus/client_model/go"

	"github.com/barrage-im/barrage/protocol/testkit/need"
)

// speak passes a connection with the bytes b to m, and waits until m closes it.
func speak(t *testing.T, m *member, b []byte) {
	t.Helper()
	us, them := net.Pipe()
	m.Handoff(them)
	if err := us.SetDeadline(time.Now().Add(10 * time.Second)); err != nil {
		t.Fatal(err)
	}
	_, _ = us.Write(b) // m may close the connection before it has read all bytes
	if _, err := io.Copy(io.Discard, us); err != nil && !errors.Is(err, io.ErrClosedPipe) {
		t.Fatalf("not closed: %v", err)
	}
	us.Close()
}

func shardHeader(id uint64, rest ...byte) []byte {
	return append(append(binary.AppendUvarint(nil, id), 1, 'a'), rest...)
}

func TestRaftPortClosesOnWhatIsNotRaft(t *testing.T) {
	t.Parallel()
	c, m := one(t, nil)
	c.put(1, "x")
	term, last := m.Shard(1).raft.CurrentTerm(), m.Shard(1).raft.LastIndex()
	for name, b := range map[string][]byte{
		"unknown shard":     shardHeader(77),
		"shard beyond all":  shardHeader(1<<40 + 1),
		"endless varint":    {0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff},
		"another node":      {1, 1, 'b'},
		"a long id":         binary.AppendUvarint(binary.AppendUvarint(nil, 1), 1<<40),
		"unknown request":   shardHeader(1, 99),
		"http":              shardHeader(1, []byte("GET / HTTP/1.1\r\n\r\n")...),
		"wrong types":       shardHeader(1, 0, 0x93, 1, 2, 3),
		"a map of nonsense": shardHeader(1, 1, 0x81, 0xa4, 'T', 'e', 'r', 'm', 0xa3, 'a', 'b', 'c'),
	} {
		t.Run(name, func(t *testing.T) { speak(t, m, b) })
	}
	if got := m.Shard(1).raft.CurrentTerm(); got != term {
		t.Fatalf("term %d, want %d", got, term)
	}
	if got := m.Shard(1).raft.LastIndex(); got != last {
		t.Fatalf("last index %d, want %d", got, last)
	}
	var counted dto.Metric
	if err := m.metrics.conns.WithLabelValues("unknown_shard").Write(&counted); err != nil || counted.Counter.GetValue() != 2 {
		t.Fatalf("%v connections counted for an unknown shard (%v)", counted.Counter.GetValue(), err)
	}
	c.put(1, "still here")
}

func TestRaftRequestIsBounded(t *testing.T) {
	t.Parallel()
	us, them := net.Pipe()
	defer us.Close()
	const bound = 4 << 20
	_, m := one(t, func(cfg *Config) { cfg.hooks.request = bound })
	m.Handoff(them)
	if err := us.SetDeadline(time.Now().Add(30 * time.Second)); err != nil {
		t.Fatal(err)
	}
	// AppendEntries whose first field is a byte string of 4 GiB.
	if _, err := us.Write(shardHeader(1, 0, 0x81, 0xa6, 'L', 'e', 'a', 'd', 'e', 'r', 0xc6, 0xff, 0xff, 0xff, 0xff)); err != nil {
		t.Fatal(err)
	}
	sent := 0
	chunk := make([]byte, 1<<16)
	for sent <= 2*bound {
		n, err := us.Write(chunk)
		sent += n
		if err != nil {
			break
		}
	}
	if sent > bound+1<<20 {
		t.Fatalf("%d bytes of one request were accepted", sent)
	}
}

// timeless is a connection whose read deadline never passes by itself. Only a deadline that is far in the past
// interrupts a read.
type timeless struct{ net.Conn }

func (c timeless) SetReadDeadline(at time.Time) error {
	if at.After(time.Now().Add(-time.Hour)) {
		time.Sleep(100 * time.Millisecond) // lets the closing of the node overtake this call
		at = time.Time{}
	}
	return c.Conn.SetReadDeadline(at)
}

func TestClosingDoesNotWaitForASilentPeer(t *testing.T) {
	t.Parallel()
	c, m := one(t, nil)
	us, them := net.Pipe()
	defer us.Close()
	m.Handoff(timeless{them})
	var stopped atomic.Bool
	go func() { c.stop("a"); stopped.Store(true) }()
	eventually(t, "the node to close", stopped.Load)
}

// Another node now has the address of a stopped one. Its responses must not count as responses of the stopped node.
// Otherwise an entry could be acknowledged that two of three nodes have never received.
func TestNodeRefusesConnectionsForOtherID(t *testing.T) {
	t.Parallel()
	c := three(t, nil)
	leader, others := c.roles(1)
	c.setPartitioned(others[0].cfg.Node, true)
	gone := others[1].cfg
	c.stop(gone.Node)
	ln, err := net.Listen("tcp", gone.Address)
	if err != nil {
		t.Fatal(err)
	}
	c.must(c.openAt("newcomer", t.TempDir(), ln, nil))
	got := make(chan error, 2)
	leader.Shard(1).Submit(tallyBatch("lost"), func(_ int, _ any, err error) { got <- err })
	if err := <-got; err == nil {
		t.Error("an entry counts as committed, although only one of three nodes has it")
	}
}

// Raft handles heartbeats in the transport's goroutines, which its shutdown does not wait for. It panics if it cannot
// store the term of one.
func TestNodeStopsWhileHeartbeatRaisesItsTerm(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	c, a := one(t, steadyLeader)
	const term = 1000
	blocked, release, stopped := make(chan struct{}), make(chan struct{}), make(chan struct{})
	b := c.must(c.open("b", "", func(cfg *Config) {
		cfg.hooks.term = func(n uint64) {
			if n == term {
				close(blocked)
				<-release
			}
		}
	}))
	c.addPeer(Peer{ID: "b", Address: b.cfg.Address})
	c.equal(1)
	beat := &raft.AppendEntriesRequest{
		RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte("a"), Addr: []byte(a.cfg.Address)}, Term: term,
	}
	var sending sync.WaitGroup
	defer sending.Wait()
	address := raft.ServerAddress(b.cfg.Address)
	sending.Go(func() {
		_ = a.Shard(1).trans.NetworkTransport.AppendEntries("b", address, beat, &raft.AppendEntriesResponse{})
	}) // b stops without a response
	<-blocked
	go func() { c.stop("b"); close(stopped) }()
	select {
	case <-stopped:
	case <-time.After(time.Second): // without the heartbeat, the node would have closed its log by now
	}
	close(release)
	<-stopped
	b = c.must(c.restart(b, nil))
	if got := b.Shard(1).raft.CurrentTerm(); got < term {
		t.Errorf("the node has term %d, want %d", got, term)
	}
}
