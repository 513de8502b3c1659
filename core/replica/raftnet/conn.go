package raftnet

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"net"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/barrage-im/barrage/protocol/ops/steady"
)

// streamLayer opens and accepts the connections of one shard's Raft transport. A connection begins with the shard's
// number and the length of the intended node's ID, both as uvarints, and the ID. The rest is Raft's protocol. Raft
// itself does not check which node responds. Without the ID, an address that now belongs to another node, or a node
// that has lost its data, could confirm entries and votes in the name of the old node.
type streamLayer struct {
	network  *Network
	shard    uint32
	members  atomic.Pointer[func() []raft.Server] // nil until Raft has started
	accepted chan net.Conn
	done     chan struct{}

	mu           sync.Mutex // guards the fields below
	conns        map[*raftConn]struct{}
	inboundCount int            // accepted connections in conns
	dialing      map[string]int // current attempts to connect, by ID
	closed       bool
}

var _ raft.StreamLayer = (*streamLayer)(nil)

func newStreamLayer(n *Network, shard uint32) *streamLayer {
	return &streamLayer{
		network:  n,
		shard:    shard,
		accepted: make(chan net.Conn),
		done:     make(chan struct{}),
		conns:    map[*raftConn]struct{}{},
		dialing:  map[string]int{},
	}
}

// raftConn is a connection that its layer keeps in conns, so that closing the layer closes it. Raft's transport does
// not keep the connections that it serves. For accepted connections, raftConn also bounds the size of a request.
type raftConn struct {
	net.Conn
	r            *bufio.Reader
	layer        *streamLayer
	inbound      bool               // whether the connection was accepted
	to           string             // the ID of the member that was dialled
	key          raft.ServerAddress // under which Raft's transport pools a dialled connection
	lastResponse atomic.Int64       // steady.Nano of the last response; only for dialled connections
	isAnswered   atomic.Bool        // whether a response has arrived since the last request; only for dialled connections

	// Owned by the goroutine of Raft's transport that reads and writes.
	budget         int64 // bytes that the current request may still have
	atRequestStart bool  // whether the next byte begins a request
}

var errRequestTooLarge = errors.New("the Raft request is too large")

// rpcInstallSnapshot is the first byte of the only request that may be long. The snapshot store checks the free disk
// space for it.
const rpcInstallSnapshot = 2

func (c *raftConn) Read(p []byte) (int, error) {
	if !c.inbound {
		n, err := c.Conn.Read(p)
		if n > 0 {
			c.lastResponse.Store(steady.Nano(time.Now()))
			c.isAnswered.Store(true)
		}
		return n, err
	}

	if c.budget <= 0 {
		c.layer.network.cfg.Refused("request_too_large")
		return 0, errRequestTooLarge
	}

	// Raft reads a snapshot on its main goroutine, so a peer that stops in the middle of one must not block the
	// shard.
	var deadline time.Time
	if !c.atRequestStart {
		deadline = time.Now().Add(c.layer.network.cfg.MaxStall)
	}
	if err := c.Conn.SetReadDeadline(deadline); err != nil {
		return 0, err
	}

	n, err := c.r.Read(p)
	if errors.Is(err, os.ErrDeadlineExceeded) {
		c.layer.network.cfg.Refused("stalled")
	}
	if n > 0 {
		if c.atRequestStart && p[0] == rpcInstallSnapshot {
			c.budget = 1<<63 - 1
		}
		c.atRequestStart = false
		c.budget -= int64(n)
	}
	return n, err
}

func (c *raftConn) Write(p []byte) (int, error) {
	c.isAnswered.Store(false)

	// A response ends its request, so the next one gets a new budget.
	c.budget = c.layer.network.cfg.MaxRequest
	c.atRequestStart = true
	return c.Conn.Write(p)
}

func (c *raftConn) Close() error {
	c.layer.untrack(c)
	return c.Conn.Close()
}

func (l *streamLayer) untrack(c *raftConn) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if _, ok := l.conns[c]; ok {
		delete(l.conns, c)
		if c.inbound {
			l.inboundCount--
		}
	}
}

func (l *streamLayer) track(c *raftConn) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed {
		return ErrClosed
	}
	if c.inbound {
		if l.inboundCount >= maxConns {
			return errors.New("too many Raft connections")
		}
		l.inboundCount++
	}
	l.conns[c] = struct{}{}
	return nil
}

// ServerAddr implements raft.ServerAddressProvider. It returns the key under which Raft's transport pools the connections to a
// member, such as "core-a 10.0.0.1:7000". The address alone would not do: a member that has moved may still be connected under its
// old one, and would confirm entries for the node that has it now. For a node that is not a member, the address is empty.
func (l *streamLayer) ServerAddr(id raft.ServerID) (raft.ServerAddress, error) {
	key := raft.ServerAddress(id) + " "
	if members := l.members.Load(); members != nil {
		for _, member := range (*members)() {
			if member.ID == id {
				return key + member.Address, nil
			}
		}
	}
	return key, nil
}

// Dial opens a connection to a peer's replica of this shard. key is from ServerAddr.
func (l *streamLayer) Dial(key raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	id, address, _ := strings.Cut(string(key), " ")
	if address == "" {
		return nil, fmt.Errorf("%s is no member of shard %d", id, l.shard)
	}

	// While this node dials, the peer does not count as responding.
	l.mu.Lock()
	l.dialing[id]++
	l.mu.Unlock()
	defer func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.dialing[id]--
		if l.dialing[id] == 0 {
			delete(l.dialing, id)
		}
	}()

	ctx, cancel := context.WithTimeout(l.network.ctx, timeout)
	defer cancel()
	conn, err := l.network.cfg.Dial(ctx, address)
	if err != nil {
		return nil, err
	}
	c := &raftConn{Conn: conn, layer: l, to: id, key: key}
	if err := l.track(c); err != nil {
		return nil, errors.Join(err, conn.Close())
	}

	if err := conn.SetWriteDeadline(time.Now().Add(timeout)); err == nil {
		_, err = conn.Write(encodeHeader(uint64(l.shard), id))
		if err != nil {
			return nil, errors.Join(fmt.Errorf("open Raft connection to %s: %w", address, err), c.Close())
		}
	}
	return c, conn.SetWriteDeadline(time.Time{})
}

func encodeHeader(shard uint64, node string) []byte {
	return append(binary.AppendUvarint(binary.AppendUvarint(nil, shard), uint64(len(node))), node...)
}

// responds reports whether a member has responded within the last heartbeat, and this node is not trying to connect to it.
func (l *streamLayer) responds(id string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.dialing[id] > 0 {
		return false
	}

	since := steady.Nano(time.Now().Add(-l.network.cfg.Heartbeat))
	for c := range l.conns {
		if c.to == id && c.lastResponse.Load() > since {
			return true
		}
	}
	return false
}

// dialsTo returns the number of current attempts to connect to a member.
func (l *streamLayer) dialsTo(id raft.ServerID) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.dialing[string(id)]
}

// hasIdleConn reports whether Raft's transport may have a connection to a member's present address in its pool, which it
// does not expose.
func (l *streamLayer) hasIdleConn(id raft.ServerID) bool {
	key, _ := l.ServerAddr(id) // it never fails

	l.mu.Lock()
	defer l.mu.Unlock()
	for c := range l.conns {
		if c.key == key && c.isAnswered.Load() {
			return true
		}
	}
	return false
}

// Accept waits for a connection from Network.Accept.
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

func (l *streamLayer) Addr() net.Addr { return address(l.network.cfg.Address) }
