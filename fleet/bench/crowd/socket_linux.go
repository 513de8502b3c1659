package crowd

import (
	"errors"
	"math/rand/v2"
	"net"
	"syscall"

	"golang.org/x/sys/unix"
)

// newDialer returns a dialer for loopback. A phone has ordinary packets and a small window;
// otherwise its own kernel would buffer megabytes.
func newDialer(phone bool) *net.Dialer {
	return &net.Dialer{
		// With a single source address, the search for a free port would dominate the generator.
		LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 0, 2+rand.N[byte](64))},
		KeepAlive: -1,
		Control: func(_, _ string, raw syscall.RawConn) error {
			var err error
			controlErr := raw.Control(func(fd uintptr) {
				err = unix.SetsockoptInt(int(fd), unix.IPPROTO_IP, unix.IP_BIND_ADDRESS_NO_PORT, 1)
				if phone {
					err = errors.Join(err,
						unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_RCVBUF, 16_000),
						unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_MAXSEG, 1400))
				}
			})
			return errors.Join(controlErr, err)
		},
	}
}
