package transport

import (
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// limitQueues applies sendQueue and receiveQueue. The connection also works without them. raw may be nil.
func limitQueues(raw syscall.RawConn) {
	if raw == nil {
		return
	}
	_ = raw.Control(func(fd uintptr) {
		_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_NOTSENT_LOWAT, sendQueue)
		_ = unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_RCVBUF, receiveQueue)
	})
}

// notSent returns the bytes that count against sendQueue; 0 if the kernel does not say.
func notSent(raw syscall.RawConn) int { return queueLength(raw, unix.SIOCOUTQNSD) }

// notRead returns the bytes in the receive queue. raw may be nil.
func notRead(raw syscall.RawConn) (n int, ok bool) {
	if raw == nil {
		return 0, false
	}
	return queueLength(raw, unix.SIOCINQ), true
}

func queueLength(raw syscall.RawConn, request uintptr) int {
	var n int32
	_ = raw.Control(func(fd uintptr) { // the call does not wait, so the scheduler need not know
		_, _, _ = unix.RawSyscall(unix.SYS_IOCTL, fd, request, uintptr(unsafe.Pointer(&n)))
	})
	return int(n)
}

// waitWritable waits until half of sendQueue is free, the socket fails, or the write deadline passes.
func waitWritable(raw syscall.RawConn) error {
	return raw.Write(func(fd uintptr) bool {
		// Like a write that fails, this call makes the kernel notify Go's poller later.
		n, err := unix.Poll([]unix.PollFd{{Fd: int32(fd), Events: unix.POLLOUT}}, 0)
		return n > 0 || err != nil
	})
}

// queueMemory returns what the kernel charges for a socket's queues, in bytes. raw may be nil.
func queueMemory(raw syscall.RawConn) int {
	if raw == nil {
		return 0
	}
	var info [unix.SK_MEMINFO_VARS]uint32
	_ = raw.Control(func(fd uintptr) {
		size := uint32(unsafe.Sizeof(info))
		_, _, _ = unix.RawSyscall6(unix.SYS_GETSOCKOPT, fd, unix.SOL_SOCKET, unix.SO_MEMINFO,
			uintptr(unsafe.Pointer(&info)), uintptr(unsafe.Pointer(&size)), 0)
	})
	return int(info[unix.SK_MEMINFO_RMEM_ALLOC] + info[unix.SK_MEMINFO_WMEM_QUEUED] + info[unix.SK_MEMINFO_FWD_ALLOC])
}
