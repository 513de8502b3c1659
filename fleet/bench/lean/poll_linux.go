package lean

import (
	"errors"
	"fmt"
	"io"
	"net"
	"sync"

	"golang.org/x/sys/unix"
)

// poller reads plain TCP connections by level-triggered epoll, in one goroutine. It uses
// duplicates of the descriptors that the Go runtime does not poll. Otherwise the runtime
// would be woken for each event too.
type poller struct {
	epoll int
	wake  int // eventfd that ends run

	mu    sync.Mutex // guards conns
	conns map[int32]*Conn
}

func (p *poller) open() error {
	var err error
	if p.epoll, err = unix.EpollCreate1(unix.EPOLL_CLOEXEC); err != nil {
		return fmt.Errorf("create epoll: %w", err)
	}
	if p.wake, err = unix.Eventfd(0, unix.EFD_CLOEXEC|unix.EFD_NONBLOCK); err != nil {
		unix.Close(p.epoll)
		return fmt.Errorf("create eventfd: %w", err)
	}

	p.conns = make(map[int32]*Conn)
	event := unix.EpollEvent{Events: unix.EPOLLIN, Fd: int32(p.wake)}
	return unix.EpollCtl(p.epoll, unix.EPOLL_CTL_ADD, p.wake, &event)
}

// add takes over a plain TCP connection: it keeps a duplicate of the descriptor, and closes nc.
// For any other connection it returns false, and the caller must read nc itself.
func (p *poller) add(c *Conn, nc io.Closer) (bool, error) {
	tcp, ok := nc.(*net.TCPConn)
	if !ok {
		return false, nil
	}
	raw, err := tcp.SyscallConn()
	if err != nil {
		return false, nil // it has no descriptor, so it is read in the portable way
	}

	fd := -1
	if cerr := raw.Control(func(s uintptr) {
		fd, err = unix.FcntlInt(s, unix.F_DUPFD_CLOEXEC, 0)
	}); cerr != nil {
		err = cerr
	}
	nc.Close()
	if err != nil {
		return false, fmt.Errorf("duplicate descriptor: %w", err)
	}
	c.net = &descriptor{fd: fd}

	// EPOLLOUT is reported once, immediately. It makes the loop process the bytes that
	// were read earlier.
	event := unix.EpollEvent{Events: unix.EPOLLIN | unix.EPOLLRDHUP, Fd: int32(fd)}
	if len(c.rest) > 0 {
		event.Events |= unix.EPOLLOUT
	}

	p.mu.Lock() // from here on c belongs to the loop
	p.conns[int32(fd)] = c
	p.mu.Unlock()
	if err := unix.EpollCtl(p.epoll, unix.EPOLL_CTL_ADD, fd, &event); err != nil {
		p.mu.Lock()
		delete(p.conns, int32(fd))
		p.mu.Unlock()
		unix.Close(fd)
		return false, fmt.Errorf("watch descriptor: %w", err)
	}
	return true, nil
}

func (p *poller) stop() {
	one := [8]byte{1}
	unix.Write(p.wake, one[:]) //nolint:errcheck // the counter of an eventfd cannot overflow here
}

// run returns when stop was called and the last connection has ended.
func (p *poller) run(l *Loop) {
	defer unix.Close(p.epoll)
	defer unix.Close(p.wake)

	events := make([]unix.EpollEvent, 256)
	buffer := make([]byte, readBuffer)
	stopping := false
	for {
		n, err := unix.EpollWait(p.epoll, events, -1)
		if err != nil && !errors.Is(err, unix.EINTR) {
			panic(fmt.Sprintf("lean: epoll_wait: %v", err)) // possible only with a wrong descriptor or address, which is a bug here
		}

		for _, event := range events[:max(n, 0)] {
			if event.Fd == int32(p.wake) {
				var drop [8]byte
				unix.Read(p.wake, drop[:]) //nolint:errcheck // only resets the counter
				stopping = true
				continue
			}
			p.ready(l, event, buffer)
		}
		if stopping && p.empty() {
			return
		}
	}
}

func (p *poller) empty() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.conns) == 0
}

func (p *poller) ready(l *Loop, event unix.EpollEvent, buffer []byte) {
	p.mu.Lock()
	c := p.conns[event.Fd]
	p.mu.Unlock()

	fd := int(event.Fd)
	// add asked for EPOLLOUT only to have the bytes in c.rest processed. Turn it off again, and process them.
	if event.Events&unix.EPOLLOUT != 0 {
		rearm := unix.EpollEvent{Events: unix.EPOLLIN | unix.EPOLLRDHUP, Fd: event.Fd}
		if err := unix.EpollCtl(p.epoll, unix.EPOLL_CTL_MOD, fd, &rearm); err != nil {
			p.drop(l, c, fd, err)
			return
		}
		if err := c.deliver(nil); err != nil {
			p.drop(l, c, fd, err)
			return
		}
	}

	n, err := unix.Read(fd, buffer)
	switch {
	case n > 0:
		if err := c.deliver(buffer[:n]); err != nil {
			p.drop(l, c, fd, err)
		}
	case errors.Is(err, unix.EAGAIN) || errors.Is(err, unix.EINTR):
	case err != nil:
		p.drop(l, c, fd, err)
	default:
		p.drop(l, c, fd, io.EOF)
	}
}

func (p *poller) drop(l *Loop, c *Conn, fd int, err error) {
	p.mu.Lock()
	delete(p.conns, int32(fd))
	p.mu.Unlock()

	unix.EpollCtl(p.epoll, unix.EPOLL_CTL_DEL, fd, nil) //nolint:errcheck // closed in the next line anyway
	c.net.(*descriptor).close()
	l.remove(c)
	c.closed(err)
}

// descriptor is a socket that one goroutine closes while others may still write to it.
type descriptor struct {
	mu sync.Mutex // guards fd, whose number the system may reuse after it is closed
	fd int        // -1 once closed
}

func (d *descriptor) Write(b []byte) (int, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.fd < 0 {
		return 0, net.ErrClosed
	}
	n, err := unix.Write(d.fd, b)
	if err == nil && n < len(b) {
		err = io.ErrShortWrite
	}
	return n, err
}

// Shutdown does not close the descriptor: the loop does that when it sees the end.
func (d *descriptor) Shutdown() {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.fd >= 0 {
		unix.Shutdown(d.fd, unix.SHUT_RDWR) //nolint:errcheck // an error means that it is closed already
	}
}

func (d *descriptor) close() {
	d.mu.Lock()
	defer d.mu.Unlock()
	unix.Close(d.fd)
	d.fd = -1
}
