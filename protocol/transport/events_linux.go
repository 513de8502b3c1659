package transport

import (
	"errors"
	"os"
	"runtime"
	"syscall"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// maxEvents is how many connections are woken before their readers get to run.
const maxEvents = maxIdleWorkers

// events is an epoll instance. Go's own poller watches it, so no thread waits for it.
type events struct {
	fd   int
	file *os.File // owns fd
	raw  syscall.RawConn
}

// openEvents returns nil if the kernel refuses.
func openEvents() *events {
	fd, err := unix.EpollCreate1(unix.EPOLL_CLOEXEC)
	if err != nil {
		return nil
	}
	_ = unix.SetNonblock(fd, true) // checked below
	file := os.NewFile(uintptr(fd), "epoll")
	raw, err := file.SyscallConn()
	// Only files that Go's poller watches have deadlines.
	if err != nil || file.SetReadDeadline(time.Time{}) != nil {
		_ = file.Close()
		return nil
	}
	return &events{fd, file, raw}
}

// watch reports each arrival on a socket until it is closed, and bytes that are there
// already. Events carry id instead of the descriptor, which the kernel reuses.
func (e *events) watch(socket syscall.RawConn, id uint64) error {
	var refused error
	err := socket.Control(func(fd uintptr) {
		// Fd and Pad together are the 64 bits of user data that the kernel returns with each event.
		event := unix.EpollEvent{Events: unix.EPOLLIN | unix.EPOLLRDHUP | unix.EPOLLET, Fd: int32(id), Pad: int32(id >> 32)}
		refused = unix.EpollCtl(e.fd, unix.EPOLL_CTL_ADD, int(fd), &event)
	})
	return errors.Join(err, refused)
}

// report calls wake for every event, until close.
func (e *events) report(wake func(id uint64)) {
	var ready [maxEvents]unix.EpollEvent
	_ = e.raw.Read(func(fd uintptr) bool {
		for {
			// The call does not wait. Notifying the scheduler would wake its monitor
			// thread.
			n, _, errno := unix.RawSyscall6(unix.SYS_EPOLL_PWAIT, fd, uintptr(unsafe.Pointer(&ready[0])), maxEvents, 0, 0, 0)
			if errno == unix.EINTR {
				continue
			}
			if errno != 0 {
				panic("transport: the epoll descriptor is not valid: " + errno.Error())
			}
			for _, event := range ready[:n] {
				wake(uint64(uint32(event.Pad))<<32 | uint64(uint32(event.Fd)))
			}
			if n < maxEvents {
				return false // makes raw.Read wait for more events, and then call this function again
			}
			runtime.Gosched()
		}
	})
}

func (e *events) close() { _ = e.file.Close() }
