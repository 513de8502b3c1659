package handshake

import (
	"context"
	"net"
	"sync"
	"syscall"

	"github.com/barrage-im/barrage/edge-node/overload"
)

// peekBytes is enough for the request line of a call, with the longest room name.
const peekBytes = 1024

// Overtaking returns a listener to put below Plain. It moves the kernel's backlog into a queue of up to maxBytes, so that
// a connection can overtake the others if isUrgent accepts its first bytes. Only Linux shows those without reading them.
func Overtaking(ln net.Listener, m *overload.Manager, maxBytes int64, isUrgent func(start []byte) bool) net.Listener {
	ctx, cancel := context.WithCancel(context.Background())
	l := &overtakingListener{
		Listener: ln, manager: m, isUrgent: isUrgent, closed: ctx.Done(), cancel: cancel,
		urgent: make(chan accepted, acceptBatch), others: make(chan accepted, maxBytes/tcpBytes), failed: make(chan accepted),
	}
	l.running.Go(func() { l.acceptAll(ctx) })
	return l
}

type overtakingListener struct {
	net.Listener
	manager        *overload.Manager
	isUrgent       func([]byte) bool
	urgent, others chan accepted
	failed         chan accepted // has no buffer, so that acceptAll pauses with the server
	closed         <-chan struct{}
	cancel         context.CancelFunc
	running        sync.WaitGroup
}

func (l *overtakingListener) acceptAll(ctx context.Context) {
	start := make([]byte, peekBytes)
	for n := 1; ctx.Err() == nil; n++ {
		if n%acceptBatch == 0 {
			l.manager.Yield()
		}
		nc, err := l.Listener.Accept()

		queue := l.others
		if err != nil {
			queue = l.failed
		} else if l.isUrgent(peek(nc, start)) {
			queue = l.urgent
		}

		select {
		case queue <- accepted{nc, err}:
		case <-ctx.Done():
			accepted{conn: nc}.discard()
		}
	}
}

func (l *overtakingListener) Accept() (net.Conn, error) {
	var next accepted
	select {
	case next = <-l.urgent:
	default:
		select {
		case next = <-l.urgent:
		case next = <-l.others:
		case next = <-l.failed:
		case <-l.closed:
			next.err = net.ErrClosed
		}
	}
	return next.conn, next.err
}

// Close also ends the connections that Accept has not returned yet.
func (l *overtakingListener) Close() error {
	l.cancel()
	err := l.Listener.Close()
	l.running.Wait()

	for {
		select {
		case waiting := <-l.urgent:
			waiting.discard()
		case waiting := <-l.others:
			waiting.discard()
		default:
			return err
		}
	}
}

// SyscallConn lets package transport set options of the socket.
func (l *overtakingListener) SyscallConn() (syscall.RawConn, error) { return rawConn(l.Listener) }

func (a accepted) discard() {
	if a.conn != nil {
		_ = a.conn.Close()
	}
}
