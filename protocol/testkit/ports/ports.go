// Package ports gives tests loopback ports that stay free while their server is down.
package ports

import (
	"fmt"
	"net"
	"sync"
	"time"
)

const (
	// These ports are below those that the kernel gives to outgoing connections, so no client
	// takes the port of a server that is down.
	firstPort, endPort = 20_000, 32_000
	// blockSize is how many ports a process claims at a time.
	blockSize = 100
	// quarantine is how many other ports are released before a port is used again. By then, no
	// client of its last server is left.
	quarantine = 1000
	// closeTimeout is how long a closed listener may live on in a program that is starting.
	closeTimeout = 10 * time.Second
)

var shared portPool

// T is the part of testing.TB that this package needs.
type T interface {
	Helper()
	Cleanup(func())
	Fatalf(format string, args ...any)
}

// Reserve reserves a loopback address until t ends, so a server can be restarted on it. No
// other process that uses this package gets the same address.
func Reserve(t T) string {
	t.Helper()
	port, err := shared.take()
	if err != nil {
		t.Fatalf("%v", err)
	}

	t.Cleanup(func() { shared.release(port) })
	AwaitFree(t, loopback(port)) // take has listened on it
	return loopback(port)
}

// AwaitFree waits until a listener that this process has closed is gone, so that its address can be used again. If a parallel
// test is starting a program, the new process holds a copy of every socket until it executes that program.
func AwaitFree(t T, address string) {
	t.Helper()

	// This connects, because a listener for a trial could be copied in the same way.
	for began := time.Now(); time.Since(began) < closeTimeout; time.Sleep(time.Millisecond) {
		conn, err := net.Dial("tcp", address) //nolint:noctx // loopback responds at once
		if err != nil {
			return
		}
		_ = conn.Close() // nothing was sent
	}
	t.Fatalf("%s still has a listener after %s", address, closeTimeout)
}

// A portPool hands out the ports of the blocks that it has claimed. It claims a block by listening
// on its first port, which is a lock that the kernel releases when the process exits.
type portPool struct {
	mu       sync.Mutex // guards the fields below
	locks    []net.Listener
	free     []int
	released []int // oldest first
}

func (p *portPool) take() (int, error) {
	p.mu.Lock()
	defer p.mu.Unlock()

	for {
		if len(p.free) == 0 {
			if err := p.claimBlock(); err != nil {
				return 0, err
			}
		}

		port := p.free[0]
		p.free = p.free[1:]
		if l, err := listen(port); err == nil { // an unrelated program may use it
			return port, l.Close()
		}
	}
}

func (p *portPool) release(port int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.released = append(p.released, port)
	if len(p.released) > quarantine {
		p.free = append(p.free, p.released[0])
		p.released = p.released[1:]
	}
}

func (p *portPool) claimBlock() (err error) {
	for first := firstPort; first < endPort; first += blockSize {
		var lock net.Listener
		lock, err = listen(first)
		if err != nil {
			continue
		}

		p.locks = append(p.locks, lock)
		for port := first + 1; port < first+blockSize; port++ {
			p.free = append(p.free, port)
		}
		return nil
	}
	return fmt.Errorf("no free ports between %d and %d: %w", firstPort, endPort, err)
}

func loopback(port int) string { return fmt.Sprint("127.0.0.1:", port) }

func listen(port int) (net.Listener, error) {
	return net.Listen("tcp", loopback(port)) //nolint:noctx // it does not block
}
