package main

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"         //nolint:depguard // measured alone
	wal "github.com/hashicorp/raft-wal" //nolint:depguard // measured alone

	"github.com/barrage-im/barrage/fleet/bench/lean"
	"github.com/barrage-im/barrage/fleet/bench/ledger"
)

// noState is a state machine that ignores its entries.
type noState struct{}

func (noState) Apply(*raft.Log) any                 { return nil }
func (noState) Snapshot() (raft.FSMSnapshot, error) { return nil, raft.ErrNothingNewToSnapshot }
func (noState) Restore(io.ReadCloser) error         { return errors.ErrUnsupported }

// serveRaft runs hashicorp/raft and raft-wal as their authors configure them, without TLS
// and without state. The node with a Port starts the cluster, leads it, and has one client.
func serveRaft(ctx context.Context, c serverConfig, ready func()) error {
	if err := os.Mkdir(c.Dir, 0o700); err != nil {
		return err
	}

	quiet := hclog.NewNullLogger()
	log, err := wal.Open(c.Dir, wal.WithLogger(quiet))
	if err != nil {
		return err
	}
	cache, err := raft.NewLogCache(512, log)
	if err != nil {
		return err
	}

	network, err := raft.NewTCPTransportWithLogger(loopback(c.Route), nil, 3, 10*time.Second, quiet)
	if err != nil {
		return err
	}
	config := raft.DefaultConfig()
	config.LocalID = raft.ServerID(loopback(c.Route))
	config.Logger = quiet
	node, err := raft.NewRaft(config, noState{}, cache, log, raft.NewDiscardSnapshotStore(), network)
	if err != nil {
		return err
	}

	if c.Port == 0 {
		ready()
		<-ctx.Done()
		return nil
	}

	var voters raft.Configuration
	for _, port := range c.Routes {
		voters.Servers = append(voters.Servers, raft.Server{ID: raft.ServerID(loopback(port)), Address: raft.ServerAddress(loopback(port))})
	}
	if err := node.BootstrapCluster(voters).Error(); err != nil {
		return err
	}
	for node.State() != raft.Leader {
		if err := ledger.Wait(ctx, 10*time.Millisecond); err != nil {
			return err
		}
	}

	listener, err := new(net.ListenConfig).Listen(ctx, "tcp", loopback(c.Port))
	if err != nil {
		return err
	}
	ready()
	client, err := listener.Accept()
	if err != nil {
		return err
	}
	return commit(node, client)
}

// commit puts all bytes that have arrived into one entry, and responds with their number.
// One entry at a time makes the fewest entries, and so costs the least.
func commit(node *raft.Raft, client net.Conn) error {
	buffer := make([]byte, 1<<20)
	for {
		n, err := client.Read(buffer)
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		if err := node.Apply(append([]byte(nil), buffer[:n]...), 0).Error(); err != nil {
			return err
		}
		if err := binary.Write(client, binary.BigEndian, uint32(n)); err != nil {
			return err
		}
	}
}

// measureRaft measures how much it costs to commit messages on three nodes.
func measureRaft(ctx context.Context, o options) (Result, error) {
	result := Result{
		Peer: "hashicorp/raft", Version: moduleVersion("github.com/hashicorp/raft"), Note: "raft-wal; no TLS, no state",
	}

	dir, err := os.MkdirTemp(o.dir, "barrage-peers-")
	if err != nil {
		return result, err
	}
	defer os.RemoveAll(dir)

	// Three ports are for Raft, and the fourth is for the leader's client.
	ports, err := freePorts(ctx, 4)
	if err != nil {
		return result, err
	}

	var servers []*process
	for i, port := range []int{0, 0, ports[3]} { // the leader starts last, because it needs the others' votes
		name := fmt.Sprintf("n%d", i+1)
		s, err := startServer(ctx, "raft", serverConfig{Name: name, Dir: filepath.Join(dir, name), Port: port, Route: ports[i], Routes: ports[:3]})
		if err != nil {
			return result, err
		}
		defer s.stop()
		servers = append(servers, s)
	}

	run, err := newRun(o, servers, lean.Dialer{})
	if err != nil {
		return result, err
	}
	defer run.Close()

	conn, err := new(net.Dialer).DialContext(ctx, "tcp", loopback(ports[3]))
	if err != nil {
		return result, err
	}
	p := &raftPublisher{conn: conn, ledger: run.Ledger, id: run.Ledger.Publisher(0), size: o.size, acks: make(chan int, o.outstanding)}
	var reader sync.WaitGroup
	reader.Go(p.readResponses)
	defer reader.Wait()
	defer conn.Close()

	err = run.Load(ctx, func(ctx context.Context) { p.load(ctx, o) })
	result.Report = o.report(run)
	result.Outstanding = o.outstanding
	return result, err
}

// A raftPublisher sends messages of one size. If the connection breaks, the ledger finds
// them unanswered.
type raftPublisher struct {
	conn     net.Conn
	ledger   *ledger.Ledger
	id, size int
	acks     chan int // how many messages a response was for

	mu  sync.Mutex // guards due
	due []int64    // the scheduled send times of the unanswered messages, oldest first
}

func (p *raftPublisher) load(ctx context.Context, o options) {
	if o.outstanding == 0 {
		if o.rate > 0 {
			ledger.Pace(ctx, o.rate, func(_ int, due int64) { p.send(1, due) })
		}
		return
	}
	// Fill the window, and then send one new message for each that is acknowledged.
	for n := o.outstanding; ; {
		p.send(n, ledger.Now())
		select {
		case n = <-p.acks:
		case <-ctx.Done():
			return
		}
	}
}

func (p *raftPublisher) send(messages int, due int64) {
	var out []byte
	p.mu.Lock()
	for range messages {
		out = ledger.AppendMessage(out, p.id, p.ledger.Sent(p.id), due, p.size)
		p.due = append(p.due, due)
	}
	p.mu.Unlock()
	_, _ = p.conn.Write(out)
}

// readResponses records acknowledgements. A response is a number of committed bytes, which may end
// in the middle of a message. The remainder is carried over to the next response.
func (p *raftPublisher) readResponses() {
	var uncountedBytes, acked, committedBytes uint32
	for binary.Read(p.conn, binary.BigEndian, &committedBytes) == nil {
		uncountedBytes += committedBytes
		messages := int(uncountedBytes) / p.size
		uncountedBytes %= uint32(p.size)

		p.mu.Lock()
		for _, due := range p.due[:messages] {
			acked++
			p.ledger.Acked(p.id, acked, due, ledger.Now())
		}
		p.due = p.due[messages:]
		p.mu.Unlock()

		select {
		case p.acks <- messages:
		default: // at a steady rate, nobody waits for responses
		}
	}
}
