package lean

import (
	"crypto/tls"
	"net"

	"golang.org/x/sys/unix"
)

const (
	packetHeaders = 52   // IPv4, and TCP with timestamps
	packetPayload = 1448 // on Ethernet. Packets on loopback are larger, so they count as several
)

func receivedBy(fd int) uint64 {
	info, err := unix.GetsockoptTCPInfo(fd, unix.IPPROTO_TCP, unix.TCP_INFO)
	if err != nil {
		return 0 // closed meanwhile, which fails the run
	}
	packets := max(uint64(info.Data_segs_in), info.Bytes_received/packetPayload)
	return info.Bytes_received + packets*packetHeaders
}

func (d *descriptor) received() uint64 {
	d.mu.Lock()
	defer d.mu.Unlock()
	return receivedBy(d.fd)
}

func (s stream) received() uint64 {
	secure, ok := s.ReadWriteCloser.(*tls.Conn)
	if !ok {
		return 0
	}
	return Received(secure.NetConn())
}

// Received is like Loop.Received, for one TCP connection.
func Received(nc net.Conn) (bytes uint64) {
	tcp, ok := nc.(*net.TCPConn)
	if !ok {
		return 0
	}
	if raw, err := tcp.SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) { bytes = receivedBy(int(fd)) }) // fails only if it is closed
	}
	return bytes
}
