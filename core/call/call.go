// Package call has what all gRPC calls to a core node share: who the caller is, the timeouts, and how a call ends. It
// does not decide who may make a call; core/api does.
package call

import (
	"context"
	"errors"
	"io"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/peer/alive"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// Limits that the callers and the server share.
const (
	// Timeout is the default deadline of a call, and also the longest one: a later deadline is shortened.
	Timeout = 10 * time.Second
	// HelloTimeout bounds the wait for a stream's first frame.
	HelloTimeout = 5 * time.Second
	// StatusTimeout bounds the wait for another node's status.
	StatusTimeout = 2 * time.Second
	// JoinTimeout bounds one attempt to join, all shards together.
	JoinTimeout = 30 * time.Second
	// HandshakeTimeout bounds a TLS handshake. Peers are Barrage processes, with a round trip of at most a few
	// hundred milliseconds.
	HandshakeTimeout = 5 * time.Second
	// RetryBackoff is the wait before the next request to control's leader.
	RetryBackoff = 100 * time.Millisecond
	// MaxMessage bounds a gRPC message, in bytes. Proposals, pages, and the control state with a thousand edges are
	// all below 1 MiB.
	MaxMessage = 4 << 20
	// Window is the receive window of a stream, in bytes. The window of a connection is four times as large.
	Window = 1 << 20
)

// ALPN names gRPC in the TLS handshake.
const ALPN = "h2"

// Silence finds dead peers within 15 s. Raft notices a lost leader much earlier.
var Silence = alive.Limits{Quiet: 10 * time.Second, Wait: 5 * time.Second}

// ErrClosing ends the streams of a node that is shutting down.
var ErrClosing = status.Error(codes.Unavailable, "this node is closing; attach to another one")

// StreamStatus maps the end of a stream to its gRPC status. If the peer ended the stream itself, that is not an
// error: a service mesh would count errors against this node.
func StreamStatus(err error) error {
	if errors.Is(err, io.EOF) {
		return nil
	}
	return err
}

// Refusal returns the result of a request that was refused. A refusal is not a gRPC error.
func Refusal(code protocol.Code, message string) *rpc.ControlResult {
	return &rpc.ControlResult{Code: uint32(code), Message: message}
}

// Slots limit how many calls do the same work at once. Make them with the limit as their capacity.
type Slots chan struct{}

// Acquire waits for a free slot. Its error is a gRPC status.
func (s Slots) Acquire(ctx context.Context) error {
	select {
	case s <- struct{}{}:
		return nil
	case <-ctx.Done():
		return status.FromContextError(ctx.Err()).Err()
	}
}

// Release frees a slot.
func (s Slots) Release() { <-s }
