package replica

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/barrage-im/barrage/core/machine"
	"github.com/barrage-im/barrage/core/replica/internal/integrity"
	"github.com/barrage-im/barrage/core/replica/store"
	"github.com/barrage-im/barrage/protocol/testkit/await"
	"github.com/barrage-im/barrage/protocol/testkit/ports"
)

// tally is a machine that counts batches and calculates a checksum over them. Two tallies are equal only if they
// have applied the same batches in the same order.
type tally struct {
	count uint64
	sum   uint32
	wide  bool // whether it also stores every batch under its number
	time  int64
	due   int64
	calls atomic.Int64 // calls of Apply since the start
}

var errPoison = errors.New("poison")

type tallied struct {
	first uint64 // count before the entry
	n     int
}

func (t *tally) Load(r machine.Reader) error {
	v, ok, err := r.Get([]byte("tally"))
	if err != nil {
		return err
	}
	t.count, t.sum, t.time = 0, 0, 0
	if ok {
		t.count, t.sum = binary.BigEndian.Uint64(v), binary.BigEndian.Uint32(v[8:])
		t.time = int64(binary.BigEndian.Uint64(v[12:]))
	}
	return nil
}

func (t *tally) Apply(index uint64, payload []byte, b machine.Batch) (any, error) {
	t.calls.Add(1)
	if len(payload) < 8 {
		return nil, errPoison
	}
	out := tallied{first: t.count}
	for rest := payload[8:]; len(rest) >= 4; {
		n := binary.BigEndian.Uint32(rest)
		body := rest[4 : 4+n]
		rest = rest[4+n:]
		t.count++
		t.sum = crc32.Update(t.sum, integrity.Castagnoli, body)
		out.n++
		if t.wide {
			b.Set(binary.BigEndian.AppendUint64([]byte("s/"), t.count), body)
		}
	}
	t.time = max(t.time, tallyTime(payload))
	v := binary.BigEndian.AppendUint64(nil, t.count)
	v = binary.BigEndian.AppendUint32(v, t.sum)
	b.Set([]byte("tally"), binary.BigEndian.AppendUint64(v, uint64(t.time)))
	return out, nil
}

func (t *tally) Time() int64     { return t.time }
func (t *tally) batches() uint64 { return t.count }
func (t *tally) Due() int64      { return t.due }

func tallyTime(payload []byte) int64 {
	if len(payload) < 8 {
		return 0
	}
	return int64(binary.BigEndian.Uint64(payload))
}

func tallyFrame(dst []byte, timeMS int64, batches []byte) []byte {
	return append(binary.BigEndian.AppendUint64(dst, uint64(timeMS)), batches...)
}

func tallyBatch(body string) []byte {
	return append(binary.BigEndian.AppendUint32(nil, uint32(len(body))), body...)
}

// cluster is a set of nodes in this process that connect over loopback, unless they are partitioned.
type cluster struct {
	t           testing.TB
	dir         string
	mu          sync.Mutex
	nodes       map[string]*member
	partitioned map[string]bool          // nodes without any connection
	frozen      map[string]chan struct{} // connections ("from>to") whose writes wait until the channel is closed
	shards      []uint32
	tune        func(*Config)
}

// longHeartbeat is a heartbeat that is long enough that no leader is replaced, even on a busy machine.
const longHeartbeat = 2 * time.Second

// steadyLeader tunes a cluster for tests that cannot handle an unexpected election.
func steadyLeader(cfg *Config) { cfg.Heartbeat = longHeartbeat }

type member struct {
	*Node
	cfg     Config
	ln      net.Listener
	tune    func(*Config) // as passed to open
	tally   map[uint32]*tally
	fatal   chan error
	applied atomic.Pointer[func(shard uint32, index uint64, effects any)]
	conns   sync.Map // net.Conn, accepted
	done    chan struct{}
}

func newCluster(t testing.TB, tune func(*Config), shards ...uint32) *cluster {
	if testing.Short() {
		t.Skip("starts a cluster")
	}
	if len(shards) == 0 {
		shards = []uint32{1}
	}
	c := &cluster{t: t, dir: t.TempDir(), nodes: map[string]*member{}, partitioned: map[string]bool{}, frozen: map[string]chan struct{}{}, shards: shards, tune: tune}
	t.Cleanup(func() {
		for id := range c.nodes {
			c.stop(id)
		}
	})
	return c
}

func (c *cluster) isPartitioned(id string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.partitioned[id]
}

// setPartitioned isolates a node or connects it again. It closes the node's existing connections.
func (c *cluster) setPartitioned(id string, partitioned bool) {
	c.mu.Lock()
	c.partitioned[id] = partitioned
	c.mu.Unlock()
	for _, m := range c.nodes {
		m.conns.Range(func(conn, from any) bool {
			if partitioned && (m.cfg.Node == id || from == id) {
				conn.(net.Conn).Close()
			}
			return true
		})
	}
}

// freeze delays everything that one node sends to another one. Their connections stay open.
func (c *cluster) freeze(from, to string, on bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	pair := from + ">" + to
	if on {
		c.frozen[pair] = make(chan struct{})
	} else if ch := c.frozen[pair]; ch != nil {
		close(ch)
		delete(c.frozen, pair)
	}
}

type freezable struct {
	net.Conn
	c    *cluster
	pair string
}

func (f *freezable) Write(p []byte) (int, error) {
	f.c.mu.Lock()
	wait := f.c.frozen[f.pair]
	f.c.mu.Unlock()
	if wait != nil {
		<-wait
	}
	return f.Conn.Write(p)
}

// open starts a node in dir; "" creates a directory.
func (c *cluster) open(id, dir string, tune func(*Config)) (*member, error) {
	ln, err := net.Listen("tcp", ports.Reserve(c.t))
	if err != nil {
		c.t.Fatal(err)
	}
	if dir == "" {
		dir = filepath.Join(c.dir, id)
	}
	return c.openAt(id, dir, ln, tune)
}

func (c *cluster) openAt(id, dir string, ln net.Listener, tune func(*Config)) (*member, error) {
	m := &member{ln: ln, tune: tune, tally: map[uint32]*tally{}, fatal: make(chan error, 1), done: make(chan struct{})}
	m.cfg = Config{
		Node: id, Address: ln.Addr().String(), Dir: dir, Shards: c.shards,
		Machine: func(s uint32) machine.Machine {
			m.tally[s] = &tally{wide: true}
			return m.tally[s]
		},
		Codec: func(uint32) Codec {
			return Codec{Frame: tallyFrame, Time: tallyTime, Term: func(node string) []byte { return tallyBatch("term " + node) }}
		},
		Applied: func(shard uint32, index uint64, effects any) {
			if f := m.applied.Load(); f != nil {
				(*f)(shard, index, effects)
			}
		},
		Dial: func(ctx context.Context, addr string) (net.Conn, error) {
			if c.isPartitioned(id) || c.isPartitioned(c.idAt(addr)) {
				return nil, errors.New("partitioned")
			}
			var d net.Dialer
			conn, err := d.DialContext(ctx, "tcp", addr)
			if err != nil {
				return nil, err
			}
			// Send this node's ID, as a certificate would do.
			if _, err = conn.Write(append([]byte{byte(len(id))}, id...)); err != nil {
				return nil, err
			}
			return &freezable{Conn: conn, c: c, pair: id + ">" + c.idAt(addr)}, nil
		},
		Heartbeat: 300 * time.Millisecond, SegmentBytes: 1 << 20, CacheBytes: 1 << 20, LogBytes: 1,
		SnapshotInterval: time.Hour,
		WriteTimeout:     time.Hour, // a stall of the machine must not count as a hanging disk
		Fatal:            func(err error) { m.fatal <- err },
	}
	if c.tune != nil {
		c.tune(&m.cfg)
	}
	if tune != nil {
		tune(&m.cfg)
	}
	n, err := Open(m.cfg, slog.New(slog.NewTextHandler(logWriter{c.t}, &slog.HandlerOptions{Level: slog.LevelDebug})), prometheus.NewRegistry())
	if err != nil {
		ln.Close()
		return nil, err
	}
	m.Node = n
	c.mu.Lock()
	c.nodes[id] = m
	c.mu.Unlock()
	go func() {
		defer close(m.done)
		for {
			conn, err := ln.Accept()
			if err != nil {
				return
			}
			var name [256]byte
			if _, err := conn.Read(name[:1]); err != nil {
				conn.Close()
				continue
			}
			if _, err := io.ReadFull(conn, name[1:1+name[0]]); err != nil {
				conn.Close()
				continue
			}
			from := string(name[1 : 1+name[0]])
			if c.isPartitioned(id) || c.isPartitioned(from) {
				conn.Close()
				continue
			}
			m.conns.Store(conn, from)
			n.Handoff(conn)
		}
	}()
	return m, nil
}

type logWriter struct{ testing.TB }

func (w logWriter) Write(p []byte) (int, error) {
	if testing.Verbose() && os.Getenv("REPLICA_LOG") != "" {
		os.Stderr.Write(p)
	}
	return len(p), nil
}

func (c *cluster) idAt(addr string) string {
	c.mu.Lock()
	defer c.mu.Unlock()
	for id, m := range c.nodes {
		if m.cfg.Address == addr {
			return id
		}
	}
	return ""
}

func (c *cluster) must(m *member, err error) *member {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
	return m
}

// stop closes a node and removes it from the cluster.
func (c *cluster) stop(id string) {
	c.mu.Lock()
	m := c.nodes[id]
	delete(c.nodes, id)
	c.mu.Unlock()
	if m == nil {
		return
	}
	m.ln.Close()
	<-m.done
	if err := m.Close(); err != nil {
		c.t.Logf("close %s: %v", id, err)
	}
	m.conns.Range(func(conn, _ any) bool { conn.(net.Conn).Close(); return true })
}

// restart opens a stopped node again, with the same directory and address.
func (c *cluster) restart(m *member, tune func(*Config)) (*member, error) {
	ln, err := net.Listen("tcp", m.cfg.Address)
	if err != nil {
		c.t.Fatal(err)
	}
	return c.openAt(m.cfg.Node, m.cfg.Dir, ln, tune)
}

// bootstrap makes peers the first members, starting with a node without members.
func (c *cluster) bootstrap(m *member, peers []Peer) *member {
	c.t.Helper()
	c.allowEmptyVotes()
	c.stop(m.cfg.Node)
	tune := m.tune
	m = c.must(c.restart(m, func(cfg *Config) {
		if tune != nil {
			tune(cfg)
		}
		cfg.Bootstrap = peers
	}))
	c.leader(c.shards[0])
	return m
}

// allowEmptyVotes lets a test begin with several voters. A real cluster begins with one.
func (c *cluster) allowEmptyVotes() {
	for _, m := range c.nodes {
		for _, s := range m.Shards() {
			s.endAbstention()
		}
	}
}

// three starts three voters and waits for a leader.
func three(t testing.TB, tune func(*Config), shards ...uint32) *cluster {
	c := newCluster(t, tune, shards...)
	var peers []Peer
	for _, id := range []string{"a", "b", "c"} {
		m := c.must(c.open(id, "", nil))
		peers = append(peers, Peer{ID: id, Address: m.cfg.Address, Voter: true})
	}
	c.bootstrap(c.nodes["a"], peers)
	return c
}

func one(t testing.TB, tune func(*Config)) (*cluster, *member) {
	c := newCluster(t, tune)
	m := c.must(c.open("a", "", nil))
	return c, c.bootstrap(m, []Peer{{ID: "a", Address: m.cfg.Address, Voter: true}})
}

var eventually = await.True

// leader waits for a node that leads the shard and knows it. On a busy machine that can change at any time, so changes
// should go through onLeader.
func (c *cluster) leader(shard uint32) *member {
	c.t.Helper()
	var found *member
	eventually(c.t, fmt.Sprint("a leader of shard ", shard), func() bool {
		for id, m := range c.nodes {
			s := m.Shard(shard)
			if s == nil || c.isPartitioned(id) || m.fatalErr() != nil {
				continue
			}
			if s.Verify(c.t.Context()) == nil {
				found = m
				return true
			}
		}
		return false
	})
	return found
}

// roles returns the leader and all other nodes, as of one moment.
func (c *cluster) roles(shard uint32) (leader *member, followers []*member) {
	c.t.Helper()
	leader = c.leader(shard)
	for _, m := range c.nodes {
		if m != leader {
			followers = append(followers, m)
		}
	}
	return leader, followers
}

func (c *cluster) followers(shard uint32) []*member {
	c.t.Helper()
	_, followers := c.roles(shard)
	return followers
}

// onLeader makes a change on the current leader. It repeats the change if the leadership has moved, or if a member has
// yet to catch up. Every other error fails the test. After raft.ErrLeadershipLost the change may have been made, so it
// must be safe to repeat.
func (c *cluster) onLeader(shard uint32, what string, change func(leader *member) error) {
	c.t.Helper()
	await.Success(c.t, what, func() error {
		err := change(c.leader(shard))

		moved := errors.Is(err, ErrNotLeader) || errors.Is(err, raft.ErrLeadershipLost)
		if err != nil && !moved && !errors.Is(err, ErrNotCaughtUp) {
			c.t.Fatalf("%s: %v", what, err)
		}
		return err
	})
}

type response struct {
	i       int
	effects any
	err     error
}

// submit proposes one batch on m and waits for the outcome.
func submit(m *member, shard uint32, body string) response {
	got := make(chan response, 2)
	m.Shard(shard).Submit(tallyBatch(body), func(i int, effects any, err error) { got <- response{i, effects, err} })
	return <-got
}

// put commits a batch exactly once, even if the leader changes meanwhile.
func (c *cluster) put(shard uint32, body string) {
	c.t.Helper()
	c.onLeader(shard, fmt.Sprintf("commit %.40q", body), func(leader *member) error {
		countBefore := count(leader, shard)
		err := submit(leader, shard, body).err

		// The next leader has either applied the entry or dropped it for good.
		if errors.Is(err, raft.ErrLeadershipLost) && c.appliedAfter(shard, countBefore, body) {
			return nil
		}
		return err
	})
}

// appliedAfter reports whether body is among the batches that follow the first skip ones.
func (c *cluster) appliedAfter(shard uint32, skip uint64, body string) (found bool) {
	c.t.Helper()
	c.onLeader(shard, "apply all earlier entries", func(leader *member) error {
		if err := leader.Shard(shard).Barrier(c.t.Context()); err != nil {
			return err
		}

		state, closer := leader.Shard(shard).Reader()
		defer closer.Close()
		return state.Scan(binary.BigEndian.AppendUint64([]byte("s/"), skip+1), []byte("s0"), false, func(_, batch []byte) bool {
			found = string(batch) == body
			return !found
		})
	})
	return found
}

// snapshot truncates the log of shard 1 on m.
func (c *cluster) snapshot(m *member) {
	c.t.Helper()
	if err := m.Shard(1).Snapshot(c.t.Context()); err != nil {
		c.t.Fatal(err)
	}
}

// addPeer adds a member to shard 1, or changes it.
func (c *cluster) addPeer(p Peer) {
	c.t.Helper()
	c.onLeader(1, "add "+p.ID, func(leader *member) error { return leader.Shard(1).AddPeer(c.t.Context(), p) })
}

// removePeer removes a member from shard 1.
func (c *cluster) removePeer(id string) {
	c.t.Helper()
	c.onLeader(1, "remove "+id, func(leader *member) error { return leader.Shard(1).RemovePeer(c.t.Context(), id) })
}

// equal waits until all nodes have the same machine and the same store.
func (c *cluster) equal(shard uint32) {
	c.t.Helper()
	eventually(c.t, "equal replicas", func() bool {
		var first []byte
		for _, m := range c.nodes {
			d := dump(m, shard)
			if first == nil {
				first = d
			}
			if !bytes.Equal(first, d) {
				return false
			}
		}
		return true
	})
}

func dump(m *member, shard uint32) []byte {
	var out []byte
	m.Shard(shard).View(func(mm machine.Machine, r machine.Reader) {
		t := mm.(*tally)
		out = fmt.Appendf(nil, "%d %x\n", t.count, t.sum)
		if err := r.Scan(nil, nil, false, func(k, v []byte) bool {
			out = fmt.Appendf(out, "%q %q\n", k, v)
			return true
		}); err != nil {
			out = append(out, err.Error()...)
		}
	})
	return out
}

func count(m *member, shard uint32) (n uint64) {
	m.Shard(shard).View(func(mm machine.Machine, _ machine.Reader) { n = mm.(interface{ batches() uint64 }).batches() })
	return n
}

func removeAll(t testing.TB, path string) {
	t.Helper()
	if err := os.RemoveAll(path); err != nil {
		t.Fatal(err)
	}
}

// setKey writes directly to generation 0 of a shard in a node's store.
func setKey(m *member, shard uint32, key, value []byte) error {
	b := m.store.NewBatch()
	b.Writer(store.Space{Shard: shard}).Set(key, value)
	return b.Commit()
}

// The leader is partitioned while the followers store its entry. They commit it, but the leader cannot know that.
func TestPutCommitsOnceAcrossAnElection(t *testing.T) {
	t.Parallel()
	var onWrite atomic.Pointer[func(node string)]
	c := three(t, func(cfg *Config) {
		cfg.hooks.store = func() error {
			if hook := onWrite.Load(); hook != nil {
				(*hook)(cfg.Node)
			}
			return nil
		}
	})
	c.equal(1)
	leader := c.leader(1).cfg.Node
	partitioned := sync.OnceFunc(func() { c.setPartitioned(leader, true) })
	onWrite.Store(new(func(node string) {
		if node != leader {
			partitioned()
		}
	}))

	c.put(1, "only once")

	if got := bytes.Count(dump(c.leader(1), 1), []byte("only once")); got != 1 {
		t.Errorf("the batch was applied %d times, want 1", got)
	}
}
