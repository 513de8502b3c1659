package replica

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/barrage-im/barrage/protocol/ops/steady"
)

// streamLayer opens and accepts the connections of one shard's Raft transport. A connection begins with the shard's
// number and the length of the intended node's ID, both as uvarints, and the ID. The rest is Raft's protocol. Raft
// itself does not check which node answers. Without the ID, an address that now belongs to another node, or a node
// that has lost its data, could confirm entries and votes in the name of the old node.
type streamLayer struct {
	node     *Node
	shard    uint32
	raft     atomic.Pointer[raft.Raft] // nil until Raft has started
	accepted chan net.Conn
	done     chan struct{}

	mu      sync.Mutex // guards the fields below
	conns   map[*raftConn]struct{}
	in      int            // accepted connections in conns
	dialing map[string]int // current attempts to connect, by address
	closed  bool
}

var _ raft.StreamLayer = (*streamLayer)(nil)

func newStreamLayer(n *Node, shard uint32) *streamLayer {
	return &streamLayer{
		node: n, shard: shard, accepted: make(chan net.Conn), done: make(chan struct{}),
		conns: map[*raftConn]struct{}{}, dialing: map[string]int{},
	}
}

// raftConn is a connection that its layer keeps in conns, so that closing the layer closes it. Raft's transport does
// not keep the connections that it serves. For accepted connections, raftConn also bounds the size of a request.
type raftConn struct {
	net.Conn
	r        *bufio.Reader
	layer    *streamLayer
	in       bool         // whether the connection was accepted
	to       string       // the address that was dialled
	answered atomic.Int64 // steady.Nano of the last answer; only for dialled connections

	// Owned by the goroutine of Raft's transport that reads and writes.
	budget int64 // bytes that the current request may still have
	fresh  bool  // whether the next byte begins a request
}

var errRequestTooLarge = errors.New("the Raft request is too large")

// rpcInstallSnapshot is the first byte of the only request that may be long. The snapshot store checks the free disk
// space for it.
const rpcInstallSnapshot = 2

// maxStall is the longest pause within a request. It is as long as a peer waits for an answer.
const maxStall = rpcTimeout

func (c *raftConn) Read(p []byte) (int, error) {
	if !c.in {
		n, err := c.Conn.Read(p)
		if n > 0 {
			c.answered.Store(steady.Nano(time.Now()))
		}
		return n, err
	}
	if c.budget <= 0 {
		c.layer.node.metrics.conns.WithLabelValues("request_too_large").Inc()
		return 0, errRequestTooLarge
	}
	// Raft reads a snapshot on its main goroutine, so a peer that stops in the middle of one must not block the
	// shard.
	var until time.Time
	if !c.fresh {
		until = time.Now().Add(c.layer.node.cfg.hooks.requestStall())
	}
	if err := c.Conn.SetReadDeadline(until); err != nil {
		return 0, err
	}
	n, err := c.r.Read(p)
	if errors.Is(err, os.ErrDeadlineExceeded) {
		c.layer.node.metrics.conns.WithLabelValues("stalled").Inc()
	}
	if n > 0 {
		if c.fresh && p[0] == rpcInstallSnapshot {
			c.budget = 1<<63 - 1
		}
		c.fresh = false
		c.budget -= int64(n)
	}
	return n, err
}

func (c *raftConn) Write(p []byte) (int, error) {
	c.budget, c.fresh = c.layer.node.cfg.hooks.requestBound(), true
	return c.Conn.Write(p)
}

func (c *raftConn) Close() error {
	c.layer.forget(c)
	return c.Conn.Close()
}

func (l *streamLayer) forget(c *raftConn) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if _, ok := l.conns[c]; ok {
		delete(l.conns, c)
		if c.in {
			l.in--
		}
	}
}

func (l *streamLayer) remember(c *raftConn) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed {
		return ErrClosed
	}
	if c.in {
		if l.in >= maxConns {
			return errors.New("too many Raft connections")
		}
		l.in++
	}
	l.conns[c] = struct{}{}
	return nil
}

// Dial opens a connection to a peer's replica of this shard.
func (l *streamLayer) Dial(address raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	id, err := l.memberAt(address)
	if err != nil {
		return nil, err
	}
	l.mu.Lock()
	l.dialing[string(address)]++
	l.mu.Unlock()
	defer func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		if l.dialing[string(address)]--; l.dialing[string(address)] == 0 {
			delete(l.dialing, string(address))
		}
	}()
	ctx, cancel := context.WithTimeout(l.node.ctx, timeout)
	defer cancel()
	conn, err := l.node.cfg.Dial(ctx, string(address))
	if err != nil {
		return nil, err
	}
	c := &raftConn{Conn: conn, layer: l, to: string(address)}
	if err := l.remember(c); err != nil {
		return nil, errors.Join(err, conn.Close())
	}
	if err := conn.SetWriteDeadline(time.Now().Add(timeout)); err == nil {
		_, err = conn.Write(appendHeader(nil, uint64(l.shard), id))
		if err != nil {
			return nil, errors.Join(fmt.Errorf("open Raft connection to %s: %w", address, err), c.Close())
		}
	}
	return c, conn.SetWriteDeadline(time.Time{})
}

func appendHeader(dst []byte, shard uint64, node string) []byte {
	return append(binary.AppendUvarint(binary.AppendUvarint(dst, shard), uint64(len(node))), node...)
}

// memberAt returns the ID of the member with an address.
func (l *streamLayer) memberAt(address raft.ServerAddress) (string, error) {
	if r := l.raft.Load(); r != nil {
		for _, v := range r.GetConfiguration().Configuration().Servers { // this call does not wait
			if v.Address == address {
				return string(v.ID), nil
			}
		}
	}
	return "", fmt.Errorf("no member of shard %d is at %s", l.shard, address)
}

// answers reports whether the member at an address has answered within the last heartbeat, and this node is not
// trying to connect to it.
func (l *streamLayer) answers(address string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.dialing[address] > 0 {
		return false
	}
	since := steady.Nano(time.Now().Add(-l.node.cfg.Heartbeat))
	for c := range l.conns {
		if c.to == address && c.answered.Load() > since {
			return true
		}
	}
	return false
}

// Accept waits for a connection from Node.Handoff.
func (l *streamLayer) Accept() (net.Conn, error) {
	select {
	case c := <-l.accepted:
		return c, nil
	case <-l.done:
		return nil, net.ErrClosed
	}
}

// Close closes every connection of the shard.
func (l *streamLayer) Close() error {
	l.mu.Lock()
	if l.closed {
		l.mu.Unlock()
		return nil
	}
	l.closed = true
	close(l.done)
	conns := slices.Collect(maps.Keys(l.conns))
	l.mu.Unlock()
	for _, c := range conns {
		_ = c.Close() // the peer notices it even if Close fails
	}
	return nil
}

type address string

func (address) Network() string  { return "raft" }
func (a address) String() string { return string(a) }

func (l *streamLayer) Addr() net.Addr { return address(l.node.cfg.Address) }

// Handoff takes an accepted and authenticated Raft connection. It reads the header within headerTimeout, and passes
// the connection to its shard or closes it.
func (n *Node) Handoff(conn net.Conn) {
	started := n.run(func(context.Context) {
		if err := n.handoff(conn); err != nil {
			n.log.Debug("refused a Raft connection", "remote", conn.RemoteAddr().String(), "error", err)
			_ = conn.Close()
		}
	})
	if !started {
		_ = conn.Close()
	}
}

func (n *Node) handoff(conn net.Conn) error {
	if err := conn.SetReadDeadline(time.Now().Add(headerTimeout)); err != nil {
		return err
	}
	// Closing the node must not wait for a peer that sends nothing. This comes second, or the deadline above could
	// replace the one that interrupts the read.
	stop := context.AfterFunc(n.ctx, func() { _ = conn.SetReadDeadline(time.Unix(1, 0)) })
	defer stop()
	r := bufio.NewReaderSize(conn, 512)
	id, err := binary.ReadUvarint(r)
	if err != nil {
		n.metrics.conns.WithLabelValues("no_header").Inc()
		return fmt.Errorf("read shard: %w", err)
	}
	s := n.Shard(uint32(id))
	if id >= maxShard || s == nil {
		n.metrics.conns.WithLabelValues("unknown_shard").Inc()
		return fmt.Errorf("unknown shard %d", id)
	}
	size, err := binary.ReadUvarint(r)
	if err != nil || size > maxID {
		n.metrics.conns.WithLabelValues("no_header").Inc()
		return fmt.Errorf("read the intended node's id (%d bytes): %w", size, err)
	}
	wanted := make([]byte, size)
	if _, err := io.ReadFull(r, wanted); err != nil {
		n.metrics.conns.WithLabelValues("no_header").Inc()
		return fmt.Errorf("read the intended node's id: %w", err)
	}
	if string(wanted) != n.cfg.Node {
		n.metrics.conns.WithLabelValues("other_node").Inc()
		return fmt.Errorf("%s wants to connect to %q, but this node is %s", conn.RemoteAddr(), wanted, n.cfg.Node)
	}
	if !stop() || conn.SetReadDeadline(time.Time{}) != nil {
		return ErrClosed
	}
	c := &raftConn{Conn: conn, r: r, layer: s.layer, in: true, budget: n.cfg.hooks.requestBound(), fresh: true}
	if err := s.layer.remember(c); err != nil {
		n.metrics.conns.WithLabelValues("too_many").Inc()
		return err
	}
	select {
	case s.layer.accepted <- c:
		return nil
	case <-s.layer.done:
		s.layer.forget(c)
		return ErrClosed
	}
}
