package handshake

import (
	"context"
	"errors"
	"net"
	"syscall"
	"time"

	"github.com/barrage-im/barrage/edge-node/overload"
	"github.com/barrage-im/barrage/protocol/ops/steady"
)

const (
	// helloTimeout bounds the time from accepting a connection to the end of its first TLS record.
	helloTimeout = 5 * time.Second
	// acceptBatch is how many connections a listener with TLS accepts in one round of the Scheduler. It is far more than
	// the handshakes of a round. So connections wait in the Gate, which can serve the newest first, and not in the
	// kernel's backlog, which cannot.
	acceptBatch = 32
	// plainBatch is how many connections without TLS share a scheduler slot.
	plainBatch = 20
)

// Listener returns a listener to put below TLS. Its Accept returns a connection, unread, when the
// ClientHello has arrived and the connection has got a scheduler slot. So a waiting connection has no TLS state,
// and the server's deadlines start after the wait. failed is called for each connection that ends
// without a ClientHello.
func (g *Gate) Listener(ln net.Listener, failed func()) net.Listener {
	return g.SharedListener(ln, failed, nil, nil)
}

// A SharedPort serves back ends as well as clients. Their handshakes look the same.
type SharedPort interface {
	// HasPriority reports whether a new connection is probably a back end's.
	HasPriority(peer net.Addr) bool
	// CanIdentify reports whether the port has memory to wait for one more first request. If that turns out to be a
	// client's, the port calls Gate.TurnsAway itself.
	CanIdentify() bool
}

// SharedListener is Listener for a SharedPort. Connections with priority wait at the gate backEnds instead.
func (g *Gate) SharedListener(ln net.Listener, failed func(), port SharedPort, backEnds *Gate) net.Listener {
	l := &listener{gate: g, failed: failed, shared: port, backEnds: backEnds}
	l.deferredListener = newDeferredListener(ln, l.acceptAll)
	return l
}

type listener struct {
	*deferredListener
	gate   *Gate
	failed func()

	// Both are nil unless the port is shared.
	shared   SharedPort
	backEnds *Gate
}

func (l *listener) acceptAll(ctx context.Context) {
	for n := 1; ctx.Err() == nil; n++ {
		if n%acceptBatch == 0 {
			l.gate.opts.Scheduler.Yield()
		}
		nc, err := l.Listener.Accept()
		if err != nil {
			l.offer(accepted{err: err}) // the server pauses before its next Accept
			continue
		}

		gate := l.gate
		if l.shared != nil && l.shared.HasPriority(nc.RemoteAddr()) {
			gate = l.backEnds
		}

		ctx, release := gate.reserve(ctx, tcpBytes)
		l.running.Go(func() {
			defer release()
			gone := func() bool { return peerClosed(nc) }
			handOver := func() bool { return (l.canIdentify() || !gate.TurnsAway()) && l.offer(accepted{conn: nc}) }

			handedOver := l.awaitHello(ctx, nc) && gate.admit(ctx, gate.tcpTerms(), helloAge(nc), gone, handOver)
			if !handedOver {
				_ = nc.Close()
			}
		})
	}
}

func (l *listener) canIdentify() bool { return l.shared != nil && l.shared.CanIdentify() }

// awaitHello reports whether the ClientHello has arrived.
func (l *listener) awaitHello(ctx context.Context, nc net.Conn) bool {
	stop := context.AfterFunc(ctx, func() { _ = nc.Close() })
	defer stop()
	_ = nc.SetReadDeadline(time.Now().Add(helloTimeout))
	arrived := awaitRecord(nc)
	_ = nc.SetReadDeadline(time.Time{})
	if !arrived && ctx.Err() == nil {
		l.failed()
	}
	return arrived
}

// Plain returns a listener for connections without TLS. Their handshakes cost about as much as
// rejecting them, so they wait for a scheduler slot in the kernel's backlog. One goroutine at a time may
// call Accept.
func Plain(ln net.Listener, m *overload.Manager) net.Listener {
	return &plainListener{Listener: ln, manager: m}
}

type plainListener struct {
	net.Listener
	manager  *overload.Manager
	accepted uint
}

func (l *plainListener) Accept() (net.Conn, error) {
	l.accepted++
	if l.accepted%plainBatch == 0 {
		// Wait for one turn on behalf of the whole batch. As a new Flow, it queues behind the first frames of clients that
		// have connected earlier, but not behind TLS handshakes.
		const noTimeout = 0
		l.manager.AdmitFlow(new(overload.Flow), overload.Source{Class: overload.Arrival}, plainBatch*plainCost, noTimeout, steady.Nano(time.Now()))
	}
	return l.Listener.Accept()
}

// SyscallConn lets package transport set options of the socket.
func (l *plainListener) SyscallConn() (syscall.RawConn, error) { return rawConn(l.Listener) }

func rawConn(socket any) (syscall.RawConn, error) {
	if s, ok := socket.(syscall.Conn); ok {
		return s.SyscallConn()
	}
	return nil, errors.ErrUnsupported
}
