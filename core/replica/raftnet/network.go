// Package raftnet carries the Raft traffic of many shards between nodes.
//
// A node has one Network, which routes accepted connections to shards and bounds their requests. Each shard has a
// Transport, which adapts that of hashicorp/raft, and records what a leader learns about its Followers. The package
// neither listens nor authenticates: it is given connections that are already trusted.
package raftnet

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math"
	"net"
	"sync/atomic"
	"time"
)

// RPCTimeout bounds the wait for a peer's response.
const RPCTimeout = 10 * time.Second

const (
	// headerTimeout bounds the wait for the header of a Raft connection.
	headerTimeout = 5 * time.Second
	// maxID bounds the node ID in that header, in bytes: a name of 63 bytes, a dot and a number.
	maxID = 80
	// maxConns bounds the Raft connections to one shard. A peer uses about five.
	maxConns = 256
	// nearInFlight replaces Config.MaxInFlight within a region. The follower syncs each request separately, so with one
	// request per entry a busy shard would commit 1/6 less.
	nearInFlight = 2
)

// ErrClosed means that the shard or its node is shutting down.
var ErrClosed = errors.New("the replica is closed")

// Config configures a Network. All fields are required.
type Config struct {
	Node        string        // this node's ID
	Address     string        // at which peers reach it
	Heartbeat   time.Duration // Raft's heartbeat timeout
	MaxRequest  int64         // bytes of one request, except for snapshots
	MaxStall    time.Duration // longest wait for the next bytes of a request
	MaxInFlight int           // pipelined requests to a follower in another region

	Dial func(ctx context.Context, address string) (net.Conn, error)
	// Go starts a goroutine that the node waits for, and returns false if the node is closing.
	Go func(func(context.Context)) bool
	// Refused counts a connection that was refused or closed.
	Refused func(reason string)
}

// A Network is what the transports of one node share.
type Network struct {
	cfg     Config
	ctx     context.Context //nolint:containedctx // Raft dials without a context
	started time.Time       // heartbeats are aligned to it

	report     atomic.Pointer[[]byte] // see SetReport
	probeConns atomic.Int32           // accepted connections for probes
}

// New returns a Network. When ctx ends, it interrupts dials and the reading of headers.
func New(ctx context.Context, cfg Config) *Network {
	return &Network{cfg: cfg, ctx: ctx, started: time.Now()}
}

// Accept reads a connection's header, and passes the connection to its shard. lookup returns nil for an unknown shard.
// After an error, the caller closes the connection. If the connection is for probes, Accept serves it until it ends.
func (n *Network) Accept(conn net.Conn, lookup func(shard uint32) *Transport) error {
	if err := conn.SetReadDeadline(time.Now().Add(headerTimeout)); err != nil {
		return err
	}
	// Closing the node must not wait for a peer that sends nothing, so a deadline in the past interrupts the read. This
	// is set up after the deadline above, which could otherwise overwrite it.
	stopInterrupting := context.AfterFunc(n.ctx, func() { _ = conn.SetReadDeadline(time.Unix(1, 0)) })
	defer stopInterrupting()

	// The header for shard 3 of the node "core-a" is "\x03\x06core-a". See streamLayer.
	r := bufio.NewReaderSize(conn, 512)
	shardID, err := binary.ReadUvarint(r)
	if err != nil {
		n.cfg.Refused("no_header")
		return fmt.Errorf("read shard: %w", err)
	}
	transport := lookup(uint32(shardID))
	if shardID != probeShard && (shardID > math.MaxUint32 || transport == nil) {
		n.cfg.Refused("unknown_shard")
		return fmt.Errorf("unknown shard %d", shardID)
	}

	size, err := binary.ReadUvarint(r)
	if err != nil || size > maxID {
		n.cfg.Refused("no_header")
		return fmt.Errorf("read the intended node's id (%d bytes): %w", size, err)
	}
	intendedNode := make([]byte, size)
	if _, err := io.ReadFull(r, intendedNode); err != nil {
		n.cfg.Refused("no_header")
		return fmt.Errorf("read the intended node's id: %w", err)
	}
	if string(intendedNode) != n.cfg.Node {
		n.cfg.Refused("other_node")
		return fmt.Errorf("%s wants to connect to %q, but this node is %s", conn.RemoteAddr(), intendedNode, n.cfg.Node)
	}

	if !stopInterrupting() || conn.SetReadDeadline(time.Time{}) != nil {
		return ErrClosed
	}

	if shardID == probeShard {
		n.answerProbes(conn, r)
		return nil
	}

	c := &raftConn{Conn: conn, r: r, layer: transport.layer, inbound: true, budget: n.cfg.MaxRequest, atRequestStart: true}
	if err := transport.layer.track(c); err != nil {
		n.cfg.Refused("too_many")
		return err
	}
	select {
	case transport.layer.accepted <- c:
		return nil
	case <-transport.layer.done:
		transport.layer.untrack(c)
		return ErrClosed
	}
}
