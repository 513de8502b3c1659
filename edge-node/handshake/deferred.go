package handshake

import (
	"context"
	"net"
	"sync"
)

// A deferredListener passes connections to a server some time after they were accepted, in any order.
type deferredListener struct {
	net.Listener
	ready   chan accepted
	closed  <-chan struct{}
	cancel  context.CancelFunc
	run     func() // called by the first Accept, because Options.Full needs an edge that has started
	once    sync.Once
	running sync.WaitGroup
}

// newDeferredListener returns a listener that runs acceptAll, which must accept from ln and call offer
// until its context ends.
func newDeferredListener(ln net.Listener, acceptAll func(context.Context)) *deferredListener {
	ctx, cancel := context.WithCancel(context.Background())
	l := &deferredListener{Listener: ln, ready: make(chan accepted), closed: ctx.Done(), cancel: cancel}
	l.run = func() { l.running.Go(func() { acceptAll(ctx) }) }
	return l
}

type accepted struct {
	conn net.Conn
	err  error
}

func (l *deferredListener) Accept() (net.Conn, error) {
	l.once.Do(l.run)
	select {
	case a := <-l.ready:
		return a.conn, a.err
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

// Close also ends the connections that Accept has not returned yet.
func (l *deferredListener) Close() error {
	l.once.Do(func() {}) // a later Accept must not start acceptAll
	l.cancel()
	defer l.running.Wait()
	return l.Listener.Close()
}

// offer waits for a call of Accept. It returns false if the listener was closed instead.
func (l *deferredListener) offer(a accepted) bool {
	select {
	case l.ready <- a:
		return true
	case <-l.closed:
		return false
	}
}
